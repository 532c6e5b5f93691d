// Node: a Raft node without threads and without Asio. The Runtime brings both, and the simulator brings its own.
//
// Calls come from any thread. They pass through the inbox to the protocol lane, where everything else happens.
//
//     created -> starting -> running -> stopping -> stopped
//                   |           |           ^
//                   +--> failed <-----+     |      a node can fail at any time; then only stop() helps
//                           +---------------+
#pragma once

#include "node/driver.hpp"
#include "node/inbox.hpp"
#include "node/inspection.hpp"
#include "node/recovery.hpp"
#include "node/reporter.hpp"
#include "node/request.hpp"
#include "node/status_board.hpp"
#include "node/version_watch.hpp"

#include <libraft/components.hpp>
#include <libraft/core.hpp>
#include <libraft/export.hpp>
#include <libraft/options.hpp>
#include <libraft/runtime.hpp>
#include <libraft/status.hpp>
#include <libraft/types.hpp>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

namespace libraft::node {

/// Random numbers that the caller draws, so that the node itself is deterministic.
struct Randomness {
  std::uint64_t seed = 0;   ///< for the timeouts of the core
  Incarnation incarnation;  ///< used if the storage is empty and gets formatted
};

// Exported for the testkit, which runs nodes in virtual time.
class LIBRAFT_EXPORT Node final : public Driver::Host, public Recovery::Listener {
 public:
  /// `options` are valid, and `runtime` outlives the node.
  Node(NodeOptions options, Components components, Runtime& runtime, Randomness randomness);
  /// The node must never have been started, or be stopped.
  ~Node();
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  // Any thread. Each completion runs exactly once, on the protocol lane, never inside the call.

  /// Recovers from the storage (and formats an empty one), then takes part in the cluster. After an error the node is
  /// in state `failed`.
  void start(Completion<> done);
  /// Refuses new requests, hands leadership over, lets requests in flight complete, and stops the transport, the lanes
  /// and the storage. Always succeeds, also after a failure and when repeated.
  void stop(StopOptions options, Completion<> done);

  void propose(Bytes command, ProposeOptions options, Completion<Applied> done);
  void read_index(ReadOptions options, Completion<LogIndex> done);
  void query(std::string request, ReadOptions options, Completion<Applied> done);
  void wait_applied(LogIndex index, Duration timeout, Completion<LogIndex> done);
  void wait_leader(Duration timeout, Completion<NodeId> done);
  /// Completes when another node is known to lead.
  void transfer_leadership(std::optional<NodeId> target, Duration timeout, Completion<> done);
  /// Completes when the cluster has the members of `goal`.
  void change_membership(Membership goal, ChangeOptions options, Completion<> done);
  /// Completes when the newest snapshot is durable and covers everything that is applied now.
  void snapshot(Duration timeout, Completion<LogId> done);

  [[nodiscard]] Status status() const;
  [[nodiscard]] Metrics metrics() const;
  [[nodiscard]] std::optional<NodeId> leader() const;

  // For the testkit: on the protocol lane, or while nothing runs.

  /// Call it before start(). `listener` outlives the node.
  void listen(CoreListener& listener) { core_listener_ = &listener; }
  /// Call it before start(). The node then announces nothing and refuses newer data, as release 0.1.0 does.
  void act_as_first_release() { versions_ = {}; }
  /// Null until the storage is read.
  [[nodiscard]] const Core* core() const { return driver_ ? &driver_->core() : nullptr; }
  [[nodiscard]] Gauges gauges() const;
  /// The options, reduced to the limits of the transport.
  [[nodiscard]] const NodeOptions& options() const { return options_; }

 private:
  enum class Stopping { no, handing_over, draining, closing, closed };

  /// A Job that calls a member function.
  template <void (Node::*kFunction)() noexcept>
  struct MemberJob final : Job {
    explicit MemberJob(Node& object) : node(object) {}
    void run() noexcept override { (node.*kFunction)(); }
    Node& node;
  };

  /// Passes through all lanes, stops the transport on the first one, and closes the storage on the last one. Then no
  /// job of the node is left on any lane.
  class CloseJob final : public Job {
   public:
    explicit CloseJob(Node& node) : node_(node) {}
    void start() { node_.runtime_.submit(lane_, *this); }
    void run() noexcept override;
    void done() noexcept override;

   private:
    Node& node_;
    Lane lane_ = Lane::background;
  };

  // node.cpp: the way from the inbox to the driver.
  void on_inbox() noexcept;
  void on_timer() noexcept;
  void take_inbox() noexcept;
  void take_deliveries();
  void take_requests();
  void take(Message message);
  void take(const PeerNotice& notice);
  void take(IncomingRequest&& incoming);
  [[nodiscard]] bool is_for_this_node(const Routing& route) const;
  [[nodiscard]] std::error_code refusal() const;
  void on_round() override { board_.note_round(*driver_, reporter_.metrics()); }
  void on_turn_needed() override { inbox_.wake(); }
  void on_settled() override;
  void arm();
  void publish_life();

  // lifecycle.cpp: starting, failing and stopping.
  void enter(NodeState state);
  void start(StartRequest request);
  void on_recovered(Recovered recovered) override;
  void on_not_recovered(Failure failure) override;
  void begin_to_run(const Recovered& recovered);
  void on_driver_failed(Failure failure) override;
  void fail(Failure failure);
  void stop(StopRequest request);
  void begin_to_stop();
  void advance_stop();
  void close();
  void on_closed() noexcept;

  NodeOptions options_;
  Components components_;
  Runtime& runtime_;
  const Randomness randomness_;
  Identity identity_;
  OwnVersions versions_;
  Reporter reporter_;
  CoreListener* core_listener_ = nullptr;
  StatusBoard board_;

  NodeState state_ = NodeState::created;
  std::optional<Failure> failure_;
  std::unique_ptr<Recovery> recovery_;
  std::unique_ptr<Driver> driver_;
  Completion<> started_;

  Stopping stopping_ = Stopping::no;
  StopOptions stop_options_;
  bool is_handing_over_ = false;
  TimePoint stop_deadline_ = kNever;  // of the current phase of stop()
  std::vector<Completion<>> stopped_;
  CloseJob close_job_{*this};

  MemberJob<&Node::on_inbox> inbox_job_{*this};
  MemberJob<&Node::on_timer> timer_job_{*this};
  TimePoint armed_ = kNever;
  Inbox inbox_;
  std::vector<Delivery> deliveries_;
  std::vector<IncomingRequest> requests_;
  Fill deliveries_taken_;  // by the last drain
  Fill requests_taken_;    // likewise
};

}  // namespace libraft::node
