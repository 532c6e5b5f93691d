#include "storage/shared/group_commit.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <string>
#include <utility>

#include "platform/compiler.hpp"
#include "storage/batch_rules.hpp"

namespace libraft::storage::shared {
namespace {

/// Bounds how long the other groups wait behind the busy ones. Larger turns would save hardly any time.
constexpr std::uint64_t kTurnBytes = 4u << 20;
/// Positions in a segment have 32 bits.
constexpr std::uint64_t kRequestBytesMax = 1u << 30;
/// The padding of the copies must stay far below the garbage at which the cleaner begins.
constexpr std::uint64_t kCopiedPagesMin = 64;
constexpr std::size_t kGroupMemoBytesMax = 16u << 10;

std::uint64_t weight_of(const Request& request) {
  std::uint64_t bytes = kHeaderBytes + request.memo.size();
  for (const Entry& entry : request.batch.entries) bytes += charged_bytes(entry);
  return bytes;
}

/// In a short loop, the processor waits for the memory of many groups at once.
void prefetch_for(const Request& request, const GroupIndex& index) {
  const Group* const group = index.find(request.group);
  if (group == nullptr || request.batch.entries.empty()) return;
  platform::prefetch_whole(*group);
  platform::prefetch(request.batch.entries.front().data.view().data());
  platform::prefetch(group->state.term_runs.data());
  if (!group->extents.empty()) platform::prefetch_whole(group->extents.back());
}

}  // namespace

void GroupCommit::turn(std::vector<Request*>& waiting, std::vector<Request*>& done) noexcept {
  for (const Request* const request : waiting) platform::prefetch_whole(*request);
  const auto work = [&]() -> Expected<> {
    const std::uint64_t bytes = select(waiting, done);
    LIBRAFT_TRY(faults_.of_log());
    return carry_out(done, bytes);
  };
  fail_log_unless(work, done);
}

void GroupCommit::fail(const Failure& failure, const std::vector<Request*>& requests) {
  faults_.fail(failure);
  for (Request* const request : requests) request->result = std::unexpected(failure);
}

/// A request that does not fit stays ahead of all later ones, so large requests take turns, and small ones pass them.
std::uint64_t GroupCommit::select(std::vector<Request*>& waiting, std::vector<Request*>& taken) {
  taken.reserve(waiting.size());  // an exception in the loop would leave a request in both lists
  std::uint64_t bytes = 0;
  std::uint64_t room = kTurnBytes;
  std::size_t left = 0;
  for (Request* const request : waiting) {
    const std::uint64_t weight = weight_of(*request);
    if (weight > room && !taken.empty()) {
      waiting[left++] = request;
      continue;
    }
    if (weight <= kRequestBytesMax) {
      bytes += weight;
      room -= taken.empty() ? std::min(weight, kTurnBytes / 2) : weight;
    }
    taken.push_back(request);
  }
  waiting.resize(left);
  // Only the first request can be so large.
  if (!taken.empty() && weight_of(*taken.front()) > kRequestBytesMax) {
    taken.front()->result = failed(errc::message_too_large, "a write has more than 1 GiB");
  }
  return bytes;
}

/// Returns only errors that are final for the log. The others go to their requests.
Expected<> GroupCommit::carry_out(const std::vector<Request*>& requests, std::uint64_t bytes) {
  needs_superblock_ = wants_superblock_ = false;
  const auto is_tend = [](const Request* request) { return request->kind == Request::Kind::tend; };
  if (std::any_of(requests.begin(), requests.end(), is_tend)) LIBRAFT_TRY(tend());
  for (const Request* const request : requests) prefetch_for(*request, journal_.index());
  draft_.clear();
  // The cleaner must be faster than the groups, or the log would grow without a bound.
  const std::uint64_t copied_bytes = std::clamp(2 * bytes, kCopiedPagesMin * journal_.page_bytes(), 8 * kTurnBytes);
  if (cleaner_.is_due()) cleaner_.add_copies(draft_, copied_bytes);
  for (Request* const request : requests) add(*request);

  const std::uint64_t segment = journal_.index().end().segment;
  auto written = needs_superblock_ ? journal_.reserve_superblock(draft_) : Expected<>{};
  if (written.has_value() && cleaner_.needs_new_segment()) {
    written = journal_.begin_segment(draft_);
  } else if (written.has_value() && !draft_.records().empty()) {
    written = journal_.append(draft_);
  }
  LIBRAFT_TRY(error_of(written) == errc::no_space ? write_what_fits(requests, written) : written);

  wants_superblock_ |=
      journal_.index().end().segment != segment || (journal_.has_unused_segment() && !is_superblock_stuck_);
  if (needs_superblock_ || wants_superblock_) {
    written = journal_.write_superblock(needs_superblock_ ? Purpose::promise : Purpose::upkeep);
    is_superblock_stuck_ = !written.has_value();
    // Once a vote or a truncation is in the log, it is too late for errc::no_space.
    LIBRAFT_TRY(needs_superblock_ ? as_final(written) : unless_full(written));
  }
  cleaner_.ask_for_snapshots();
  return {};
}

/// A large write that finds the disk full must not keep votes and compactions from the space that is reserved.
Expected<> GroupCommit::write_what_fits(const std::vector<Request*>& requests, const Expected<>& no_space) {
  cleaner_.pause();
  draft_.clear();
  needs_superblock_ = false;
  for (Request* const request : requests) {
    const std::size_t records = draft_.records().size();
    const bool needs_superblock = needs_superblock_;
    add(*request);
    if (draft_.records().size() == records) continue;
    if (journal_.fits(draft_.bytes()) && (!needs_superblock_ || journal_.fits_superblock(draft_))) continue;
    draft_.keep_first(records);
    needs_superblock_ = needs_superblock;
    request->result = no_space;
  }
  auto written = draft_.records().empty() ? Expected<>{} : journal_.append(draft_);
  if (error_of(written) != errc::no_space) return written;
  needs_superblock_ = false;
  for (Request* const request : requests) {
    if (request->result.has_value()) request->result = no_space;
  }
  return {};
}

void GroupCommit::add(Request& request) {
  if (!request.result.has_value() || request.kind == Request::Kind::tend) return;
  const Group* const group = journal_.index().find(request.group);
  if (request.kind == Request::Kind::format) {
    if (group != nullptr) request.result = failed(errc::already_formatted, "the log already contains this group");
    if (group == nullptr) draft_.add_state({request.group, journal_.take_generation()}, *request.state);
    has_new_state_ = true;
  } else if (group == nullptr) {
    request.result = failed(errc::not_formatted, "the log does not contain this group");
  } else if (request.kind == Request::Kind::write) {
    add_write(request, *group);
  } else if (request.kind == Request::Kind::rebuild) {
    // Until the state counts, the copies only repeat entries or lie before the start.
    const Owner owner{request.group, group->generation};
    for (const Entry& entry : request.batch.entries) draft_.add_copy(owner, {entry.id, entry.kind, entry.data.view()});
    draft_.add_state(owner, *request.state);
    needs_superblock_ = true;
  } else if (request.kind == Request::Kind::removal) {
    draft_.add_removal({request.group, group->generation});
    wants_superblock_ = true;
  } else if (request.memo.size() > kGroupMemoBytesMax) {
    request.result = failed(errc::invalid_argument, "the node metadata has more than 16 KiB");
  } else {
    GroupState state = group->state;
    state.memo = request.memo;
    if (memo_keeps_suspicion_) state.loss.is_suspected = false;
    draft_.add_state({request.group, group->generation}, state);
    has_new_state_ = true;
  }
}

/// Most writes need no superblock. It is needed where damage could otherwise hide a vote, or the removal of entries
/// from the end of the log.
void GroupCommit::add_write(Request& request, const Group& group) {
  const GroupState& state = group.state;
  const LogIndex last = state.last().index;
  WriteBatch batch = request.batch;
  const std::string_view rule = broken_rule(batch, state.start.index, last, request.covered);
  if (!rule.empty()) {
    request.result = failed(errc::invalid_argument, std::string(rule));
    return;
  }
  if (batch.hard_state == state.hard_state) batch.hard_state.reset();
  if (batch.truncate_from == next(last)) batch.truncate_from.reset();
  if (batch.new_start == state.start) batch.new_start.reset();
  needs_superblock_ |= batch.hard_state.has_value();
  needs_superblock_ |= batch.truncate_from.has_value();
  wants_superblock_ |= batch.new_start && batch.new_start->index > last;
  needs_superblock_ |= changes_voters(batch);
  draft_.add_change({request.group, group.generation}, batch);
}

Expected<> GroupCommit::tend() {
  cleaner_.resume();
  is_superblock_stuck_ = false;
  const Place end = journal_.index().end();
  const bool is_idle = std::exchange(tended_, end) == end;
  wants_superblock_ = (is_idle && journal_.superblock_is_behind()) || journal_.superblock_needs_repair();
  wants_superblock_ |= std::exchange(has_new_state_, false) && journal_.superblock_is_behind();
  LIBRAFT_TRY(journal_.check_files());
  return journal_.prepare_ahead();
}

bool GroupCommit::has_chores() const {
  if (!journal_.is_resumed() || faults_.has_failed()) return false;
  if (cleaner_.needs_new_segment()) return true;
  return journal_.has_unused_segment() ? !is_superblock_stuck_ : cleaner_.is_due();
}

void GroupCommit::settle() noexcept {
  if (!superblock_is_behind()) return;
  fail_log_unless([this] { return unless_full(journal_.write_superblock(Purpose::upkeep)); });
}

}  // namespace libraft::storage::shared
