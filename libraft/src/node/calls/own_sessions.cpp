#include "node/calls/own_sessions.hpp"

#include "base/to_size.hpp"

#include <algorithm>

namespace libraft::node {
namespace {

/// A replica keeps this many gaps in the sequence numbers of a session. The commands of a router take many ways, so its
/// session takes no further one while its oldest open one is that far behind.
constexpr std::size_t kRoutedSpanMax = 64;
/// In place of the slot of a command that has ended.
constexpr std::uint32_t kNoSlot = UINT32_MAX;

}  // namespace

OwnSessions::Used OwnSessions::used() const {
  Used all = used_;
  for (const Session& each : sessions_) all.sequence = std::max(all.sequence, each.first + each.slots.size() - 1);
  return all;
}

std::uint32_t OwnSessions::name(Call& command, std::uint32_t slot) {
  const auto count = static_cast<std::uint32_t>(sessions_.size());
  const auto is_full = [this] { return owner_.is_router && sessions_[current_].slots.size() >= kRoutedSpanMax; };
  for (std::uint32_t tried = 0; tried < count && is_full(); ++tried) current_ = (current_ + 1) % count;
  if (count == 0 || is_full()) {
    sessions_.push_back({id_of(count), used_.sequence + 1});
    current_ = count;
  }
  Session& session = sessions_[current_];
  command.sequence = session.first + session.slots.size();
  session.slots.push_back(slot);
  command.window = static_cast<std::uint32_t>(session.slots.size());
  if (!owner_.is_router) return current_;
  command.kind = Call::Kind::routed;
  command.client = session.id;
  if (std::exchange(session.kept_bytes, 0) >= kIdleBytesMin) erase_note({protocol::kRoutedSession, current_});
  return current_;
}

std::optional<std::uint32_t> OwnSessions::slot_of(std::uint64_t sequence) const {
  if (sessions_.empty()) return std::nullopt;
  const Session& session = sessions_.front();
  if (sequence - session.first >= session.slots.size()) return std::nullopt;
  const std::uint32_t slot = session.slots[base::to_size(sequence - session.first)];
  return slot == kNoSlot ? std::nullopt : std::optional(slot);
}

void OwnSessions::end(std::uint32_t session, std::uint64_t sequence, std::size_t reply_bytes) {
  Session& own = sessions_[session];
  own.slots[base::to_size(sequence - own.first)] = kNoSlot;
  for (; !own.slots.empty() && own.slots.front() == kNoSlot; ++own.first) own.slots.pop_front();
  if (!owner_.is_router) return;
  own.kept_bytes += reply_bytes;
  if (own.slots.empty() && own.kept_bytes >= kIdleBytesMin)
    note({protocol::kRoutedSession, session}, {own.first - 1, own.kept_bytes});
}

void OwnSessions::note(Key key, Note idle) {
  erase_note(key);
  notes_.emplace(key, idle);
  closed_ += idle.sequence == 0 ? 1u : 0u;
  bytes_ += idle.bytes;
}

void OwnSessions::erase_note(Key key) {
  const auto known = notes_.find(key);
  if (known == notes_.end()) return;
  closed_ -= known->second.sequence == 0 ? 1u : 0u;
  bytes_ -= known->second.bytes;
  notes_.erase(known);
}

Bytes OwnSessions::take_release() {
  protocol::Release release{owner_, {}};
  while (!notes_.empty() && release.items.size() < protocol::Release::kItemsMax) {
    const auto [key, idle] = *notes_.begin();
    release.items.push_back({key.first, key.second, idle.sequence});
    erase_note(key);
  }
  return protocol::bytes_of(release);
}

}  // namespace libraft::node
