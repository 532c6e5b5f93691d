#include "transport/tcp/shared/outlet.hpp"

#include <utility>

namespace libraft::transport {

bool Outlet::send(GroupId group, std::span<const Bytes> frame) {
  if (!queue_.empty() || !notices_.empty() || !has_room()) return queue_.push(group, frame);
  stage(frame);
  return true;
}

bool Outlet::send(GroupId group, std::string_view frame) {
  if (!queue_.empty() || !notices_.empty() || !has_room()) {
    const Bytes copy(frame);
    return queue_.push(group, {&copy, 1});
  }
  staged_ += frame;
  return true;
}

void Outlet::notify(const Notice& notice) {
  constexpr std::size_t kNoticeBytesMax = 11;
  if (notices_.size() + kNoticeBytesMax > kNoticesBytesMax) has_lost_notices_ = true;
  if (!has_lost_notices_) write_notice(notice, notices_);
}

void Outlet::feed() {
  if (!notices_.empty() && has_room()) {
    const Bytes frame = frame_of_notices(std::exchange(notices_, {}));
    stage({&frame, 1});
  }
  std::vector<GroupId> relieved;
  while (!queue_.empty() && has_room()) stage(queue_.pop(relieved));
  hand_over_staged();
  report_writable(relieved);
}

void Outlet::clear() {
  std::vector<GroupId> relieved;
  queue_.clear(relieved);
  report_writable(relieved);
}

bool Outlet::has_room() const {
  constexpr std::size_t kWriteBytes = 256u << 10;  // as much as the peer reads at a time
  return connection_.is_open() && connection_.queued_bytes() + staged_.size() < kWriteBytes;
}

void Outlet::stage(std::span<const Bytes> frame) {
  constexpr std::size_t kJoinedBytesMax = 8u << 10;  // so that the 64 pieces of one write can have 256 KiB
  for (const Bytes& piece : frame) {
    if (piece.size() <= kJoinedBytesMax) {
      staged_ += piece.view();
    } else {
      hand_over_staged();
      hand_over(piece);
    }
  }
}

void Outlet::hand_over_staged() {
  if (staged_.empty()) return;
  const std::size_t size = staged_.size();
  hand_over(Bytes(std::exchange(staged_, {})));
  staged_.reserve(size + size / 4);  // the next write is probably similar
}

void Outlet::hand_over(const Bytes& piece) {
  // The connections of a shared endpoint have no limit of their own, so they refuse nothing.
  static_cast<void>(connection_.send({&piece, 1}));
}

void Outlet::report_writable(const std::vector<GroupId>& relieved) {
  for (const GroupId id : relieved) {
    if (const GroupTable::Group* group = groups_.find(id)) group->gate->report(connection_.peer(), PeerEvent::writable);
  }
}

}  // namespace libraft::transport
