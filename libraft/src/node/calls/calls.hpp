// Calls: the open calls of a node or a router. It names them, orders them, and decides when they repeat and how they
// end. It has no clock, thread or callback.
//
// Its owner only carries calls: a node to the log, and a router to a host.
//
//     add() --> held --> ready --next_ready()--> away --end()--> ended --next_ended()-->
//                ^         ^                      | |
//                |         '------- paused <------' |   fail(), pause()
//                '---------- out_of_order ----------'
//
// Only a call of an ordered client is held. The order is that of ZooKeeper (Hunt et al., USENIX ATC 2010, §2.3, "FIFO
// client order"). It does not depend on the way to the leader, because the SessionTable executes a command only after
// its predecessor (decision 59).
#pragma once

#include "base/deadlines.hpp"
#include "base/memory/queue.hpp"
#include "node/calls/call.hpp"
#include "node/calls/own_sessions.hpp"

#include <libraft/components.hpp>
#include <libraft/export.hpp>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <system_error>
#include <unordered_map>
#include <vector>

namespace libraft::node {

/// A reference to a call stays valid until the next add(), next_ready(), next_due() or next_ended().
///
/// Invariant: a call that has been given a time with set_due() has a timer, no later than its deadline.
class LIBRAFT_EXPORT Calls {
 public:
  /// Of one ordered client. Each replica keeps the replies to the calls in flight.
  static constexpr std::size_t kInFlightMax = 1024;
  static constexpr std::size_t kInFlightBytesMax = 4u << 20;

  struct Setup {
    protocol::Owner owner;
    /// The pause before a repeat doubles between these, so that waiting calls add little to an overload.
    Duration pause_min;
    Duration pause_max;
    Duration since_age_max;                    ///< a session that expires within this time fails a command
    std::size_t ordered_bytes_max = SIZE_MAX;  ///< of the ordered commands in flight for one group
  };
  struct Group {
    GroupId id;
    OwnSessions sessions;
    // The owner keeps these up to date.
    LogIndex since = {};                    ///< a committed index; see SubmitOptions::since
    TimePoint since_at = TimePoint::min();  ///< when it was recent
    NodeId host = {};                       ///< that a router asks first
    bool is_relayed = false;                ///< `host` passes the calls on
    TimePoint answered_at = TimePoint::min();

    std::size_t users = 0;  ///< open calls and clients
    std::size_t ordered_bytes = 0;
    base::Queue<std::uint64_t> turns = {};  ///< the clients that may have a call to send
    bool needs_look = false;                ///< it is in `changed_`
    bool awaits_release = false;            ///< it is in `releases_`
  };
  struct Client;
  enum class State : std::uint8_t { held, ready, away, paused, ended };
  struct Open {
    Call call;
    State state = State::ended;
    std::uint32_t slot = 0;    ///< a small number that no other open call has
    std::uint32_t copies = 0;  ///< attempts that may have an effect; the owner counts them
    std::uint32_t pauses = 0;
    std::optional<std::uint32_t> session;  ///< if OwnSessions has named it
    std::error_code refusal;               ///< why it still waits
    TimePoint begun_at;
    TimePoint deadline;
    TimePoint due_at;
    TimePoint timer_at = kNever;  ///< at or before `due_at`
    Group* group = nullptr;
    Client* client = nullptr;  ///< if an ordered client of this owner makes it
    std::uint64_t number = 0;  ///< among the calls of that client
    std::uint64_t ticket = 0;  ///< see Submissions
  };
  struct Client {
    /// A result waits here for those before it.
    struct Place {
      std::uint32_t slot = 0;
      bool is_query = false;
      std::uint64_t run = 0;  ///< changes between a command and a query
      std::error_code error = {};
      Applied result = {};
    };

    std::uint64_t key = 0;
    Group* group = nullptr;
    base::Queue<Place> places = {};
    std::uint64_t first = 1;               ///< the number of the oldest open call
    std::uint64_t next = 1;                ///< no earlier call is held
    std::uint64_t overtaker = 0;           ///< this call waits until it is the oldest
    std::uint64_t failed_at = UINT64_MAX;  ///< no later call is sent
    std::uint64_t commands = 0;
    std::size_t in_flight_bytes = 0;
    LogIndex seen = {};            ///< by the completed calls
    bool may_be_behind = false;    ///< a command may have run after that
    bool is_rest_refused = false;  ///< a completed command will never run, so no later one can
    bool has_turn = false;         ///< it is in Group::turns
    bool is_closed = false;
    std::uint64_t session = 0;  ///< from the first command on
    std::string id = {};
    std::size_t kept_bytes = 0;  ///< of the replies that no command has acknowledged

