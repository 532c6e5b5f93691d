// OwnSessions: the sessions that one start of a node or a router has in one group (§6.3), and their release.
#pragma once

#include "base/memory/queue.hpp"
#include "node/calls/call.hpp"
#include "protocol/sessions/owner.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace libraft::node {

/// Each command acknowledges the replies that its session has got. A release does that for idle sessions, and ends
/// those of closed clients, many in one entry (decision 62).
class OwnSessions {
 public:
  /// The highest numbers that were given out.
  struct Used {
    std::uint64_t sequence = 0;
    std::uint64_t client = 0;
  };
  /// Smaller replies take about as much memory as their session.
  static constexpr std::size_t kIdleBytesMin = 512;

  /// All numbers continue above `used`.
  OwnSessions(const protocol::Owner& owner, Used used) : owner_(owner), used_(used) {}
  [[nodiscard]] Used used() const;

  // Commands that may run in any order.

  /// Names the command of the call in `slot`, and returns its session. That of a node is the session of its core.
  [[nodiscard]] std::uint32_t name(Call& command, std::uint32_t slot);
  /// Returns the slot of an open command of a node.
  [[nodiscard]] std::optional<std::uint32_t> slot_of(std::uint64_t sequence) const;
  void end(std::uint32_t session, std::uint64_t sequence, std::size_t reply_bytes);

  // Ordered clients.

  /// Returns the number of a new client.
  [[nodiscard]] std::uint64_t open_client() { return ++used_.client; }
  [[nodiscard]] std::string id_of(std::uint64_t number) const { return protocol::id_of({owner_, number}); }
  /// The client has all its results up to `sequence`, of which the replicas still keep `bytes`. Zero closes it.
  void on_idle(std::uint64_t client, std::uint64_t sequence, std::size_t bytes) {
    note({protocol::kOrderedSession, client}, {sequence, bytes});
  }
  void on_busy(std::uint64_t client) { erase_note({protocol::kOrderedSession, client}); }

  // Releases.

  [[nodiscard]] bool has_notes() const { return !notes_.empty(); }
  [[nodiscard]] bool is_worth_entry() const { return closed_ != 0 || bytes_ >= kReleasedBytesMin; }
  [[nodiscard]] bool fills_entry() const { return closed_ >= protocol::Release::kItemsMax; }
  /// Returns a protocol::Release with as many notes as fit.
  [[nodiscard]] Bytes take_release();

 private:
  /// Fewer bytes of replies are not worth an entry. A replica drops them when it needs the room.
  static constexpr std::size_t kReleasedBytesMin = 256u << 10;

  struct Session {
    std::string id;
    std::uint64_t first = 0;                ///< the sequence number of the oldest open command, or of the next one
    base::Queue<std::uint32_t> slots = {};  ///< of the commands from that one on
    std::size_t kept_bytes = 0;             ///< of the replies that no command has acknowledged
  };
  using Key = std::pair<char, std::uint64_t>;
  struct Note {
    std::uint64_t sequence = 0;
    std::size_t bytes = 0;
  };

  void note(Key key, Note idle);
  void erase_note(Key key);

  protocol::Owner owner_;
  Used used_;  // its sequence number precedes those of `sessions_`
  std::vector<Session> sessions_;
  std::uint32_t current_ = 0;
  std::map<Key, Note> notes_;
  std::size_t closed_ = 0;  // among them
  std::size_t bytes_ = 0;
};

}  // namespace libraft::node
