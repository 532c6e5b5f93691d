#include "node/client/own_sessions.hpp"

#include "node/client/repeats.hpp"

#include <chrono>

namespace libraft::node {
namespace {

/// Many clients share an entry, and a session that is idle for a shorter time needs none.
constexpr Duration kGathering = std::chrono::milliseconds(100);
/// Fewer bytes of replies are not worth an entry. A replica drops them when it needs the room.
constexpr std::size_t kReleasedBytesMin = 256u << 10;
/// After that, the next start releases the session, or it expires.
constexpr unsigned kFailuresMax = 6;

}  // namespace

void OwnSessions::note(Key key, Note note) {
  Lock lock(mutex_);
  if (const auto known = notes_.find(key); known != notes_.end()) erase(known);
  notes_.emplace(key, note);
  closed_ += note.sequence == 0 ? 1u : 0u;
  bytes_ += note.bytes;
  if (closed_ >= protocol::Release::kItemsMax && note.failures == 0) return send(lock);
  if (is_worth_entry()) pause(lock);
}

void OwnSessions::on_busy(Kind kind, std::uint64_t number) {
  const Lock lock(mutex_);
  if (const auto known = notes_.find({kind, number}); known != notes_.end()) erase(known);
}

void OwnSessions::erase(Notes::iterator note) {
  closed_ -= note->second.sequence == 0 ? 1u : 0u;
  bytes_ -= note->second.bytes;
  notes_.erase(note);
}

bool OwnSessions::is_worth_entry() const {
  return closed_ != 0 || bytes_ >= kReleasedBytesMin;
}

void OwnSessions::pause(Lock& lock) {
  if (std::exchange(is_pausing_, true)) return;
  lock.unlock();
  target.pause(kGathering, detail::make_completion<std::error_code, Applied>(
                               [self = shared_from_this()](std::error_code, const Applied&) { self->on_paused(); }));
}

void OwnSessions::on_paused() {
  Lock lock(mutex_);
  is_pausing_ = false;
  if (is_worth_entry()) send(lock);
}

void OwnSessions::send(Lock& lock) {
  Notes all = std::exchange(notes_, {});
  closed_ = bytes_ = 0;
  lock.unlock();
  while (!all.empty()) {
    protocol::Release release{owner_, {}};
    Notes sent;
    while (!all.empty() && sent.size() < protocol::Release::kItemsMax) {
      const auto& [key, note] = *sent.insert(all.extract(all.begin())).position;
      release.items.push_back({static_cast<char>(key.first), key.second, note.sequence});
    }
    auto done = [self = shared_from_this(), sent = std::move(sent)](std::error_code error, const Applied&) {
      if (error) self->on_failed(sent, error);
    };
    target.release(protocol::bytes_of(release), detail::make_completion<std::error_code, Applied>(std::move(done)));
  }
}

void OwnSessions::on_failed(const Notes& sent, std::error_code error) {
  if (!is_transient(error) && error != condition::outcome_unknown) return;
  for (const auto& [key, each] : sent) {
    if (each.sequence == 0 && each.failures < kFailuresMax) note(key, {0, 0, each.failures + 1});
  }
}

}  // namespace libraft::node
