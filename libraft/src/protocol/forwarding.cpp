#include "protocol/forwarding.hpp"

#include "base/to_size.hpp"
#include "core/queries.hpp"
#include "protocol/envelope.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <string>
#include <utility>

namespace libraft::protocol {
namespace {

/// Beyond it, commands gather into larger batches. The answer does not wait for a disk, so a few fill the link.
constexpr std::size_t kForwardedBatchesMax = 4;
/// The wait for an answer begins at a quarter of the election timeout, and doubles this often for slow links.
constexpr unsigned kTimeoutDoublingsMax = 4;

constexpr std::size_t kRepliesInAverage = 16;
/// The replies in flight may take this much even if the node keeps none.
constexpr std::size_t kRepliesInFlightBytesMin = 64u << 10;

/// Has the commands of another node appended.
void serve(const Context& context, const Routing& route, const rpc::Forwarded& forwarded) {
  if (!context.leads() || route.founder != context.members().founder) {
    return context.reply(route, rpc::ForwardResult{forwarded.batch, false});
  }
  // An entry that the core refuses would hold up the others, and one that no node can apply would fail them all.
  std::vector<Bytes> entries;
  entries.reserve(forwarded.entries.size());
  const std::size_t time_bytes = context.options.stamps_commands ? kTimeBytes : 0;
  for (const Bytes& entry : forwarded.entries) {
    if (entry.size() + time_bytes > context.options.core.command_bytes_max) continue;
    if (const auto envelope = open_envelope(entry); envelope && envelope->time == WallTime{}) entries.push_back(entry);
  }
  if (!entries.empty()) context.out.mark(Mark::commands_forwarded);
  context.out.actions.emplace_back(AppendBatch{{forwarded.batch, route}, std::move(entries)});
}

}  // namespace

void Forwarding::take(const Context& context, Submitted&& submitted) {
  for (Submission& submission : submitted.calls) {
    deadlines_.add(submission.deadline, end_ticket());
    const bool has_client = !submission.client.empty();
    const std::uint64_t number = has_client ? end_ticket() : first_unnamed_ + unnamed_.size();
    if (!has_client) unnamed_.push_back(end_ticket());
    const bool is_held = has_client && submission.since > context.status.commit;
    if (is_held) held_.push_back(end_ticket());
    const std::size_t bytes = submission.bytes();
    calls_.push_back({std::move(submission), bytes, number, is_held});
    ++open_;
  }
  deadlines_.tidy(open_, [this](std::uint64_t ticket, TimePoint) { return find(ticket) != nullptr; });
}

Forwarding::Call* Forwarding::find(std::uint64_t ticket) {
  if (ticket < first_ || ticket >= end_ticket()) return nullptr;
  Call& call = calls_[base::to_size(ticket - first_)];
  return call.is_open ? &call : nullptr;
}

bool Forwarding::may_be_appended(std::uint64_t ticket) const {
  return ticket < end_ticket() && (ticket < first_ || calls_[base::to_size(ticket - first_)].copies > 0);
}

// Calls that are held back.

void Forwarding::review_held(const Context& context) {
  for (const std::uint64_t ticket : std::exchange(held_, {})) {
    Call* const call = find(ticket);
    if (call == nullptr) continue;
    call->is_held = call->submission.since > context.status.commit;
    if (call->is_held) held_.push_back(ticket);
    if (!call->is_held) next_ = std::min(next_, ticket);
  }
  if (!held_.empty()) read_commit(context);
}

void Forwarding::read_commit(const Context& context) {
  if (read_after_ || read_again_at_ || !context.status.leader) return;
  read_after_ = end_ticket();
  context.out.actions.emplace_back(ReadCommit{context.options.core.election_timeout * (1 << late_reads_)});
}

bool Forwarding::may_begin_session(const Context& context) {
  if (id_.empty()) return true;
  if (!recent_commit_ && core::is_settled_leader(context.core)) recent_commit_ = context.status.commit;
  if (!recent_commit_) read_commit(context);
  return recent_commit_ && *recent_commit_ <= context.status.commit;
}

void Forwarding::take(const Context& context, const CommitRead& read) {
  const std::uint64_t end_of_tickets = std::exchange(read_after_, std::nullopt).value_or(0);
  // A read also waits for the state machine, which may be far behind.
  late_reads_ = read.error == errc::timeout ? std::min(late_reads_ + 1, kTimeoutDoublingsMax + 1) : 0;
  if (read.error) {
    read_again_at_ = context.now + context.options.core.heartbeat_interval;
    return;
  }
  if (!recent_commit_) recent_commit_ = read.index;
  for (const std::uint64_t ticket : held_) {
    const Call* const call = find(ticket);
    if (call != nullptr && ticket < end_of_tickets && call->submission.since > read.index) {
      end(context, ticket, errc::invalid_since);
    }
  }
}

// On the way to the leader.

void Forwarding::flush(const Context& context) {
  const CoreStatus& status = context.status;
  if (status.leader != leader_ || status.term != term_) {
    leader_ = status.leader;
    term_ = status.term;
    start_over();
  }
  if (!held_.empty()) review_held(context);
  if (next_ >= end_ticket() || paused_until_ || !leader_ || !core::is_at_floor(context.core)) return;
  if (!unnamed_.empty() && !may_begin_session(context)) return;
  const bool is_local = *leader_ == context.self.node;
  while (next_ < end_ticket() && (is_local || unanswered_.size() < kForwardedBatchesMax)) {
    Batch batch{++last_batch_, next_, next_, kNever};
    std::vector<Bytes> entries = gather(context, batch);
    if (entries.empty()) return;
    if (!is_local) batch.overdue_at = answer_due_at(context);
    unanswered_.push_back(batch);
    if (is_local) {
      context.out.actions.emplace_back(AppendBatch{{batch.number, {}}, std::move(entries)});
    } else {
      context.out.send(
          rpc::request_to(*leader_, context.members().founder, rpc::Forwarded{batch.number, std::move(entries)}));
    }
  }
}

std::vector<Bytes> Forwarding::gather(const Context& context, Batch& batch) {
  const std::size_t bytes_max = proposal_bytes_max(context.options.core);
  std::vector<std::uint64_t> tickets;
  std::size_t bytes = 0;
  for (next_ = std::max(next_, first_); next_ < end_ticket(); ++next_) {
    const Call* const call = find(next_);
    if (call == nullptr || call->batch != 0 || call->is_held) continue;
    if (!tickets.empty() && bytes + call->bytes > bytes_max) break;
    const bool is_full = batched_ >= window_ || batched_bytes_ >= context.options.core.uncommitted_bytes_max / 2;
    if (batched_ != 0 && is_full) break;
    tickets.push_back(next_);
    bytes += call->bytes;
    ++batched_;
    batched_bytes_ += call->bytes;
  }
  batch.end = next_;
  wrap(context, tickets, bytes);
  std::vector<Bytes> entries;
  entries.reserve(tickets.size());
  for (const std::uint64_t ticket : tickets) {
    Call& call = calls_[base::to_size(ticket - first_)];
    call.batch = batch.number;
    ++call.copies;
    entries.push_back(call.submission.command);
  }
  return entries;
}

/// All envelopes share one block of memory. Each copy of a call has the same envelope.
void Forwarding::wrap(const Context& context, const std::vector<std::uint64_t>& tickets, std::size_t bytes) {
  std::string text;
  std::vector<std::pair<Call*, std::size_t>> ends;
  for (const std::uint64_t ticket : tickets) {
    Call& call = calls_[base::to_size(ticket - first_)];
    if (std::exchange(call.is_wrapped, true)) continue;
    if (ends.empty()) text.reserve(bytes);
    const Submission& request = call.submission;
    // Only the caller knows when a request of a client was first sent.
    const LogIndex since = request.client.empty() ? context.status.commit : request.since;
    const std::uint64_t oldest_open = request.client.empty() ? first_unnamed_ : first_;
    const Stamp stamp{origin_,
                      call.number,
                      oldest_open,
                      since,
                      context.options.sessions_max,
                      request.sequence,
                      request.forgets_clients,
                      request.window,
                      request.is_routed,
                      request.releases_sessions};
    append_envelope(stamp, request.client, request.command.view(), text, id_);
    ends.emplace_back(&call, text.size());
  }
  const Bytes block(std::move(text));
  std::size_t begin = 0;
  for (const auto& [call, end] : ends) {
    call->submission.command = block.slice(begin, end - begin);
    begin = end;
  }
}

void Forwarding::leave_batch(Call& call) {
  if (std::exchange(call.batch, 0) == 0) return;
  --batched_;
  batched_bytes_ -= call.bytes;
}

void Forwarding::start_over() {
  for (Call& call : calls_) leave_batch(call);
  next_ = first_;
  unanswered_.clear();
  poll_.reset();
  silences_ = 0;
  paused_until_.reset();
  last_refusal_ = {};
}

/// A follower of an overloaded leader may get one snapshot after the other, while its commands still wait in the log of
/// the leader. A copy for each snapshot would keep the leader overloaded, so the pause doubles.
void Forwarding::take(const Context& context, const StateRestored&) {
  if (open_ == 0) return;
  is_repetition_due_ = true;
  if (context.now >= restores_wait_until_) repeat_after_restore(context, 0);
}

void Forwarding::repeat_after_restore(const Context& context, unsigned doublings) {
  is_repetition_due_ = false;
  restore_doublings_ = std::min(doublings, kTimeoutDoublingsMax);
  restores_wait_until_ = context.now + context.options.core.election_timeout / 4 * (1 << restore_doublings_);
  start_over();
}

void Forwarding::on_rpc(const Context& context, const rpc::Rpc& rpc) {
  if (const auto* forwarded = std::get_if<rpc::Forwarded>(&rpc.body)) return serve(context, rpc.route, *forwarded);
  const auto* const answer = std::get_if<rpc::ForwardResult>(&rpc.body);
  if (answer == nullptr || rpc.route.from != leader_) return;
  if (answer->batch == poll_) return repeat_lost(context);
  silences_ = 0;
  // A refusal of another node proves nothing, because the network may have delivered the batch twice.
  on_appended(context, answer->batch, answer->is_appended ? std::error_code{} : errc::overloaded, false);
}

/// The leader answers in order, so the poll has overtaken only batches that were lost, or whose answers were.
void Forwarding::repeat_lost(const Context& context) {
  const std::uint64_t poll = *std::exchange(poll_, std::nullopt);
  while (!unanswered_.empty() && unanswered_.front().number < poll) {
    context.out.mark(Mark::commands_forwarded_again);
    on_appended(context, unanswered_.front().number, errc::overloaded, false);
  }
}

void Forwarding::take(const Context& context, const BatchAppended& appended) {
  const auto& [number, sender] = appended.batch;
  if (!sender) return on_appended(context, number, appended.error, true);
  if (!appended.error)
    context.out.notices.emplace_back(core::CommitAwaited{sender->from, context.status.log_last.index});
  context.reply(*sender, rpc::ForwardResult{number, !appended.error});
}

void Forwarding::on_appended(const Context& context, std::uint64_t number, std::error_code error, bool is_certain) {
  const auto found =
      std::find_if(unanswered_.begin(), unanswered_.end(), [number](const Batch& b) { return b.number == number; });
  if (found == unanswered_.end()) return;
  const Batch batch = *found;
  unanswered_.erase(found);
  if (!error) return;
  last_refusal_ = error;
  paused_until_ = context.now + context.options.core.heartbeat_interval / (is_certain ? 10 : 1);
  next_ = std::min(next_, batch.first);
  for (std::uint64_t ticket = batch.first; ticket < batch.end; ++ticket) {
    Call* const call = find(ticket);
    if (call == nullptr || call->batch != number) continue;
    leave_batch(*call);
    if (is_certain && --call->copies == 0 && error == errc::no_space) end(context, ticket, error);
  }
}

// The end of a call.

void Forwarding::take(const Context& context, CommandsSettled&& settled) {
  std::vector<Settled>& results = settled.results;
  std::size_t kept = 0;
  for (Settled& each : results) {
    if (!each.has_client && each.ticket - first_unnamed_ >= unnamed_.size()) continue;
    if (!each.has_client) each.ticket = unnamed_[base::to_size(each.ticket - first_unnamed_)];
    if (find(each.ticket) == nullptr) continue;
    forget(each.ticket);
    const std::size_t bytes = each.result.reply.size();
    replies_bytes_ =
        replies_bytes_ ? *replies_bytes_ - *replies_bytes_ / kRepliesInAverage + bytes : kRepliesInAverage * bytes;
    Settled& place = results[kept++];
    if (&place != &each) place = std::move(each);
  }
  results.resize(kept);
  const std::size_t room = std::max(settled.replies_bytes_max / 4, kRepliesInFlightBytesMin);
  if (replies_bytes_) window_ = room / std::max<std::size_t>(*replies_bytes_ / kRepliesInAverage, 1);
  context.out.actions.emplace_back(CallsApplied{std::move(results)});
}

void Forwarding::end(const Context& context, std::uint64_t ticket, std::error_code error) {
  forget(ticket);
  context.out.actions.emplace_back(CallFailed{ticket, error});
}

void Forwarding::forget(std::uint64_t ticket) {
  Call& call = calls_[base::to_size(ticket - first_)];
  leave_batch(call);
  call.is_open = false;
  call.submission.command = {};
  if (--open_ == 0) deadlines_.clear();
  for (; !calls_.empty() && !calls_.front().is_open; ++first_) calls_.pop_front();
  for (; !unnamed_.empty() && find(unnamed_.front()) == nullptr; ++first_unnamed_) unnamed_.pop_front();
}

void Forwarding::on_time(const Context& context) {
  const TimePoint now = context.now;
  const auto is_open = [this](std::uint64_t ticket, TimePoint) { return find(ticket) != nullptr; };
  for (std::uint64_t ticket = 0; deadlines_.take_due(now, is_open, ticket);) {
    const Call& call = *find(ticket);
    const bool lags = call.is_held && context.status.leader;
    end(context, ticket, call.copies > 0 ? errc::timeout : lags ? errc::not_caught_up : reason_of_delay(context));
  }
  if (read_again_at_ && now >= *read_again_at_) read_again_at_.reset();
  if (paused_until_ && now >= *paused_until_) paused_until_.reset();
  if (is_repetition_due_ && now >= restores_wait_until_) repeat_after_restore(context, restore_doublings_ + 1);
  if (unanswered_.empty() || now < unanswered_.front().overdue_at) return;
  silences_ = std::min(silences_ + 1, kTimeoutDoublingsMax);
  for (Batch& batch : unanswered_) batch.overdue_at = answer_due_at(context);
  if (!poll_) poll_ = ++last_batch_;
  context.out.send(rpc::request_to(*leader_, context.members().founder, rpc::Forwarded{*poll_, {}}));
}

TimePoint Forwarding::answer_due_at(const Context& context) const {
  return context.now + context.options.core.election_timeout / 4 * (1 << silences_);
}

std::error_code Forwarding::reason_of_delay(const Context& context) const {
  const bool knows_members = context.core.committed_configuration().at != LogId{};
  if (!context.status.leader || !knows_members || silences_ > 0) return errc::no_leader;
  if (!core::is_at_floor(context.core)) return errc::cluster_too_old;
  return last_refusal_ ? last_refusal_ : errc::overloaded;
}

TimePoint Forwarding::next_deadline() const {
  return std::min({deadlines_.next(), paused_until_.value_or(kNever), read_again_at_.value_or(kNever),
                   is_repetition_due_ ? restores_wait_until_ : kNever,
                   unanswered_.empty() ? kNever : unanswered_.front().overdue_at});
}

}  // namespace libraft::protocol
