#include "node/calls/calls.hpp"

#include "base/memory/spares.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace libraft::node {
namespace {

/// Many clients share a release, and a session that is idle for a shorter time needs none.
constexpr Duration kReleaseDelay = std::chrono::milliseconds(100);
/// After that, the next start releases the sessions, or they expire.
constexpr Duration kReleaseTimeout = std::chrono::minutes(1);

/// Queries are not in the log, so they and the commands wait for each other.
bool is_turn_of_next(Calls::Client& client, const Call& call) {
  if (client.next == client.first) return true;
  const bool has_room = client.next - client.first < Calls::kInFlightMax &&
                        client.in_flight_bytes + call.data.size() <= Calls::kInFlightBytesMax;
  const bool are_all_alike = client.at(client.next).run == client.places.front().run;
  return has_room && are_all_alike && client.next != client.overtaker;
}

/// Queries in flight together may be answered in any order, and by any replica.
bool is_oldest_outdated(const Calls::Client& client, const Call& call) {
  const Calls::Client::Place& place = client.places.front();
  return place.is_query && !place.error &&
         (place.result.index < client.seen || (client.may_be_behind && call.kind != Call::Kind::query));
}

}  // namespace

// The beginning and the end of a call.

/// An id consists of a serial number and a slot, plus a random number. So a late answer finds no later call, also after
/// a restart, and calls that are due together come in their order.
Calls::Open& Calls::add(Call&& call, TimePoint begun_at, std::uint64_t client, std::error_code refusal) {
  Group& group = group_of(call.group);
  const auto slot = unused_.empty() ? static_cast<std::uint32_t>(slots_.size()) : unused_.back();
  unused_.empty() ? static_cast<void>(base::borrow(slots_).emplace_back()) : unused_.pop_back();
  Open& open = slots_[slot];
  open.call = std::move(call);
  open.call.id = (std::uint64_t{++last_serial_} << 32 | slot) + setup_.owner.start;
  open.state = State::held;
  open.slot = slot;
  open.refusal = errc::no_leader;
  open.begun_at = begun_at;
  open.due_at = open.deadline = deadline_after(begun_at, open.call.timeout);
  open.group = &group;
  ++group.users;
  ++size_;
  if (client == 0) {
    refusal ? end(open, refusal) : make_ready(open);
    return open;
  }
  Client& own = clients_.at(client);
  const bool is_query = !is_command(open.call.kind);
  const std::uint64_t run =
      own.places.empty() ? 0 : own.places.back().run + (own.places.back().is_query != is_query ? 1u : 0u);
  open.number = own.end();
  own.places.push_back({slot, is_query, run});
  open.client = &own;
  open.refusal = is_query ? errc::not_caught_up : errc::overloaded;
  if (!is_query) open.call.sequence = ++own.commands;
  set_due(open, kNever);
  refusal ? end(open, refusal) : deliver(own);
  return open;
}

void Calls::end(Open& open, std::error_code error, Applied&& result) {
  // The refusal of one attempt says nothing about an earlier one.
  if (error && open.copies > 0 && error != condition::outcome_unknown && !is_about_command(error))
    error = errc::interrupted;
  if (open.client == nullptr) return hand_out(open, error, std::move(result));
  settle(open, error, std::move(result));
  deliver(*open.client);
}

/// Held calls come last, because most of them end with their predecessors. An outdated query may be held once more.
void Calls::end_all(std::error_code error) {
  releases_.clear();
  for (const bool ends_held : {false, true, true}) {
    for (Open& open : slots_) {
      if (open.state != State::ended && (ends_held || open.state != State::held)) end(open, error);
    }
  }
}

void Calls::hand_out(Open& open, std::error_code error, Applied&& result) {
  const std::size_t reply_bytes = result.reply.size();
  const bool ends_client = open.client != nullptr && open.client->failed_at <= open.number;
  base::borrow(ended_).push_back({open.slot, ends_client, error, std::move(result)});
  open.state = State::ended;
  --size_;
  Group& group = *open.group;
  --group.users;
  if (!open.session) return;
  group.sessions.end(*open.session, open.call.sequence, reply_bytes);
  if (!group.awaits_release && group.sessions.is_worth_entry()) note_change(group);
}