    [[nodiscard]] std::uint64_t end() const { return first + places.size(); }
    [[nodiscard]] Place& at(std::uint64_t number) { return places[static_cast<std::size_t>(number - first)]; }
  };
  struct Ended {
    std::uint32_t slot = 0;
    bool ends_client = false;
    std::error_code error;
    Applied result;
  };

  explicit Calls(const Setup& setup) : setup_(setup) {}
  Calls(const Calls&) = delete;
  Calls& operator=(const Calls&) = delete;

  // The callers.

  /// Returns the key of a new ordered client.
  [[nodiscard]] std::uint64_t open_client(GroupId group);
  /// No further call follows. The session is released after the open ones.
  void close_client(std::uint64_t key);
  /// Gives the call its id. `client` is a key, or zero. With a `refusal`, the call ends as soon as its order allows.
  Open& add(Call&& call, TimePoint begun_at, std::uint64_t client = 0, std::error_code refusal = {});
  /// Returns null after the last one. The results of a client come in the order of its calls.
  [[nodiscard]] Ended* next_ended();

  // The way of a call.

  /// Returns a call that the owner must send, or null.
  [[nodiscard]] Open* next_ready(TimePoint now);
  /// Names a command that lacks a name. Returns false if that needs a newer Group::since first.
  [[nodiscard]] bool name(Open& open, TimePoint now);
  [[nodiscard]] bool lacks_name(const Open& open) const;
  /// Has next_due() return the call at that time, or at its deadline.
  void set_due(Open& open, TimePoint time);
  /// Returns a call that has reached its deadline, or one that is away and due, or null.
  [[nodiscard]] Open* next_due(TimePoint now);
  /// Lets the call become ready again later.
  void pause(Open& open, TimePoint now);
  /// An attempt has failed. That ends the call, unless it is one that is repeated after this error.
  void fail(Open& open, std::error_code error, TimePoint now);
  void end(Open& open, std::error_code error, Applied&& result = {});
  void end_late(Open& open) { end(open, open.copies > 0 ? errc::timeout : open.refusal); }
  void end_all(std::error_code error);

  /// Returns null if the call has ended.
  [[nodiscard]] Open* find(std::uint64_t id);
  [[nodiscard]] Open& at(std::size_t slot) { return slots_[slot]; }
  /// Returns the open command with this number in the session of a node, or null.
  [[nodiscard]] Open* find_unnamed(std::uint64_t sequence);
  [[nodiscard]] Group& group_of(GroupId id);
  [[nodiscard]] bool has_group(GroupId id) const { return groups_.contains(id); }
  /// Now and then, forgets the unused groups for which `is_gone` holds.
  void forget_groups(const std::function<bool(const Group&)>& is_gone);

  [[nodiscard]] std::size_t size() const { return size_; }
  /// Returns false if neither next_ready() nor next_ended() would return a call.
  [[nodiscard]] bool has_work() const { return !ready_.empty() || !changed_.empty() || !ended_.empty(); }
  [[nodiscard]] TimePoint next_deadline() const;

 private:
  struct DueRelease {
    TimePoint at;
    Group* group = nullptr;
  };

  [[nodiscard]] Open* in_slot(std::uint64_t id);
  [[nodiscard]] bool is_timer(std::uint64_t id, TimePoint at);
  void make_ready(Open& open);
  void hand_out(Open& open, std::error_code error, Applied&& result);
  void note_change(Group& group);
  void look_at(Group& group, TimePoint now);
  void release(Group& group, TimePoint now);

  // Ordered clients.
  void give_turn(Client& client);
  /// Returns false if the group has no room.
  [[nodiscard]] bool advance(Client& client, TimePoint now);
  void land(Open& open, State state);
  void settle(Open& open, std::error_code error, Applied&& result);
  void deliver(Client& client);
  void read_again(Client& client);
  void on_idle(Client& client);

  const Setup setup_;
  std::vector<Open> slots_;
  std::vector<std::uint32_t> unused_;
  std::size_t size_ = 0;
  std::uint32_t last_serial_ = 0;
  base::Deadlines<std::uint64_t> timers_;
  base::Queue<std::uint64_t> ready_;  // some may have ended
  std::vector<Ended> ended_;
  std::size_t handed_out_ = 0;  // of these

  std::unordered_map<GroupId, Group> groups_;
  Group* last_group_ = nullptr;  // spares most lookups
  std::size_t groups_after_sweep_ = 0;
  OwnSessions::Used used_;  // in the groups that are forgotten
  base::Queue<Group*> changed_;
  base::Queue<DueRelease> releases_;
  std::unordered_map<std::uint64_t, Client> clients_;
  std::uint64_t last_client_ = 0;
};

}  // namespace libraft::node
