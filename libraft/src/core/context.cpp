#include "core/context.hpp"

#include "base/assert.hpp"
#include "core/attributes.hpp"

#include <libraft/codec.hpp>

#include <string>
#include <utility>

namespace libraft::core {

namespace {

/// A leader names the founder at once in its requests, because its followers take over its log. All other messages
/// name only a committed founder, so they prove that the cluster exists.
Incarnation founder_of(Context& context, const MessageBody& body) {
  const State& state = context.state;
  const Leader* const leader = context.leader();
  if (leader == nullptr || !is_request(body)) return committed_founder(state);
  return leader->founding ? leader->founding->first.founder : state.configuration().founder;
}

}  // namespace

PersistBatch& batch(Context& context) {
  if (!context.effects.persist) {
    ++context.state.counters.last_write.value;
    context.effects.persist.emplace();
    context.effects.persist->id = context.state.counters.last_write;
  }
  return *context.effects.persist;
}

void write_hard_state(Context& context) {
  PersistBatch& write = batch(context);
  write.hard_state = HardState{context.state.term, context.state.vote};
  context.state.term_write = write.id;
}

void append_entries(Context& context, Entries entries) {
  const Leader* const leader = context.leader();
  const bool has_asked_target = leader != nullptr && leader->transfer && leader->transfer->asked_at;
  RAFT_ASSERT(!has_asked_target, "the target of a transfer needs the newest log to win (§3.10)");
  batch(context);
  if (!context.first_new) context.first_new = entries.front().id.index;
  context.state.log.append(std::move(entries));
}

void append_configuration(Context& context, Configuration configuration) {
  State& state = context.state;
  if (configuration.versions != state.configuration().versions) context.mark(Mark::versions_raised);
  AddressHistory addresses = state.configurations.addresses();
  note_successor(addresses, state.configuration(), configuration);
  configuration.addresses = std::move(addresses);
  normalize_attributes(configuration);
  std::string data;
  encode(configuration, data);
  const LogId id{next(state.log.last().index), state.term};
  append_entries(context, Entries({{id, EntryKind::configuration, Bytes(std::move(data))}}));
  state.configurations.append({id, std::move(configuration)});
  if (Leader* leader = context.leader()) {
    leader->followers.update(state.configuration(), state.self, id.index, context.now);
    // Only recorded disks count. If these have only voted so far, the quorum check would fail at once.
    for (const Peer& voter : state.configuration().voters) {
      Progress* const progress = leader->followers.find(voter.id);
      if (progress != nullptr && progress->disk() == Incarnation{}) progress->set_disk(voter.incarnation);
    }
  }
}

void finish_batch(Context& context) {
  if (!context.effects.persist) return;
  Log& log = context.state.log;
  if (context.first_new) context.effects.persist->entries = log.new_entries(*context.first_new);
  log.handed_out(context.effects.persist->id);
}

Incarnation committed_founder(const State& state) {
  if (state.founder != Incarnation{}) return state.founder;
  return state.configurations.committed(state.applying.commit).value.founder;
}

PersistId resting_on(const Context& context, Rests rests) {
  switch (rests) {
    case Rests::on_nothing:
      return PersistId{};
    case Rests::on_term_write:
      return context.state.term_write;
    case Rests::on_newest_write:
      return context.state.counters.last_write;
  }
  return context.state.counters.last_write;
}

bool is_loading(const State& state) {
  if (!state.reports_readiness) return false;
  const Applying& applying = state.applying;
  if (applying.applied < state.log.start().index) return true;
  return applying.applied < std::max(applying.first_commit, state.configurations.newest().at.index) &&
         !is_voter(state.configuration(), state.disk());
}

void send(Context& context, NodeId to, MessageBody body, Rests rests) {
  Routing route;
  route.from = context.state.self;
  route.to = to;
  route.founder = founder_of(context, body);
  context.effects.messages.push_back({{route, std::move(body)}, resting_on(context, rests)});
}

void reply(Context& context, const Routing& request, MessageBody body, Rests rests) {
  if (auto* answer = std::get_if<AppendEntriesReply>(&body)) {
    const State& state = context.state;
    Announcement& own = answer->announcement.emplace();
    own.versions = state.versions;
    own.impairment = state.health.impairment;
    own.readiness = {state.applying.is_behind(context.now), state.health.is_stopping, is_loading(state)};
    if (state.reports_readiness) {
      own.timers = {state.options.election_timeout, state.options.heartbeat_interval, state.may_quiesce()};
    }
  }
  send(context, request.from, std::move(body), rests);
  Routing& route = context.effects.messages.back().message.route;
  route.to_incarnation = request.from_incarnation;
  route.exchange = request.exchange;
  route.version = request.version;
}

}  // namespace libraft::core