Calls::Ended* Calls::next_ended() {
  if (ended_.empty()) return nullptr;
  if (handed_out_ < ended_.size()) {
    Ended& ended = ended_[handed_out_];
    base::borrow(unused_).push_back(ended.slot);
    slots_[ended.slot] = {};
    ++handed_out_;
    return &ended;
  }
  base::recycle(ended_);
  handed_out_ = 0;
  while (!ready_.empty() && find(ready_.front()) == nullptr) ready_.pop_front();
  timers_.tidy(size_, [this](std::uint64_t id, TimePoint at) { return is_timer(id, at); });
  if (size_ != 0) return nullptr;
  timers_.clear();
  base::recycle(slots_);
  base::recycle(unused_);
  return nullptr;
}

Calls::Open* Calls::in_slot(std::uint64_t id) {
  const auto slot = static_cast<std::uint32_t>(id - setup_.owner.start);
  return slot < slots_.size() && slots_[slot].call.id == id ? &slots_[slot] : nullptr;
}

Calls::Open* Calls::find(std::uint64_t id) {
  Open* const open = in_slot(id);
  return open != nullptr && open->state != State::ended ? open : nullptr;
}

Calls::Open* Calls::find_unnamed(std::uint64_t sequence) {
  const std::optional<std::uint32_t> slot = group_of({}).sessions.slot_of(sequence);
  return slot ? &slots_[*slot] : nullptr;
}

// Attempts.

void Calls::make_ready(Open& open) {
  open.state = State::ready;
  open.due_at = open.deadline;
  ready_.push_back(open.call.id);
}

Calls::Open* Calls::next_ready(TimePoint now) {
  for (; !changed_.empty(); changed_.pop_front()) look_at(*changed_.front(), now);
  while (!ready_.empty()) {
    Open* const open = in_slot(ready_.front());
    ready_.pop_front();
    if (open == nullptr || open->state != State::ready) continue;
    open->state = State::away;
    return open;
  }
  return nullptr;
}

/// A router leaves a release to the replica, which names it in the session of its core.
bool Calls::lacks_name(const Open& open) const {
  const Call& call = open.call;
  if (!is_command(call.kind) || !call.client.empty()) return false;
  return open.client != nullptr || (setup_.owner.is_router ? call.kind == Call::Kind::submit : !open.session);
}

/// The group may have expired an idle session. It then needs an index from after that, and from before the first
/// attempt, to tell that the command is new. A node follows the log, so for its own session one proof is enough.
bool Calls::name(Open& open, TimePoint now) {
  if (!lacks_name(open)) return true;
  Group& group = *open.group;
  const bool must_be_recent = open.client != nullptr || setup_.owner.is_router;
  if (group.since_at == TimePoint::min() || (must_be_recent && group.since_at < now - setup_.since_age_max))
    return false;
  open.call.since = group.since;
  if (open.client == nullptr) {
    open.session = group.sessions.name(open.call, open.slot);
    return true;
  }
  Client& client = *open.client;
  if (client.session == 0) {
    client.session = group.sessions.open_client();
    client.id = group.sessions.id_of(client.session);
  }
  if (std::exchange(client.kept_bytes, 0) >= OwnSessions::kIdleBytesMin) group.sessions.on_busy(client.session);
  open.call.client = client.id;
  // The later commands have waited for this one, which they would have overtaken.
  if (open.state == State::away && client.next == open.number) {
    ++client.next;
    give_turn(client);
  }
  return true;
}

void Calls::set_due(Open& open, TimePoint time) {
  open.due_at = std::min(time, open.deadline);
  if (open.due_at >= open.timer_at) return;
  timers_.add(open.due_at, open.call.id);
  open.timer_at = open.due_at;
}

bool Calls::is_timer(std::uint64_t id, TimePoint at) {
  const Open* const open = in_slot(id);
  return open != nullptr && open->timer_at == at;
}

