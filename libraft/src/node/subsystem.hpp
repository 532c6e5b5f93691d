// Subsystem: the one shape of the parts that carry out what the protocol decides.
#pragma once

#include "node/budget/shared_budget.hpp"
#include "node/event_sink.hpp"
#include "node/inspection.hpp"
#include "node/lanes/storage_lane.hpp"
#include "node/own_versions.hpp"
#include "node/reporter.hpp"
#include "node/sender.hpp"
#include "node/setup.hpp"
#include "node/state/session_machine.hpp"
#include "protocol/protocol.hpp"

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace libraft::node {

class NodeCallers;

/// What a node gives each of its drivers.
struct Environment {
  const base::NodeSettings& options;  ///< within the limits of the transport
  const Setup& setup;
  Storage& storage;
  Transport& transport;
  SessionMachine& machine;
  Runtime& runtime;
  Reporter& reporter;
  NodeCallers& callers;
  OwnVersions versions = {};
  StorageLane* lane = nullptr;   ///< `runtime`, if writes may end without a thread that waits
  BudgetLink* budget = nullptr;  ///< null outside a host

  // The state at the start.
  LogId applied = {};                                ///< the last entry that the state machine holds
  std::uint64_t origin = 0;                          ///< see Protocol::Setup
  std::optional<std::uint64_t> free_bytes = {};      ///< of the storage
  bool is_state_stored = false;                      ///< see Recovered
  std::optional<std::uint64_t> verified_plain = {};  ///< see Recovered; only after a lazy start

  const std::atomic<bool>* is_quarantined = nullptr;  ///< see Provenance
  core::Tombstone tombstone = {};                     ///< that of Provenance, within the history of this core
  std::optional<protocol::SessionName> name = {};     ///< of the session of this core; `origin` is then its origin
  std::size_t first_voters = 0;                       ///< see protocol::Surroundings

  /// Returns true for a group that follows the map of its hosts, but not for the placement group itself.
  [[nodiscard]] bool is_placed_group() const { return reporter.is_placed() && options.group != GroupId{}; }

  [[nodiscard]] protocol::Clocks read_clocks() const {
    return {runtime.wall_time(), runtime.boot_time(), machine.time()};
  }
};

/// All that a subsystem may use.
struct Services : Environment {
  const protocol::Protocol& protocol;
  const Core& core;
  const CoreStatus& status;  ///< after the last step
  Sender& sender;
  EventSink& events;
};

/// An event that the core has handled. A subsystem may take the effects that are meant for it.
struct Step {
  const Event& event;
  Effects& effects;
  const CoreStatus& before;
  TimePoint now;
  std::unique_ptr<SnapshotWriter> to_publish = {};  ///< the snapshot that `effects.persist` names
};

/// The part of Status that can change in each round, besides CoreStatus.
struct RoundStatus {
  std::uint64_t revision = 0;  ///< see Protocol::revision(); zero has everything read again
  std::uint64_t progress_revision = 0;
  std::vector<PeerProgress> followers;
  std::vector<Peer> moved;
  std::string address_mismatch;
  std::vector<NodeId> silent;
  std::vector<NodeId> awaited_voters;
  std::vector<NodeId> missing_first_voters;
  std::vector<Divergence> divergences;
  std::string founding_risk;
  std::optional<NodeId> stranger;
  std::map<NodeId, Failure> link_errors;
  std::chrono::seconds clock_error = {};
  std::vector<OptionDifference> option_differences;
  bool is_quiescent = false;
  bool lacks_snapshots = false;  ///< see Node::probe_snapshots()
  Impairment impairment = Impairment::none;
  std::optional<DiskSpace> space;
  std::optional<std::chrono::system_clock::time_point> certificate_expiry;
};

/// A subsystem derives from this class, is constructed from `const Services&`, and hides the functions that it needs.
/// It knows no other subsystem. Protocol lane only, except release().
class Subsystem {
 public:
  explicit Subsystem(const Services& services) : node_(services) {}
  Subsystem(const Subsystem&) = delete;
  Subsystem& operator=(const Subsystem&) = delete;

  /// All subsystems exist now.
  void begin() {}
  void on_step(Step&) {}
  void on_action(protocol::Action&) {}
  void on_notice(Notice&) {}
  void on_time(TimePoint) {}
  /// The messages of the round have left. Its status is not published yet.
  void flush() {}
  /// The status of the round is published.
  void end_round() {}

  [[nodiscard]] TimePoint next_deadline() const { return kNever; }
  /// Returns true if the node may become quiescent.
  [[nodiscard]] bool is_idle() const { return true; }
  // Each of these fills in the fields that the subsystem knows.
  void describe(RoundStatus&) const {}
  void measure(Activity&) const {}
  void inspect(Gauges&) const {}
  void count_permits(PermitsHeld&) const {}

  /// Starts nothing more. Jobs that run on lanes end without an input.
  void close() {}
  /// Releases everything that belongs to the storage. Call it on the storage lane, after close(), when all lanes are
  /// idle.
  void release() noexcept {}

 protected:
  ~Subsystem() = default;

  const Services& node_;
};

/// Holds one subsystem of each type, and visits them in this order.
template <class... Kinds>
class Subsystems : private Kinds... {
 public:
  explicit Subsystems(const Services& services) : Kinds(services)... {}

  template <class Visit>
  void each(const Visit& visit) {
    (visit(get<Kinds>()), ...);
  }
  template <class Visit>
  void each(const Visit& visit) const {
    (visit(get<Kinds>()), ...);
  }
  template <class Kind>
  [[nodiscard]] Kind& get() {
    return *this;
  }
  template <class Kind>
  [[nodiscard]] const Kind& get() const {
    return *this;
  }
};

}  // namespace libraft::node
