#include "node/client/submissions.hpp"

#include "base/memory/spares.hpp"
#include "core/queries.hpp"
#include "node/calls/callers.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <utility>

namespace libraft::node {
namespace {

/// Beyond it, commands gather into larger batches. The answer does not wait for a disk, so a few fill the link.
constexpr std::size_t kForwardedBatchesMax = 4;
/// The wait for an answer begins at a quarter of the election timeout, and doubles this often for slow links.
constexpr unsigned kAnswerDoublingsMax = 4;

constexpr std::size_t kRepliesInAverage = 16;
/// The replies in flight may take this much even if the node keeps none.
constexpr std::size_t kRepliesInFlightBytesMin = 64u << 10;

}  // namespace

Submissions::Submissions(const Services& node, Requests& requests)
    : node_(node),
      calls_(node.callers.calls()),
      requests_(requests),
      id_(node.name ? protocol::id_of(*node.name) : std::string()),
      last_batch_(node.origin >> 1) {}

void Submissions::follow_core(TimePoint now) {
  const CoreStatus& status = node_.status;
  for (; !tickets_.empty() && find(first_) == nullptr; ++first_) {
    leave_batch(first_);
    tickets_.pop_front();
  }
  if (status.leader != leader_ || status.term != term_) {
    leader_ = status.leader;
    term_ = status.term;
    start_over();
  }
  // After a start, the own commit index can be too old to prove that a session is new.
  if (current_at_ == TimePoint::min() && core::is_settled_leader(node_.core)) current_at_ = now;
  Calls::Group& group = calls_.group_of({});
  group.since = status.commit;
  group.since_at = current_at_;
  read_.is_answered = false;
}

void Submissions::take(Calls::Open& command) {
  const bool is_held = !calls_.lacks_name(command) && command.call.since > node_.status.commit;
  command.ticket = end_ticket();
  if (is_held) held_.push_back(command.ticket);
  tickets_.push_back({command.call.id, command.call.entry_bytes(), is_held});
}

Calls::Open* Submissions::find(std::uint64_t ticket) {
  Calls::Open* const open = ticket >= first_ && ticket < end_ticket() ? calls_.find(at(ticket).call) : nullptr;
  return open != nullptr && open->state == Calls::State::away && open->ticket == ticket ? open : nullptr;
}

// Commands that wait for the commit index.

void Submissions::review_held(TimePoint now) {
  for (const std::uint64_t ticket : std::exchange(held_, {})) {
    const Calls::Open* const command = find(ticket);
    if (command == nullptr) continue;
    const bool is_held = at(ticket).is_held = command->call.since > node_.status.commit;
    if (is_held) held_.push_back(ticket);
    if (!is_held) next_ = std::min(next_, ticket);
  }
  if (!held_.empty()) read_commit(now);
}

void Submissions::read_commit(TimePoint now) {
  if (read_.is_open || read_.again_at != kNever || !leader_) return;
  read_.is_open = true;
  auto done = detail::make_completion<std::error_code, LogIndex>(
      [this, end = end_ticket()](std::error_code error, LogIndex index) { on_commit_read(end, error, index); });
  const TimePoint deadline = now + node_.options.core.election_timeout * (1 << read_.timeouts);
  requests_.take(Request(ReadIndexRequest{Consistency::linearizable, deadline, std::move(done)}));
}

void Submissions::on_commit_read(std::uint64_t end_of_tickets, std::error_code error, LogIndex index) {
  const TimePoint now = node_.runtime.now();
  // A read also waits for the state machine, which may be far behind.
  const bool is_late = error == errc::timeout || error == errc::not_caught_up;
  read_ = {false, true, is_late ? std::min(read_.timeouts + 1, kAnswerDoublingsMax + 1) : 0,
           error ? now + node_.options.core.heartbeat_interval : kNever};
  if (error) return;
  current_at_ = now;
  for (const std::uint64_t ticket : held_) {
    Calls::Open* const command = find(ticket);
    if (command != nullptr && ticket < end_of_tickets && command->call.since > index)
      calls_.end(*command, errc::invalid_since);
  }
}

// On the way to the leader.

std::optional<protocol::Input> Submissions::send(TimePoint now) {
  if (!held_.empty()) review_held(now);
  if (next_ >= end_ticket() || !leader_ || !core::is_at_floor(node_.core)) return std::nullopt;
  const bool leads = *leader_ == node_.protocol.self().node;
  while (way_.paused_until == kNever && (leads || way_.unanswered.size() < kForwardedBatchesMax)) {
    Batch batch{++last_batch_, next_, next_, leads ? kNever : patience_ends_at(now, way_.silences)};
    std::vector<Bytes> entries = gather(batch, now);
    if (entries.empty()) break;
    way_.unanswered.push_back(batch);
    if (!leads) return protocol::ForwardBatch{*leader_, batch.number, std::move(entries)};
    const auto on_end = [this, number = batch.number](std::error_code error) { on_appended(number, error, true); };
    requests_.take(SubmittedBatch{std::move(entries), on_end});
  }
  return std::nullopt;
}

/// All envelopes share one block of memory.
std::vector<Bytes> Submissions::gather(Batch& batch, TimePoint now) {
  const CoreOptions& options = node_.options.core;
  const std::size_t bytes_max = protocol::proposal_bytes_max(options);
  std::vector<std::pair<const Calls::Open*, std::size_t>> chosen;  // with the end of each entry
  std::size_t bytes = 0;
  for (next_ = std::max(next_, first_); next_ < end_ticket(); ++next_) {
    Ticket& ticket = at(next_);
    Calls::Open* const command = ticket.batch == 0 && !ticket.is_held ? find(next_) : nullptr;
    if (command == nullptr) continue;
    if (!chosen.empty() && bytes + ticket.bytes > bytes_max) break;
    if (batched_ != 0 && (batched_ >= window_ || batched_bytes_ >= options.uncommitted_bytes_max / 2)) break;
    if (!calls_.name(*command, now)) {
      read_commit(now);
      break;
    }
    base::borrow(chosen).emplace_back(command, 0);
    ++command->copies;
    ticket.batch = batch.number;
    ++batched_;
    batched_bytes_ += ticket.bytes;
    bytes += ticket.bytes;
  }
  batch.end = next_;
  if (chosen.empty()) return {};
  std::string text;
  text.reserve(bytes);
  for (auto& [command, end] : chosen) {
    protocol::append_envelope(stamp_of(*command), command->call.client, command->call.data.view(), text, id_);
    end = text.size();
  }
  const Bytes block(std::move(text));
  std::vector<Bytes> entries;
  entries.reserve(chosen.size());
  std::size_t begin = 0;
  for (const auto& [command, end] : chosen) {
    entries.push_back(block.slice(begin, end - begin));
    begin = end;
  }
  base::recycle(chosen);
  return entries;
}

/// The commands without a client have numbers of their own, because their session must have few gaps.
protocol::Stamp Submissions::stamp_of(const Calls::Open& command) const {
  const Call& call = command.call;
  const bool has_client = !call.client.empty();
  return {.origin = node_.origin,
          .ticket = has_client ? command.ticket : call.sequence,
          .oldest_open = has_client ? first_ : call.sequence - call.window + 1,
          .since = call.since,
          .sessions_max = sessions_max_,
          .sequence = call.sequence,
          .forgets_clients = call.kind == Call::Kind::forget,
          .window = has_client ? call.window : 0,
          .is_routed = call.kind == Call::Kind::routed,
          .releases_sessions = call.kind == Call::Kind::release};
}

void Submissions::leave_batch(std::uint64_t ticket) {
  if (ticket < first_ || ticket >= end_ticket() || std::exchange(at(ticket).batch, 0) == 0) return;
  --batched_;
  batched_bytes_ -= at(ticket).bytes;
}

void Submissions::start_over() {
  for (std::uint64_t ticket = first_; ticket < end_ticket(); ++ticket) leave_batch(ticket);
  next_ = first_;
  way_ = {};
}

/// A follower of an overloaded leader may get one snapshot after the other, while its commands still wait in the log of
/// the leader. A copy for each snapshot would keep the leader overloaded, so the pause doubles.
void Submissions::on_restored() {
  if (tickets_.empty()) return;
  restores_.is_repetition_due = true;
  if (const TimePoint now = node_.runtime.now(); now >= restores_.wait_until) repeat_after_restore(now, 0);
}

void Submissions::repeat_after_restore(TimePoint now, unsigned doublings) {
  doublings = std::min(doublings, kAnswerDoublingsMax);
  restores_ = {patience_ends_at(now, doublings), doublings, false};
  start_over();
}

/// A refusal of another node proves nothing, because the network may have delivered the batch twice.
void Submissions::on_answer(const protocol::BatchAnswered& answer) {
  if (answer.from != leader_) return;
  if (answer.number != way_.poll) {
    way_.silences = 0;
    return on_appended(answer.number, answer.is_appended ? std::error_code{} : errc::overloaded, false);
  }
  // The leader answers in order, so the poll has overtaken only batches that were lost, or whose answers were.
  way_.poll.reset();
  while (!way_.unanswered.empty() && way_.unanswered.front().number < answer.number) {
    node_.reporter.marks().hit(Mark::commands_forwarded_again);
    on_appended(way_.unanswered.front().number, errc::overloaded, false);
  }
}

void Submissions::on_appended(std::uint64_t number, std::error_code error, bool is_certain) {
  const auto found = std::ranges::find(way_.unanswered, number, &Batch::number);
  if (found == way_.unanswered.end()) return;
  const Batch batch = *found;
  way_.unanswered.erase(found);
  if (!error) return;
  way_.refusal = error;
  way_.paused_until = node_.runtime.now() + node_.options.core.heartbeat_interval / (is_certain ? 10 : 1);
  next_ = std::min(next_, batch.first);
  for (std::uint64_t ticket = std::max(batch.first, first_); ticket < batch.end; ++ticket) {
    if (at(ticket).batch != number) continue;
    leave_batch(ticket);
    Calls::Open* const command = is_certain ? find(ticket) : nullptr;
    if (command != nullptr && --command->copies == 0 && error == errc::no_space) calls_.end(*command, error);
  }
}

// The end of an attempt.

void Submissions::on_settled(CommandsSettled& settled) {
  const TimePoint now = node_.runtime.now();
  for (protocol::Settled& each : settled.results) {
    const Calls::Open* const unnamed = each.has_client ? nullptr : calls_.find_unnamed(each.ticket);
    const std::uint64_t ticket = each.has_client ? each.ticket : unnamed != nullptr ? unnamed->ticket : 0;
    leave_batch(ticket);
    Calls::Open* const command = find(ticket);
    if (command == nullptr) continue;
    const std::size_t bytes = each.result.reply.size();
    replies_bytes_ =
        replies_bytes_ ? *replies_bytes_ - *replies_bytes_ / kRepliesInAverage + bytes : kRepliesInAverage * bytes;
    current_at_ = now;
    node_.reporter.metrics().commit_times.add(now - command->begun_at);
    each.error ? calls_.fail(*command, each.error, now) : calls_.end(*command, {}, std::move(each.result));
  }
  sessions_max_ = settled.sessions_max;
  const std::size_t room = std::max(settled.replies_bytes_max / 4, kRepliesInFlightBytesMin);
  if (replies_bytes_) window_ = room / std::max<std::size_t>(*replies_bytes_ / kRepliesInAverage, 1);
}

void Submissions::end_all(std::error_code harmless) {
  for (std::uint64_t ticket = first_; ticket < end_ticket(); ++ticket) {
    if (Calls::Open* const command = find(ticket))
      calls_.fail(*command, command->copies > 0 ? errc::interrupted : harmless, node_.runtime.now());
  }
  tickets_.clear();
}

void Submissions::on_time(TimePoint now) {
  while (Calls::Open* const late = calls_.next_due(now)) {
    if (find(late->ticket) == late) {
      late->refusal = at(late->ticket).is_held && node_.status.leader ? errc::not_caught_up : reason_of_delay();
      leave_batch(late->ticket);
    }
    if (late->refusal == errc::no_leader && node_.status.leader) late->refusal = errc::not_caught_up;
    calls_.end_late(*late);
  }
  if (now >= read_.again_at) read_.again_at = kNever;
  if (now >= way_.paused_until) way_.paused_until = kNever;
  if (restores_.is_repetition_due && now >= restores_.wait_until) repeat_after_restore(now, restores_.doublings + 1);
  if (way_.unanswered.empty() || now < way_.unanswered.front().overdue_at) return;
  way_.silences = std::min(way_.silences + 1, kAnswerDoublingsMax);
  for (Batch& batch : way_.unanswered) batch.overdue_at = patience_ends_at(now, way_.silences);
  if (!way_.poll) way_.poll = ++last_batch_;
  node_.events.post(protocol::ForwardBatch{*leader_, *way_.poll, {}});
}

TimePoint Submissions::patience_ends_at(TimePoint now, unsigned doublings) const {
  return now + node_.options.core.election_timeout / 4 * (1 << doublings);
}

std::error_code Submissions::reason_of_delay() const {
  const bool knows_members = node_.core.committed_configuration().at != LogId{};
  if (!node_.status.leader || !knows_members || way_.silences > 0) return errc::no_leader;
  return core::is_at_floor(node_.core) ? way_.refusal : errc::cluster_too_old;
}

TimePoint Submissions::next_deadline() const {
  return std::min({calls_.next_deadline(), way_.paused_until, read_.again_at,
                   restores_.is_repetition_due ? restores_.wait_until : kNever,
                   way_.unanswered.empty() ? kNever : way_.unanswered.front().overdue_at});
}

}  // namespace libraft::node