Calls::Open* Calls::next_due(TimePoint now) {
  for (; !releases_.empty() && releases_.front().at <= now; releases_.pop_front()) {
    Group& group = *releases_.front().group;
    group.awaits_release = false;
    if (!group.sessions.is_worth_entry()) continue;
    while (group.sessions.has_notes()) release(group, now);
  }
  const auto is_alive = [this](std::uint64_t id, TimePoint at) { return is_timer(id, at); };
  for (std::uint64_t id = 0; timers_.take_due(now, is_alive, id);) {
    Open& open = *in_slot(id);
    open.timer_at = kNever;
    if (open.state == State::ended) continue;
    const bool is_due = now >= open.due_at;
    if (now >= open.deadline || (is_due && open.state == State::away)) return &open;
    if (is_due && open.state == State::paused) make_ready(open);
    set_due(open, is_due ? kNever : open.due_at);
  }
  return nullptr;
}

TimePoint Calls::next_deadline() const {
  return std::min(timers_.next(), releases_.empty() ? kNever : releases_.front().at);
}

void Calls::pause(Open& open, TimePoint now) {
  constexpr std::uint32_t kDoublingsMax = 10;
  const Duration length = setup_.pause_min * (1 << std::min(open.pauses++, kDoublingsMax));
  open.state = State::paused;
  set_due(open, now + std::min(length, setup_.pause_max));
}

/// A plain call tells its caller about an overload at once. An ordered one would end its client, so it waits.
void Calls::fail(Open& open, std::error_code error, TimePoint now) {
  const bool is_release = open.call.kind == Call::Kind::release;  // a second one does no harm
  if (open.client != nullptr && error == errc::out_of_order && is_command(open.call.kind)) {
    // The later commands in flight have probably overtaken this one too, so all of them go again (go-back-N).
    Client& client = *open.client;
    land(open, State::held);
    set_due(open, kNever);
    if (open.number < client.next) client.overtaker = client.next = open.number;
    deliver(client);
  } else if (is_transient(error) ? open.client != nullptr || is_release : is_release && error == errc::interrupted) {
    open.refusal = error;
    if (open.state != State::held) pause(open, now);
  } else {
    end(open, error);
  }
}

// Groups.

Calls::Group& Calls::group_of(GroupId id) {
  if (last_group_ != nullptr && last_group_->id == id) return *last_group_;
  auto known = groups_.find(id);
  if (known == groups_.end()) known = groups_.emplace(id, Group{id, OwnSessions(setup_.owner, used_)}).first;
  last_group_ = &known->second;
  return *last_group_;
}

/// Callers may ask for any number of groups that do not exist, or no longer. But one that seems to be gone may exist.
/// So its later commands continue above all forgotten numbers. Otherwise, the group would take them for repeats.
void Calls::forget_groups(const std::function<bool(const Group&)>& is_gone) {
  if (groups_.size() <= 2 * groups_after_sweep_) return;
  last_group_ = nullptr;
  std::erase_if(groups_, [&](const auto& each) {
    const Group& group = each.second;
    if (group.users != 0 || group.needs_look || group.awaits_release || !is_gone(group)) return false;
    const OwnSessions::Used used = group.sessions.used();
    used_ = {std::max(used_.sequence, used.sequence), std::max(used_.client, used.client)};
    return true;
  });
  groups_after_sweep_ = groups_.size();
}

void Calls::note_change(Group& group) {
  if (!std::exchange(group.needs_look, true)) changed_.push_back(&group);
}

void Calls::look_at(Group& group, TimePoint now) {
  group.needs_look = false;
  for (; !group.turns.empty(); group.turns.pop_front()) {
    const auto client = clients_.find(group.turns.front());
    if (client == clients_.end()) continue;
    if (!advance(client->second, now)) break;
    client->second.has_turn = false;
  }
  while (group.sessions.fills_entry()) release(group, now);
  if (group.sessions.is_worth_entry() && !std::exchange(group.awaits_release, true))
    releases_.push_back({now + kReleaseDelay, &group});
}

void Calls::release(Group& group, TimePoint now) {
  Call call{.group = group.id,
            .kind = Call::Kind::release,
            .timeout = kReleaseTimeout,
            .data = group.sessions.take_release()};
  set_due(add(std::move(call), now), kNever);
}

// Ordered clients.

std::uint64_t Calls::open_client(GroupId group) {
  Group& own = group_of(group);
  const std::uint64_t key = ++last_client_;
  clients_.emplace(key, Client{key, &own});
  ++own.users;
  return key;
}

