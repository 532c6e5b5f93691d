#include "transport/tcp/shared/fair_queue.hpp"

#include <algorithm>
#include <utility>

namespace libraft::transport {

bool FairQueue::push(GroupId group, std::span<const Bytes> frame) {
  constexpr std::size_t kOverheadBytes = 192;  // the allocations of a frame, which outweigh a heartbeat
  std::size_t bytes = kOverheadBytes;
  for (const Bytes& piece : frame) bytes += piece.size();
  // A refused group gets a turn even without frames, in which it learns that it may try again.
  if (!backlogs_.contains(group)) turns_.push_back(group);
  Backlog& backlog = backlogs_[group];
  if (!has_room(backlog, bytes)) {
    backlog.was_refused = true;
    return false;
  }
  backlog.frames.push_back({{frame.begin(), frame.end()}, bytes});
  backlog.bytes += bytes;
  bytes_ += bytes;
  return true;
}

bool FairQueue::has_room(const Backlog& backlog, std::size_t bytes) const {
  const std::size_t little_bytes = std::min<std::size_t>(64u << 10, bytes_max_ / 64);
  if (backlog.bytes + bytes <= little_bytes) return bytes_ + bytes <= bytes_max_;
  const std::size_t common_bytes = bytes_max_ - bytes_max_ / 4;
  // A share may be smaller than one large frame.
  if (backlog.frames.empty()) return bytes_ <= common_bytes;
  return bytes_ + backlog.bytes + bytes <= common_bytes;
}

std::vector<Bytes> FairQueue::pop(std::vector<GroupId>& relieved) {
  std::vector<Bytes> pieces;
  while (pieces.empty() && !turns_.empty()) {
    const GroupId group = turns_.front();
    Backlog& backlog = backlogs_[group];
    if (!backlog.frames.empty()) {
      Frame& next = backlog.frames.front();
      if (next.bytes > backlog.credit_bytes) {
        backlog.credit_bytes += kTurnBytes;
        turns_.push_back(group);
        turns_.pop_front();
        continue;
      }
      backlog.credit_bytes -= next.bytes;
      backlog.bytes -= next.bytes;
      bytes_ -= next.bytes;
      pieces = std::move(next.pieces);
      backlog.frames.pop_front();
    }
    if (!backlog.frames.empty()) continue;
    if (backlog.was_refused) relieved.push_back(group);
    backlogs_.erase(group);
    turns_.pop_front();
  }
  return pieces;
}

void FairQueue::clear(std::vector<GroupId>& relieved) {
  for (const GroupId group : turns_) {
    if (backlogs_[group].was_refused) relieved.push_back(group);
  }
  backlogs_.clear();
  turns_.clear();
  bytes_ = 0;
}

}  // namespace libraft::transport
