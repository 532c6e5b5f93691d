// Supervisor: gets a core from the storage, and another one if its data turn out to be damaged, old, or those of a
// second cluster. The transport and the state machine stay the same.
//
//     Idle -> Recovering -> Running -> Retiring -> Recovering ...
//                 '-------> Repairing ----------------^
#pragma once

#include "base/memory/boxed.hpp"
#include "node/driver.hpp"
#include "node/lanes/errands.hpp"
#include "node/life/parts.hpp"
#include "node/recovery/recovery.hpp"
#include "node/recovery/repair_driver.hpp"

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <system_error>
#include <variant>

namespace libraft::node {

class Inbox;

/// Invariant: only the present stage uses the storage, and it does not change while the lanes are drained. Protocol
/// lane only, except where a function says otherwise.
class Supervisor final : private Driver::Host, private Recovery::Listener, private RepairDriver::Host, private Job {
 public:
  /// The life of the node, as far as its cores depend on it.
  struct Owner {
    [[nodiscard]] virtual NodeState state() const = 0;
    /// Returns true if the node has failed, or was asked to stop.
    [[nodiscard]] virtual bool is_ending() const = 0;
    /// The storage is read. Call `begin` unless the node is ending.
    virtual void on_recovered(const std::function<void()>& begin) = 0;
    virtual void on_not_recovered(Failure failure) = 0;
    /// A core or a repair has begun, and the transport runs.
    virtual void on_serving() = 0;
    /// The node has no core, and needs space before it can get one.
    virtual void on_no_space() = 0;
    /// Work has ended, or a deadline has changed.
    virtual void on_settled() = 0;
    virtual void fail(Failure failure) = 0;
    /// shut_down() has ended. This call may destroy the node.
    virtual void on_shut_down() noexcept = 0;

   protected:
    ~Owner() = default;
  };

  /// `budget` is null outside a host.
  Supervisor(NodeParts& parts, Inbox& inbox, NodeCallers& callers, BudgetLink* budget, Owner& owner);

  /// Reads the storage, and formats an empty one.
  void recover();
  /// Returns true while a recovery or the drain before it runs. The owner learns of its end.
  [[nodiscard]] bool is_recovering() const {
    return std::holds_alternative<Recovering>(stage_) || std::holds_alternative<Retiring>(stage_);
  }
  /// Asks these two to end early.
  void cancel_recovery();

  /// Null until the storage is read, and between two cores.
  [[nodiscard]] Driver* driver() const {
    const auto* const running = std::get_if<Running>(&stage_);
    return running != nullptr ? running->driver.get() : nullptr;
  }
  /// Also null if the majority has contradicted this replica.
  [[nodiscard]] Driver* serving_driver() const {
    const auto* const running = std::get_if<Running>(&stage_);
    return running != nullptr && !running->outvoted ? running->driver.get() : nullptr;
  }

  /// Returns false if the message is dropped.
  [[nodiscard]] bool receive(Message&& message);
  void accept_loss();
  void end_quarantine();
  /// Any thread.
  [[nodiscard]] bool is_quarantined() const { return is_quarantined_; }
  void on_permits_changed();
  [[nodiscard]] PermitsHeld permits_held() const;
  void on_time();
  [[nodiscard]] TimePoint next_deadline() const;
  /// See Setup::on_leadership.
  void publish_leadership();

  /// Starts nothing more and sends nothing more. A recovery goes on.
  void close();
  /// Stops the transport, waits for all lanes, and closes the storage. Call it after close(), unless is_recovering().
  void shut_down() { submit(Lane::background); }
  /// Call it after close(). A transport with threads of its own waits for them.
  void stop_transport() noexcept;
  /// See Node::abandon(). Any thread.
  void abandon() noexcept;
  /// Call it when all lanes are idle, on the storage lane or in its place.
  void close_storage() noexcept;

 private:
  /// The failure of a replica that the majority has contradicted. It shows once the storage has recorded it, because
  /// the owner of a failed node may end the process at once.
  struct Outvoted {
    Outvoted(Supervisor& supervisor, Failure cause);
    Failure failure;
    TimePoint deadline;  ///< for the write
    Errands write;
  };

  /// Before the first recovery, or after one that nothing has followed.
  struct Idle {
    std::unique_ptr<Recovery> recovery;
    std::unique_ptr<RepairDriver> repair;  ///< closed
  };
  struct Recovering {
    std::unique_ptr<Recovery> recovery;
    std::unique_ptr<RepairDriver> repair;  ///< the closed one that has led here, and was on the call stack then
  };
  struct Running {
    std::unique_ptr<Driver> driver;
    std::unique_ptr<Outvoted> outvoted;  ///< if set, the driver is closed
  };
  struct Retiring {
    std::unique_ptr<Driver> driver;  ///< closed; its jobs may still run
  };
  struct Repairing {
    std::unique_ptr<Recovery> recovery;  ///< has ended, but may own the Salvage
    std::unique_ptr<RepairDriver> repair;
  };

  /// What the way to the next core must know. It is empty while a core runs.
  struct Restart {
    base::Boxed<HeldState> held;
    std::optional<Failure> damage;  ///< until its repair begins
    std::optional<protocol::Revelation> revelation;
    std::optional<protocol::LogAnnouncer> announcer;  ///< from the finding of damage on
    unsigned repairs_in_a_row = 0;
  };

  // Recovering.
  [[nodiscard]] Recovery::Plan plan_recovery(const RepairDriver* previous);
  void on_recovered(Recovered recovered) override;
  void on_salvaged(Salvage& salvage, const Recovered& recovered) override;
  void on_not_recovered(Failure failure) override;
  void on_space_wait_changed() override;
  void end_recovery();
  [[nodiscard]] bool start_transport();

  // Running.
  void begin_to_run(const Recovered& recovered);
  [[nodiscard]] CoreStart start_of(const Recovered& recovered);
  void report_start(const Driver& begun, const Recovered& recovered, bool is_repaired);
  void on_round() override;
  void on_turn_needed() override;
  void on_settled() override { owner_.on_settled(); }
  void on_driver_failed(Failure failure) override;
  void record_verdict(Failure failure);
  void fail_by_verdict(std::error_code write_error);
  void on_revelation(const protocol::Revelation& revelation) override;
  void on_damage(const Failure& damage);

  // Retiring, and the drain of all lanes.
  void retire(const std::string& why);
  void submit(Lane lane) { parts_.runtime.submit(draining_ = lane, *this); }
  void run() noexcept override;
  void done() noexcept override;
  void on_retired() noexcept;

  // Repairing.
  [[nodiscard]] RepairDriver* repair() const;
  void begin_to_repair(Salvage& salvage, const protocol::Metadata& metadata);
  void on_repair_step() override;
  void on_repaired() override;
  void on_repair_failed(Failure failure) override;
  void announce(protocol::LogAnnouncer announcer);
  void send_announcements();

  NodeParts& parts_;
  Inbox& inbox_;
  NodeCallers& callers_;
  BudgetLink* const budget_;
  Owner& owner_;
  Restart restart_;  // before the stage, which refers to it
  SpaceRetry space_retry_{parts_.options, parts_.reporter};
  std::atomic<bool> is_quarantined_;
  std::variant<Idle, Recovering, Running, Retiring, Repairing> stage_;
  Term leadership_;  // as published
  std::uint64_t cores_ = 0;
  Lane draining_ = Lane::background;
  bool has_transport_ = false;  // Transport::start was called
  std::mutex transport_mutex_;  // abandon() can run beside the background lane
};

}  // namespace libraft::node