void Calls::close_client(std::uint64_t key) {
  Client& client = clients_.at(key);
  client.is_closed = true;
  if (client.places.empty()) on_idle(client);
}

void Calls::give_turn(Client& client) {
  if (client.next == client.end() || std::exchange(client.has_turn, true)) return;
  client.group->turns.push_back(client.key);
  note_change(*client.group);
}

bool Calls::advance(Client& client, TimePoint now) {
  Group& group = *client.group;
  for (; client.next < client.end() && client.next <= client.failed_at; ++client.next) {
    Open& open = slots_[client.at(client.next).slot];
    Call& call = open.call;
    if (open.state == State::ended) continue;
    if (open.state != State::held || !is_turn_of_next(client, call)) break;
    if (is_command(call.kind)) {
      if (group.ordered_bytes >= setup_.ordered_bytes_max) return false;
      group.ordered_bytes += call.data.size() + kCallOverheadBytes;
      call.window = static_cast<std::uint32_t>(client.next - client.first + 1);
    } else if (call.wait != Duration::zero()) {
      open.deadline = std::min(open.deadline, deadline_after(now, std::exchange(call.wait, {})));
      set_due(open, kNever);
    }
    client.in_flight_bytes += call.data.size();
    open.begun_at = now;
    open.refusal = errc::no_leader;
    make_ready(open);
    if (!name(open, now)) break;
  }
  return true;
}

/// The call is no longer in flight, if it was.
void Calls::land(Open& open, State state) {
  const State before = std::exchange(open.state, state);
  if (before == State::held || before == State::ended) return;
  open.client->in_flight_bytes -= open.call.data.size();
  if (!is_command(open.call.kind)) return;
  open.group->ordered_bytes -= open.call.data.size() + kCallOverheadBytes;
  if (!open.group->turns.empty()) note_change(*open.group);
}

void Calls::settle(Open& open, std::error_code error, Applied&& result) {
  land(open, State::ended);
  Client& client = *open.client;
  Client::Place& place = client.at(open.number);
  place.error = error;
  place.result = std::move(result);
  const bool is_final = place.is_query ? error == errc::stopped : error && error != errc::reply_expired;
  if (is_final) client.failed_at = std::min(client.failed_at, open.number);
}

/// Hands out the results that are next in the order. The client may be gone afterwards.
void Calls::deliver(Client& client) {
  while (!client.places.empty()) {
    Client::Place& place = client.places.front();
    Open& open = slots_[place.slot];
    if (client.is_rest_refused) {
      settle(open, errc::earlier_command_failed, {});
    } else if (open.state == State::held && client.failed_at < open.number) {
      settle(open, open.copies > 0 ? errc::interrupted : errc::earlier_command_failed, {});
    }
    if (open.state != State::ended) return give_turn(client);
    if (is_oldest_outdated(client, open.call)) {
      read_again(client);
      continue;
    }
    if (!place.error) client.seen = place.result.index;
    if (!place.is_query || !place.error) client.may_be_behind = bool(place.error);
    if (!place.is_query) {
      client.kept_bytes += place.result.reply.size();
      client.is_rest_refused = place.error && place.error != condition::outcome_unknown;
    }
    hand_out(open, place.error, std::move(place.result));
    client.places.pop_front();
    client.next = std::max(client.next, ++client.first);
  }
  on_idle(client);
}

/// The answers behind the oldest one would be older than its next one.
void Calls::read_again(Client& client) {
  for (const Client::Place& place : client.places) {
    if (!place.is_query) break;
    Open& query = slots_[place.slot];
    if (query.state != State::ended || place.error) continue;
    query.call.kind = Call::Kind::query;
    query.call.max_age = {};
    query.state = State::held;
    set_due(query, kNever);
  }
  client.next = client.first;
}

void Calls::on_idle(Client& client) {
  Group& group = *client.group;
  if (client.session != 0 && (client.is_closed || client.kept_bytes >= OwnSessions::kIdleBytesMin)) {
    group.sessions.on_idle(client.session, client.is_closed ? 0 : client.commands, client.kept_bytes);
    note_change(group);
  }
  if (!client.is_closed) return;
  --group.users;
  clients_.erase(std::uint64_t{client.key});
}

}  // namespace libraft::node
