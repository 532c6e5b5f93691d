#include "support/core_cluster.hpp"

#include "core/input.hpp"
#include "core/state.hpp"

#include <libraft/codec.hpp>

#include <algorithm>
#include <utility>

namespace libraft::test {

namespace {

constexpr std::uint64_t kTwiceEvery = 7;  // steps

std::string chain(const std::string& state, const Entry& entry) {
  std::uint64_t hash = 1469598103934665603u;
  const std::string text = state + "|" + std::to_string(entry.id.index.value) + "," +
                           std::to_string(entry.id.term.value) + "," + std::string(entry.data.view());
  for (const char c : text) hash = (hash ^ static_cast<unsigned char>(c)) * 1099511628211u;
  return std::to_string(hash);
}

void add_marks(CoreCluster::MarkCounts& counts, const Core& core) {
  for (std::size_t i = 0; i < counts.size(); ++i)
    counts[i] += core::state_of(core).marks.count(static_cast<core::Mark>(i));
}

}  // namespace

CoreCluster::CoreCluster(std::size_t voters, const base::CoreSettings& options, std::uint64_t seed)
    : options_(options), seed_(seed) {
  passes = [](const Message&) { return true; };
  holds = [](const Message&) { return false; };
  Configuration genesis{.versions = {kOldestClusterVersion, 0}};  // so a leader need not raise it
  for (std::uint64_t i = 1; i <= voters; ++i) genesis.voters.push_back({{i}, "node-" + std::to_string(i)});
  for (const Peer& peer : genesis.voters) {
    nodes_[peer.id].id = peer.id;
    nodes_[peer.id].genesis = genesis;
    restart(nodes_[peer.id]);
  }
  configurations_[{}] = std::move(genesis);
}

CoreNode& CoreCluster::add_node() {
  const NodeId id{nodes_.rbegin()->first.value + 1};
  CoreNode& node = nodes_[id];
  node.id = id;
  restart(node);
  return node;
}

CoreNode& CoreCluster::add_twin(const CoreNode& node) {
  CoreNode& twin = nodes_[{nodes_.rbegin()->first.value + 1000}];
  twin.id = node.id;
  twin.genesis = node.genesis;
  twin.incarnation = {1000 * node.id.value + ++disks_};
  restart(twin);
  return twin;
}

void CoreCluster::step(CoreNode& node, const Event& event) {
  if (!node.core) return;
  const LogIndex committed = committed_.empty() ? LogIndex{} : committed_.rbegin()->first;
  if (const auto* read = std::get_if<ReadIndexRequested>(&event)) node.asked_at[read->id] = committed;
  const CoreStatus before = node.core->status();
  Effects effects;
  std::optional<Core> copy;
  if (++steps_ % kTwiceEvery == 0) copy = *node.core;
  core::step(*node.core, now_, event, effects);
  if (copy) check_repeatable(*std::move(copy), event, node, effects);
  const CoreStatus status = node.core->status();
  if (on_step) on_step(node, {event, effects, before, status});
  carry_out(node, effects, before.log_last.index);
  note_status(node, status);
  if (status.role != Role::leader) return;
  const core::Disk disk{node.id, node.incarnation};
  const auto known = leaders_.emplace(status.term, disk);
  require(known.first->second == disk, "iS1: one leader for each term");
  if (known.second) check_new_leader(node);
  if (before.role == Role::leader && status.commit > before.commit) {
    require(committed_.at(status.commit).term == status.term, "iS6: a leader commits up to an entry of its own term");
  }
}

void CoreCluster::carry_out(CoreNode& node, Effects& effects, LogIndex last_before) {
  if (effects.persist) {
    if (effects.persist->hard_state) {
      const Term term = effects.persist->hard_state->term;
      std::erase_if(node.held, [&](const Outgoing& out) {
        return !std::holds_alternative<PreVote>(out.message.body) && term_of(out.message.body) < term;
      });
    }
    for (const Entry& entry : effects.persist->entries) {
      if (entry.kind == EntryKind::configuration) configurations_[entry.id] = decode_configuration(entry.data).value();
    }
    node.writes.push_back(*effects.persist);
  }
  for (Outgoing& out : effects.messages) node.held.push_back(std::move(out));
  queue_reads(node, effects);
  queue_machine_jobs(node, effects);
  queue_snapshot_writes(node, effects);
  note_outcomes(node, effects);
  release(node);
  check_commit(node, last_before);
}

void CoreCluster::note_status(CoreNode& node, const CoreStatus& status) {
  if (node.stores_founder) node.disk.founder = status.founder;
  if (status.loss != LogLoss{} || !node.writes.empty()) return;
  node.disk.loss = {};
  node.undamaged.reset();
}

void CoreCluster::note_outcomes(CoreNode& node, const Effects& effects) {
  if (effects.proposal) node.proposal = effects.proposal;
  for (const ReadOutcome& read : effects.reads) {
    check_read(node, read);
    node.reads.push_back(read);
  }
  for (const TransferOutcome& transfer : effects.transfers) node.transfers.push_back(transfer);
  for (const ChangeOutcome& change : effects.changes) node.changes.push_back(change);
  if (effects.entries_lost) node.losses.push_back(*effects.entries_lost);
  node.given_up.insert(node.given_up.end(), effects.voters_given_up.begin(), effects.voters_given_up.end());
  if (effects.refused) node.refusals.push_back(*effects.refused);
}

/// Reads of the log, and of the snapshot that is being sent.
void CoreCluster::queue_reads(CoreNode& node, const Effects& effects) {
  for (const SendSnapshotChunk& chunk : effects.snapshot_sends) {
    Routing route;
    route.from = node.id;
    route.to = chunk.to;
    if (node.disk.snapshot == chunk.meta) node.sending = {chunk.meta, node.disk.snapshot_state};
    if (node.sending.first == chunk.meta) {
      const std::string data = node.sending.second.substr(chunk.offset, chunk.bytes_max);
      node.held.push_back({{route, InstallSnapshot{chunk.term, chunk.meta, chunk.offset, Bytes(data)}}, chunk.after});
    } else {
      node.jobs.push_back([chunk](CoreNode&) -> Event { return SnapshotSendFailed{chunk.to, chunk.meta.last}; });
    }
  }
  for (const ReadLog& read : effects.log_reads) {
    node.jobs.push_back([read](CoreNode& self) -> Event {
      if (read.first <= self.disk.start.index) return LogRead{read.id, make_error_code(errc::compacted), {}};
      const std::vector<Entry> entries = self.disk.read(read.first, read.last);
      return LogRead{read.id, entries.empty() ? make_error_code(errc::unavailable) : std::error_code{},
                     Entries(entries)};
    });
  }
}

void CoreCluster::queue_machine_jobs(CoreNode& node, const Effects& effects) {
  if (effects.restore) {
    node.jobs.push_back([meta = effects.restore->meta](CoreNode& self) -> Event {
      self.state = self.disk.snapshot_state;
      self.applied = meta.last.index;
      return EntriesApplied{meta.last.index};
    });
  }
  for (const Entries& entries : effects.apply) {
    node.jobs.push_back([this, entries](CoreNode& self) -> Event {
      apply(self, entries);
      return EntriesApplied{entries.back().id.index};
    });
  }
}

/// Writes of snapshots, taken or received.
void CoreCluster::queue_snapshot_writes(CoreNode& node, const Effects& effects) {
  if (effects.take_snapshot) {
    node.jobs.push_back([take = *effects.take_snapshot](CoreNode& self) -> Event {
      require(self.applied == take.last.index, "a snapshot is taken at exactly its index");
      SnapshotMeta meta{take.last, take.configuration, self.state.size(), {}};
      self.incoming = self.state;
      return SnapshotSaved{{}, meta};
    });
  }
  if (effects.snapshot_store) {
    node.jobs.push_back([chunk = effects.snapshot_store->chunk](CoreNode& self) -> Event {
      if (chunk.offset == 0) self.incoming.clear();
      if (self.incoming.size() != chunk.offset) {
        return SnapshotChunkStored{make_error_code(errc::cancelled), chunk.meta.last, 0};
      }
      self.incoming += chunk.data.view();
      return SnapshotChunkStored{{}, chunk.meta.last, self.incoming.size()};
    });
  }
}

void CoreCluster::release(CoreNode& node) {
  for (auto held = node.held.begin(); held != node.held.end();) {
    if (held->after > node.persisted) {
      ++held;
      continue;
    }
    note_said(held->message);
    check_promise(node, held->message);
    held->message.route.from_incarnation = node.incarnation;
    network_.push_back(std::move(held->message));
    held = node.held.erase(held);
  }
}

void CoreCluster::apply(CoreNode& node, const Entries& entries) {
  for (const Entry& entry : entries) {
    require(entry.id.index == next(node.applied), "entries are applied in order, each once");
    const auto committed = committed_.find(entry.id.index);
    require(committed != committed_.end() && committed->second == entry.id, "iS4: only what is committed is applied");
    node.state = chain(node.state, entry);
    node.applied = entry.id.index;
    const auto known = applied_.emplace(node.applied, node.state);
    require(known.first->second == node.state, "iS7: state machines agree");
  }
}

void CoreCluster::deliver(std::size_t position) {
  const Message message = network_[position];
  drop(position);
  for (auto& [key, node] : nodes_) {
    if (node.id == message.route.to && (!reaches || reaches(message, node))) step(node, MessageReceived{message});
  }
}

void CoreCluster::persist(CoreNode& node, std::size_t count) {
  if (!node.core || node.writes.empty()) return;
  for (; count > 0 && !node.writes.empty(); --count) {
    const PersistBatch batch = std::move(node.writes.front());
    node.writes.pop_front();
    write(node, batch);
  }
  release(node);
  step(node, Persisted{node.persisted});
}

void CoreCluster::write(CoreNode& node, const PersistBatch& batch) {
  if (batch.publish) {
    node.disk.snapshot = batch.publish;
    node.disk.snapshot_state = node.incoming;
    require(node.incoming.size() == batch.publish->size, "a published snapshot has its own bytes");
  }
  node.disk.write(batch);
  if (!batch.entries.empty()) {
    const LogIndex before = previous(batch.entries.front().id.index);
    check_matching(node.disk.id_at(before), {batch.entries.begin(), batch.entries.end()});
  }
  check_acknowledged(node);
  node.persisted = batch.id;
}

void CoreCluster::crash_in_write(CoreNode& node, std::size_t parts) {
  require(!node.writes.empty(), "a node that crashes in a write is writing");
  PersistBatch done = node.writes.front();
  require(!done.publish, "a snapshot is published whole or not at all");
  const auto leave_out = [&](auto& part) {
    if (part && parts == 0) part.reset();
    if (part) --parts;
  };
  leave_out(done.hard_state);
  leave_out(done.truncate_from);
  leave_out(done.new_start);
  done.entries = done.entries.slice(0, std::min(parts, done.entries.size()));
  node.disk.write(done);
  check_acknowledged(node);
  crash(node);
}

void CoreCluster::fail_job(CoreNode& node, std::error_code error) {
  require(node.core && !node.jobs.empty(), "a job that fails is there");
  const auto job = std::move(node.jobs.front());
  node.jobs.pop_front();
  Event event = job(node);
  if (auto* saved = std::get_if<SnapshotSaved>(&event)) {
    saved->error = error;
  } else if (auto* stored = std::get_if<SnapshotChunkStored>(&event)) {
    stored->error = error;
  } else if (auto* read = std::get_if<LogRead>(&event)) {
    *read = {read->id, error, {}};
  } else {
    violated("only the disk fails: the job was another one");
  }
  step(node, event);
}

void CoreCluster::run_job(CoreNode& node) {
  if (!node.core || node.jobs.empty()) return;
  const auto job = std::move(node.jobs.front());
  node.jobs.pop_front();
  step(node, job(node));
}

void CoreCluster::crash(CoreNode& node) {
  if (node.core) add_marks(marks_of_the_dead_, *node.core);
  node.core.reset();
  node.writes.clear();
  node.held.clear();
  node.jobs.clear();
  node.incoming.clear();
  node.sending = {};
  node.reads.clear();
  node.asked_at.clear();
  node.transfers.clear();
  node.changes.clear();
  node.proposal.reset();
}

void CoreCluster::restart(CoreNode& node) {
  RecoveredState recovered;
  recovered.identity.node = node.id;
  recovered.identity.incarnation = node.incarnation;
  recovered.hard_state = node.disk.hard_state;
  recovered.start = node.disk.start;
  recovered.last = node.disk.last();
  recovered.term_runs = node.disk.term_runs();
  recovered.configurations = node.disk.configurations(node.genesis);
  recovered.snapshot = node.disk.snapshot;
  recovered.loss = node.disk.loss;
  node.state = node.disk.snapshot_state;
  node.applied = node.disk.snapshot ? node.disk.snapshot->last.index : LogIndex{};
  node.persisted = {};
  CoreStart start{recovered, node.applied, false, ++seed_ * 7919 + node.id.value, now_};
  start.cluster_exists = node.cluster_exists;
  start.founder = node.disk.founder;
  start.bootstraps_with_majority = node.bootstraps_with_majority;
  node.core.emplace(core::make_core(options_, start));
  if (on_restart) on_restart(node, start);
}

void CoreCluster::time_out(CoreNode& node) {
  if (!node.core || node.core->next_deadline() == kNever) return;
  now_ = std::max(now_, node.core->next_deadline());
  step(node, TimeAdvanced{});
}

bool CoreCluster::settle_network() {
  bool moved = false;
  int told = 0;
  for (std::size_t position = 0; position < network_.size();) {
    require(++told < 100000, "iL7: nodes come to rest when time stands still");
    if (holds(network_[position])) {
      ++position;
    } else if (passes(network_[position])) {
      deliver(position);
      moved = true;
    } else {
      drop(position);
      moved = true;
    }
  }
  return moved;
}

void CoreCluster::settle() {
  int rounds = 0;
  for (bool moved = true; moved;) {
    require(++rounds < 10000, "iL7: nodes come to rest when time stands still");
    moved = settle_network();
    for (auto& [id, node] : nodes_) {
      for (; node.core && !node.holds_writes && !node.writes.empty(); moved = true) persist(node);
      for (; node.core && !node.holds_jobs && !node.jobs.empty(); moved = true) run_job(node);
    }
  }
}

void CoreCluster::run_for(Duration duration) {
  const TimePoint end = now_ + duration;
  int told = 0;  // at one moment
  settle();
  while (true) {
    CoreNode* earliest = nullptr;
    for (auto& [id, node] : nodes_) {
      if (!node.core) continue;
      if (earliest == nullptr || node.core->next_deadline() < earliest->core->next_deadline()) earliest = &node;
    }
    if (earliest == nullptr || earliest->core->next_deadline() > end) break;
    told = earliest->core->next_deadline() > now_ ? 0 : told + 1;
    require(told < 1000, "a deadline that was told is over");
    time_out(*earliest);
    settle();
  }
  now_ = end;
}

bool CoreCluster::elect() {
  for (int i = 0; i < 600; ++i) {
    run_for(std::chrono::milliseconds(100));
    CoreNode* found = leader();
    if (found == nullptr) continue;
    const CoreStatus status = found->core->status();
    if (status.commit == status.log_last.index && status.log_last.term == status.term) return true;
  }
  return false;
}

CoreCluster::MarkCounts CoreCluster::marks() const {
  MarkCounts counts = marks_of_the_dead_;
  for (const auto& [id, node] : nodes_) {
    if (node.core) add_marks(counts, *node.core);
  }
  return counts;
}

CoreNode* CoreCluster::leader() {
  CoreNode* best = nullptr;
  for (auto& [id, node] : nodes_) {
    if (!node.core || node.core->status().role != Role::leader) continue;
    if (best == nullptr || node.core->status().term > best->core->status().term) best = &node;
  }
  return best;
}

std::vector<CoreNode*> CoreCluster::nodes() {
  std::vector<CoreNode*> all;
  for (auto& [id, node] : nodes_) all.push_back(&node);
  return all;
}

AppendEntriesReply announced(AppendEntriesReply reply) {
  if (!reply.announcement) reply.announcement = Announcement{CoreStart{}.versions};
  return reply;
}

Event received(std::uint64_t sender, std::uint64_t receiver, MessageBody body) {
  if (auto* const reply = std::get_if<AppendEntriesReply>(&body)) *reply = announced(*reply);
  Message message;
  message.route.from = {sender};
  message.route.to = {receiver};
  message.body = std::move(body);
  return MessageReceived{std::move(message)};
}

Entry entry(std::uint64_t index, std::uint64_t term) {
  return {{{index}, {term}}, EntryKind::command, Bytes(std::to_string(index) + "@" + std::to_string(term))};
}

std::vector<Entry> log_of(const std::vector<std::uint64_t>& terms) {
  std::vector<Entry> entries;
  for (const std::uint64_t term : terms) entries.push_back(entry(entries.size() + 1, term));
  return entries;
}

CoreNode& other_than(CoreCluster& cluster, const CoreNode& node) {
  return cluster.node(node.id == NodeId{1} ? 2 : 1);
}

}  // namespace libraft::test
