#include "node/client/submitter.hpp"

#include "protocol/envelope.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <string>
#include <utility>

namespace libraft::node {
namespace {

/// Beyond it, commands gather into larger batches. The answer does not wait for a disk, so a few fill the link.
constexpr std::size_t kForwardedBatchesMax = 4;
/// The wait for an answer begins at a quarter of the election timeout, and doubles this often for slow links.
constexpr unsigned kPatienceDoublingsMax = 4;

}  // namespace

void Submitter::take(SubmitRequest&& request) {
  if (request.client.empty() != (request.sequence == 0) || request.client.size() > SubmitOptions::kClientBytesMax) {
    return end_with(request.done, errc::invalid_argument);
  }
  const std::size_t bytes = request.command.size() + request.client.size() + SubmitOptions::kOverheadBytes;
  if (bytes > options_.core.command_bytes_max) return end_with(request.done, errc::command_too_large);
  const bool is_full = calls_.size() + parts_.requests.size() >= options_.inbox_messages_max;
  if (is_full || bytes_ + bytes > options_.inbox_bytes_max) return end_with(request.done, errc::overloaded);
  deadlines_.add(request.deadline, end_ticket());
  const bool has_client = !request.client.empty();
  const std::uint64_t number = has_client ? end_ticket() : first_unnamed_ + unnamed_.size();
  if (!has_client) unnamed_.push_back(end_ticket());
  const bool is_held = request.forgets_clients || (has_client && request.since > parts_.status.commit);
  if (is_held) held_.push_back(end_ticket());
  calls_.push_back({std::move(request), bytes, 0, 0, false, number, is_held});
  ++open_;
  bytes_ += bytes;
  deadlines_.tidy(open_, [this](std::uint64_t ticket, TimePoint) { return find(ticket) != nullptr; });
}

Submitter::Call* Submitter::find(std::uint64_t ticket) {
  if (ticket < first_ || ticket >= end_ticket()) return nullptr;
  Call& call = calls_[ticket - first_];
  return call.request.done ? &call : nullptr;
}

// Calls that are held back.

void Submitter::review_held() {
  const CoreStatus& status = parts_.status;
  const ConfigurationAt& members = parts_.core.configuration();
  // A rise of the version counts only when it is committed, because a member of an older release fails on the entry.
  const bool knows_version = status.leader && members.at != LogId{} && members.at.index <= status.commit;
  bool needs_read = false;
  for (const std::uint64_t ticket : std::exchange(held_, {})) {
    Call* const call = find(ticket);
    if (call == nullptr) continue;
    const bool forgets = call->request.forgets_clients;
    if (forgets ? !knows_version : call->request.since > status.commit) {
      held_.push_back(ticket);
      needs_read = needs_read || !forgets;
    } else if (forgets && members.value.versions.cluster < kSessionUpkeepClusterVersion) {
      end(ticket, errc::cluster_too_old);
    } else {
      call->is_held = false;
      next_ = std::min(next_, ticket);
    }
  }
  if (!needs_read || is_reading_ || read_again_at_ || !status.leader) return;
  is_reading_ = true;
  auto done = detail::make_completion<std::error_code, LogIndex>(
      [this, tickets = end_ticket()](std::error_code error, LogIndex index) { on_read_index(tickets, error, index); });
  const TimePoint deadline = deadline_after(parts_.runtime.now(), options_.core.election_timeout);
  parts_.requests.take(Request(ReadIndexRequest{Consistency::linearizable, deadline, std::move(done)}));
}

void Submitter::on_read_index(std::uint64_t end_of_tickets, std::error_code error, LogIndex index) {
  is_reading_ = false;
  if (error) {
    read_again_at_ = parts_.runtime.now() + options_.core.heartbeat_interval;
    return;
  }
  for (const std::uint64_t ticket : std::vector(held_)) {
    const Call* const call = find(ticket);
    if (call == nullptr) continue;
    if (ticket < end_of_tickets && call->request.since > index) {
      end(ticket, errc::invalid_since);
    } else {
      read_again_at_ = parts_.runtime.now();  // so that a round looks at this call again
    }
  }
}

// On the way to the leader.

void Submitter::flush() {
  const CoreStatus& status = parts_.status;
  if (status.leader != leader_ || status.term != term_) {
    leader_ = status.leader;
    term_ = status.term;
    start_over();
  }
  if (!held_.empty()) review_held();
  if (next_ >= end_ticket() || paused_until_ || !leader_ || !allows_envelopes(parts_.core.configuration())) return;
  const bool is_local = *leader_ == self_;
  while (next_ < end_ticket() && !paused_until_ && (is_local || unanswered_.size() < kForwardedBatchesMax)) {
    Batch batch{++last_batch_, next_, next_, kNever};
    std::vector<Bytes> entries = gather(batch);
    if (entries.empty()) return;
    if (!is_local) batch.overdue_at = parts_.runtime.now() + options_.core.election_timeout / 4 * (1 << silences_);
    unanswered_.push_back(batch);
    if (is_local) {
      parts_.requests.take({std::move(entries), [this, number = batch.number](std::error_code error) {
                              on_appended(number, error, true);
                            }});
    } else {
      const Incarnation founder = parts_.core.configuration().value.founder;
      parts_.sender.submit(note_to(*leader_, founder, Forwarded{batch.number, std::move(entries)}));
    }
  }
}

std::vector<Bytes> Submitter::gather(Batch& batch) {
  std::vector<std::uint64_t> tickets;
  std::size_t bytes = 0;
  for (next_ = std::max(next_, first_); next_ < end_ticket(); ++next_) {
    const Call* const call = find(next_);
    if (call == nullptr || call->batch != 0 || call->is_held) continue;
    if (!tickets.empty() && bytes + call->bytes > parts_.requests.group_bytes_max()) break;
    tickets.push_back(next_);
    bytes += call->bytes;
  }
  batch.end = next_;
  wrap(tickets, bytes);
  std::vector<Bytes> entries;
  entries.reserve(tickets.size());
  for (const std::uint64_t ticket : tickets) {
    Call& call = calls_[ticket - first_];
    call.batch = batch.number;
    ++call.copies;
    entries.push_back(call.request.command);
  }
  return entries;
}

/// All envelopes share one block of memory. Each copy of a call has the same envelope.
void Submitter::wrap(const std::vector<std::uint64_t>& tickets, std::size_t bytes) {
  std::string text;
  std::vector<std::pair<Call*, std::size_t>> ends;
  for (const std::uint64_t ticket : tickets) {
    Call& call = calls_[ticket - first_];
    if (std::exchange(call.is_wrapped, true)) continue;
    if (ends.empty()) text.reserve(bytes);
    const SubmitRequest& request = call.request;
    // Only the caller knows when a request of a client was first sent.
    const LogIndex since = request.client.empty() ? parts_.status.commit : request.since;
    const std::uint64_t oldest_open = request.client.empty() ? first_unnamed_ : first_;
    const Stamp stamp{
        origin_, call.number, oldest_open, since, options_.sessions_max, request.sequence, request.forgets_clients};
    append_envelope(stamp, request.client, request.command.view(), text);
    ends.emplace_back(&call, text.size());
  }
  const Bytes block(std::move(text));
  std::size_t begin = 0;
  for (const auto& [call, end] : ends) {
    call->request.command = block.slice(begin, end - begin);
    begin = end;
  }
}

void Submitter::start_over() {
  for (Call& call : calls_) call.batch = 0;
  next_ = first_;
  unanswered_.clear();
  silences_ = 0;
  paused_until_.reset();
  last_refusal_ = {};
}

/// A refusal of another node proves nothing, because the network may have delivered the batch twice.
void Submitter::on_answer(NodeId from, const ForwardResult& answer) {
  if (from != leader_) return;
  silences_ = 0;
  on_appended(answer.batch, answer.is_appended ? std::error_code{} : errc::overloaded, false);
}

void Submitter::on_appended(std::uint64_t number, std::error_code error, bool is_certain) {
  const auto found =
      std::find_if(unanswered_.begin(), unanswered_.end(), [number](const Batch& b) { return b.number == number; });
  if (found == unanswered_.end()) return;
  const Batch batch = *found;
  unanswered_.erase(found);
  if (!error) return;
  last_refusal_ = error;
  paused_until_ = parts_.runtime.now() + options_.core.heartbeat_interval / (is_certain ? 10 : 1);
  next_ = std::min(next_, batch.first);
  for (std::uint64_t ticket = batch.first; ticket < batch.end; ++ticket) {
    Call* const call = find(ticket);
    if (call == nullptr || call->batch != number) continue;
    call->batch = 0;
    if (is_certain && --call->copies == 0 && error == errc::no_space) end(ticket, error);
  }
}

// On the leader.

void Submitter::serve(const Routing& route, const Forwarded& forwarded) {
  const ConfigurationAt& members = parts_.core.configuration();
  auto answer = [this, route, number = forwarded.batch](std::error_code error) {
    if (!error) parts_.events.notify(core::CommitAwaited{route.from, parts_.status.log_last.index});
    parts_.sender.submit(answer_to(route, parts_.status.founder, ForwardResult{number, !error}));
  };
  // The sender may know a rise of the version that this leader has overwritten.
  if (parts_.status.role != Role::leader || !allows_envelopes(members) || route.founder != members.value.founder) {
    return answer(errc::not_leader);
  }
  // An entry that the core refuses would hold up the others, and one that no node can apply would fail them all.
  std::vector<Bytes> entries;
  entries.reserve(forwarded.entries.size());
  for (const Bytes& entry : forwarded.entries) {
    if (entry.size() <= options_.core.command_bytes_max && open_envelope(entry)) entries.push_back(entry);
  }
  if (entries.empty()) return answer({});
  parts_.reporter.marks().hit(Mark::commands_forwarded);
  parts_.requests.take({std::move(entries), std::move(answer)});
}

// The end of a call.

void Submitter::on_settled(std::vector<Settled>& results) {
  if (results.empty()) return;
  const TimePoint now = parts_.runtime.now();
  for (Settled& settled : results) {
    if (!settled.has_client && settled.ticket - first_unnamed_ >= unnamed_.size()) continue;
    const std::uint64_t ticket = settled.has_client ? settled.ticket : unnamed_[settled.ticket - first_unnamed_];
    const Call* const call = find(ticket);
    if (call == nullptr) continue;
    parts_.reporter.metrics().commit_times.add(now - call->request.begun_at);
    end(ticket, settled.error, std::move(settled.result));
  }
}

void Submitter::end(std::uint64_t ticket, std::error_code error, Applied result) {
  Call& call = calls_[ticket - first_];
  Completion<Applied> done = std::move(call.request.done);
  call.request.command = {};
  bytes_ -= call.bytes;
  --open_;
  for (; !calls_.empty() && !calls_.front().request.done; ++first_) calls_.pop_front();
  for (; !unnamed_.empty() && find(unnamed_.front()) == nullptr; ++first_unnamed_) unnamed_.pop_front();
  done(error, std::move(result));
}

void Submitter::on_time(TimePoint now) {
  const auto is_open = [this](std::uint64_t ticket, TimePoint) { return find(ticket) != nullptr; };
  for (std::uint64_t ticket = 0; deadlines_.take_due(now, is_open, ticket);) {
    const Call& call = *find(ticket);
    const bool lags = call.is_held && parts_.status.leader;
    end(ticket, call.copies > 0 ? errc::timeout : lags ? errc::not_caught_up : reason_of_delay());
  }
  if (read_again_at_ && now >= *read_again_at_) read_again_at_.reset();
  if (paused_until_ && now >= *paused_until_) paused_until_.reset();
  if (unanswered_.empty() || now < unanswered_.front().overdue_at) return;
  parts_.reporter.marks().hit(Mark::commands_forwarded_again);
  silences_ = std::min(silences_ + 1, kPatienceDoublingsMax);
  while (!unanswered_.empty() && now >= unanswered_.front().overdue_at) {
    on_appended(unanswered_.front().number, errc::overloaded, false);
  }
}

std::error_code Submitter::reason_of_delay() const {
  const bool is_founded = parts_.core.configuration().at != LogId{};
  if (!parts_.status.leader || !is_founded || silences_ > 0) return errc::no_leader;
  if (!allows_envelopes(parts_.core.configuration())) return errc::cluster_too_old;
  return last_refusal_ ? last_refusal_ : errc::overloaded;
}

TimePoint Submitter::next_deadline() const {
  return std::min({deadlines_.next(), paused_until_.value_or(kNever), read_again_at_.value_or(kNever),
                   unanswered_.empty() ? kNever : unanswered_.front().overdue_at});
}

void Submitter::end_all(std::error_code harmless) {
  while (!calls_.empty()) end(first_, calls_.front().copies > 0 ? errc::interrupted : harmless);
  start_over();
}

}  // namespace libraft::node
