// OwnSessions: names the sessions that one start of a node or a router has in one group, and releases them.
#pragma once

#include "base/runtime.hpp"
#include "node/client/busy_clients.hpp"
#include "node/request.hpp"
#include "protocol/sessions/owner.hpp"

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

namespace libraft::node {

/// Each command acknowledges the replies that its session has got. This class does that for idle sessions, and ends
/// those of closed clients, many in one entry. Thread-safe. Its requests keep it alive.
class OwnSessions : public std::enable_shared_from_this<OwnSessions> {
 public:
  /// A node, or a group behind a router. A completion may run inside the call. While it drains, it still
  /// takes these requests.
  struct Target {
    const Runtime& clock;
    BusyClients& busy;
    /// The number is protocol::Stamp::window.
    std::function<void(Bytes, SubmitOptions, std::uint32_t, Completion<Applied>)> submit;
    std::function<void(std::string, ReadOptions, Completion<Applied>)> query;
    /// Completes with a recent commit index, for SubmitOptions::since.
    std::function<void(Duration timeout, Completion<Applied>)> read_commit;
    /// Completes after that time, or when the target stops, with any error.
    std::function<void(Duration, Completion<Applied>)> pause;
    /// Submits a protocol::Release.
    std::function<void(Bytes, Completion<Applied>)> release;
  };
  enum class Kind : char { ordered = protocol::kOrderedSession, routed = protocol::kRoutedSession };

  /// Smaller replies take about as much memory as their session.
  static constexpr std::size_t kIdleBytesMin = 512;

  /// No other start has drawn `start`, and this one has given no client of the group a number above `clients`.
  OwnSessions(Target to, std::uint64_t start, NodeId node, bool is_router, std::uint64_t clients = 0)
      : target(std::move(to)), owner_{start, is_router, node}, clients_(clients) {}

  /// Returns the number of a new ordered client, which must be closed in the end.
  [[nodiscard]] std::uint64_t open() { return ++clients_; }
  [[nodiscard]] std::uint64_t last_client() const { return clients_; }
  [[nodiscard]] std::string id_of(std::uint64_t number) const { return protocol::id_of({owner_, number}); }
  /// The ordered client has no open calls, and will make none.
  void close(std::uint64_t number) { note({Kind::ordered, number}, {}); }

  /// The session has all its results up to `sequence`, of which the replicas still keep `bytes`.
  void on_idle(Kind kind, std::uint64_t number, std::uint64_t sequence, std::size_t bytes) {
    note({kind, number}, {sequence, bytes});
  }
  /// It has sent another command since.
  void on_busy(Kind kind, std::uint64_t number);

  const Target target;

 private:
  using Key = std::pair<Kind, std::uint64_t>;
  using Lock = std::unique_lock<std::mutex>;
  struct Note {
    std::uint64_t sequence = 0;  ///< zero for a closed client
    std::size_t bytes = 0;
    unsigned failures = 0;
  };
  using Notes = std::map<Key, Note>;

  void note(Key key, Note note);
  void erase(Notes::iterator note);
  [[nodiscard]] bool is_worth_entry() const;
  // These two unlock.
  void pause(Lock& lock);
  void send(Lock& lock);
  void on_paused();
  void on_failed(const Notes& sent, std::error_code error);

  const protocol::Owner owner_;
  std::atomic<std::uint64_t> clients_;

  std::mutex mutex_;
  // By mutex_:
  Notes notes_;
  std::size_t closed_ = 0;  // among them
  std::size_t bytes_ = 0;
  bool is_pausing_ = false;
};

}  // namespace libraft::node
