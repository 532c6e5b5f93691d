// StatusBoard: lets any thread read the state of a node without waiting for the protocol lane.
#pragma once

#include "node/subsystem.hpp"

#include <libraft/configuration.hpp>
#include <libraft/core.hpp>
#include <libraft/status.hpp>

#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

namespace libraft::protocol {
class RepairPlan;
}

namespace libraft::node {

class Driver;

/// Thread-safe. A round only notes its numbers, usually without allocating memory. The Status is built by the thread
/// that asks for it.
class StatusBoard {
 public:
  /// The part of the status that only changes when the node starts, fails or stops.
  struct Life {
    Identity identity;
    NodeState state = NodeState::created;
    std::optional<Failure> failure;
    OwnVersions versions;
  };

  /// See Setup::on_change.
  explicit StatusBoard(std::function<void()> on_change) : on_change_(std::move(on_change)) {}

  /// `driver` is null until the node has read its storage.
  void note_life(Life life, const Driver* driver, const Metrics& metrics);
  void note_round(const Driver& driver, const Metrics& metrics);
  /// The node has no core. `repair` says why, and `plan` is null until the storage is examined.
  void note_repair(std::string repair, const protocol::RepairPlan* plan, const Metrics& metrics);
  /// The storage names this committed founder. Zero changes nothing.
  void note_founder(Incarnation founder);

  /// The node has no core, and needs space before it can get one.
  void note_space_wait(bool is_waiting);

  /// On the protocol lane.
  void prefetch() const { platform::prefetch_all(round_.followers); }

  [[nodiscard]] Status status() const;
  [[nodiscard]] NodeState state() const;
  [[nodiscard]] Metrics metrics() const;
  [[nodiscard]] std::optional<NodeId> leader() const;
  [[nodiscard]] Incarnation founder() const;
  [[nodiscard]] bool awaits_cluster() const;
  [[nodiscard]] bool lacks_snapshots() const;

 private:
  // Call these with the lock.
  void note(const Driver& driver);
  [[nodiscard]] bool takes_part() const;

  const std::function<void()> on_change_;
  mutable std::mutex mutex_;
  // By mutex_:
  Life life_;
  Metrics metrics_;
  CoreStatus core_;
  ConfigurationAt members_;
  Versions versions_;
  RoundStatus round_;
  std::string repair_;
  bool waits_for_space_ = false;
};

}  // namespace libraft::node
