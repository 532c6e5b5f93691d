// Clients: each client sends one operation at a time to the node that it takes for the leader. It follows the hints of
// the nodes, stops waiting after a while, and sometimes repeats a command that was not acknowledged. With submit(), it
// writes on any node, and also repeats requests that have succeeded.
//
// A ServiceClient of the user gets one result for each request, and each of its commands is executed at most once. So
// such a client repeats only named requests of submit(), which it also does to settle an unknown outcome.
#pragma once

#include "run/cluster.hpp"
#include "run/workloads/session_misuse.hpp"
#include "simulation/watcher.hpp"

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <system_error>
#include <vector>

namespace libraft::testkit {

class Clients : private Part {
 public:
  Clients(Cluster& cluster, std::vector<Watcher*> watchers);

  void begin();
  /// Starts no more operations. Those in flight complete.
  void stop() { is_stopped_ = true; }
  /// Draws an operation of an ordered client, which needs Service::command. Send it, and call on_answer().
  [[nodiscard]] Operation add_ordered(NodeId at, Random& random);
  /// Returns a number for Service::command that no operation has.
  [[nodiscard]] std::uint64_t take_number() { return ++operations_; }
  /// Handles the result of an operation.
  void on_answer(std::uint64_t operation, std::error_code error, Applied applied);
  /// Ends the operations at a crashed node with an unknown outcome.
  void on_crash(NodeId node);
  /// Clients that do not know the leader choose one of these nodes.
  void prefer(std::vector<NodeId> nodes) {
    preferred_ = std::move(nodes);
    must_progress_ = true;
  }

  [[nodiscard]] std::uint64_t completed() const { return completed_; }
  /// Returns whether every client completed an operation since forget_progress().
  [[nodiscard]] bool have_all_progressed() const;
  /// Progress then also needs an acknowledged write, because reads may work without one.
  void forget_progress();
  /// Requests that a running node has not completed, including those whose client stopped waiting.
  [[nodiscard]] std::size_t requests_open() const { return requests_.size(); }
  /// The time when the oldest open request at `nodes` began. kNever: there is none.
  [[nodiscard]] TimePoint oldest_at(const std::set<NodeId>& nodes) const;
  /// Describes the oldest open request.
  [[nodiscard]] std::string oldest_request() const;

 private:
  struct Client {
    std::uint64_t id = 0;
    Random random;
    NodeId target;
    std::optional<std::uint64_t> waits_for;  // an operation
    std::optional<Bytes> again;              // a write that was not acknowledged, to be repeated
    TimePoint due;                           // regular time of the next operation
    TimePoint not_before;                    // earliest time of the next operation after an error
    bool has_progressed = false;
    std::optional<Operation> to_repeat = {};  // the last request of its session
    std::uint64_t generation = 0;             // counts its sessions
    std::uint64_t sequence = 0;
    std::unique_ptr<ServiceClient> own = {};  // null: the functions of the Service draw its requests
    std::error_code unsettled = {};           // the unknown outcome of to_repeat, which `own` has not heard yet
    int repeats = 0;                          // of the unsettled request
  };
  /// A request that its node has not completed.
  struct Request {
    std::size_t client = 0;
    Operation operation;
    TimePoint begun;
  };

  void next(std::size_t client);
  void invoke(std::size_t client);
  [[nodiscard]] Operation draw(Client& client);
  /// Lets a write use submit(), if the settings and the state of the cluster allow it.
  void draw_submission(Client& client, Operation& operation);
  void send(const Operation& operation);
  void give_up(std::size_t client, std::uint64_t operation);
  /// Passes the outcome to the ServiceClient, unless a repeat may still settle it.
  void tell(std::size_t client, const Operation& operation, const Outcome& outcome);
  /// Schedules the client's next operation.
  void go_on(std::size_t client, const Operation& operation, std::error_code error);
  void follow_hint(Client& client, std::error_code error);
  [[nodiscard]] NodeId anybody(Random& random) const { return preferred_[random.below(preferred_.size())]; }

  const ClientSettings& load_ = settings_.clients;
  SessionMisuse misuse_{cluster_};
  const std::vector<Watcher*> watchers_;
  std::vector<Client> clients_;
  std::map<std::uint64_t, Request> requests_;  // by operation
  std::vector<NodeId> preferred_;
  bool is_stopped_ = false;
  bool must_progress_ = false;
  LogIndex acknowledged_;                      // the highest index of any result
  std::optional<std::uint64_t> writes_after_;  // all operations are writes until one after this one is acknowledged
  std::uint64_t operations_ = 0;
  std::uint64_t completed_ = 0;
};

}  // namespace libraft::testkit
