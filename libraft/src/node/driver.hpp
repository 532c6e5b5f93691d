// Driver: gives events to the core and carries out its effects, round by round.
//
//     events --> Core --> Effects --> LogWriter      writes the log               --> events
//                                 |-> StorageReader  reads old entries, chunks    --> events
//                                 |-> Sender         sends messages
//                                 |-> Applier        runs the state machine       --> events
//                                 |-> Snapshots      saves and receives snapshots --> events
//                                 '-> Requests       answers the node's users     --> events
//
// Beside the core, the Submitter, the Joiner, the Handshake, the Supplier and the Comparer exchange notes with the
// peers, and the Upkeep cares for the storage. The HealthWatch tells the core whether the lanes and the volume work.
#pragma once

#include "node/address_book.hpp"
#include "node/address_poll.hpp"
#include "node/address_trial.hpp"
#include "node/apply/applier.hpp"
#include "node/client/pending_requests.hpp"
#include "node/client/requests.hpp"
#include "node/client/submitter.hpp"
#include "node/comparer.hpp"
#include "node/core_clock.hpp"
#include "node/election_turn.hpp"
#include "node/event_sink.hpp"
#include "node/health/health_watch.hpp"
#include "node/health/peer_watch.hpp"
#include "node/health/round_trips.hpp"
#include "node/health/upkeep.hpp"
#include "node/health/version_watch.hpp"
#include "node/inspection.hpp"
#include "node/joiner.hpp"
#include "node/log/log_writer.hpp"
#include "node/log/storage_reader.hpp"
#include "node/preference.hpp"
#include "node/reporter.hpp"
#include "node/request.hpp"
#include "node/sender.hpp"
#include "node/sleep.hpp"
#include "node/snapshot/captures.hpp"
#include "node/snapshot/snapshots.hpp"
#include "node/snapshot/supplier.hpp"
#include "node/snapshot/transfer_turns.hpp"
#include "node/state/saved_state.hpp"
#include "protocol/handshake.hpp"
#include "protocol/recovery/repair_source.hpp"

#include <libraft/core.hpp>
#include <libraft/options.hpp>

#include <chrono>
#include <cstddef>
#include <list>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

namespace libraft::node {

/// Protocol lane only.
///
/// A round takes all events, one step of the core after the other, then sends messages and answers requests.
/// Invariants: rounds never nest; `status_` is the core's status after the last step; the effects of a step are handed
/// to the parts before the next step.
class Driver final : private EventSink {
 public:
  struct Host {
    /// The core or one of the parts failed. The driver is closed.
    virtual void on_driver_failed(Failure failure) = 0;
    /// A peer has shown that this core must not go on. The driver is closed.
    virtual void on_revelation(const protocol::Revelation& revelation) = 0;
    /// The core made its steps. Requests are not answered yet.
    virtual void on_round() = 0;
    /// Requests wait for end_round(). Take what is in the inbox by then.
    virtual void on_turn_needed() = 0;
    /// All rounds are finished, or a deadline changed.
    virtual void on_settled() = 0;

   protected:
    ~Host() = default;
  };
  struct Parts {
    Storage& storage;
    Transport& transport;
    SessionMachine& machine;
    Runtime& runtime;
    Reporter& reporter;
    Host& host;
    CoreListener* core_listener = nullptr;
    OwnVersions versions = {};
    std::optional<std::uint64_t> free_bytes = {};  ///< of the storage, at the start
    std::uint64_t origin = 0;                      ///< see Submitter
    StorageLane* lane = nullptr;                   ///< `runtime`, if writes may end without a thread that waits
    bool is_state_stored = false;                  ///< see Recovered
    BudgetLink* budget = nullptr;                  ///< null outside a host
  };

  /// `options` respect the limits of the transport. `applied` is the last entry that the state machine holds.
  Driver(const NodeOptions& options, const Parts& parts, const CoreStart& start, LogId applied,
         protocol::Metadata metadata = {});

  /// Lets the scrub verify what the start has skipped, and keeps Metadata::plain_snapshot for the next start.
  void on_lazy_start(const SessionMachine& machine, std::uint64_t verified_plain) {
    lazy_machine_ = &machine;
    upkeep_.scrub_at_once();
    handshake_.set_plain_snapshot(context(runtime_.now()), verified_plain);
    carry_out_output();
  }
  /// Gives the transport its peers, now and after each change.
  void on_transport_started();

  /// Between begin_round and end_round, events and requests gather. end_round() handles them together.
  void begin_round() { is_gathering_ = true; }
  void end_round();
  /// See Requests::on_backlog().
  void on_backlog(Duration waited) { requests_.on_backlog(waited, runtime_.now()); }
  void deliver(Event event) override;
  /// Takes the note of a message, and delivers the rest.
  void receive(Message&& message);
  void take(Request&& request);
  void on_time(TimePoint now);
  [[nodiscard]] TimePoint next_deadline();
  /// Call it when the BudgetLink reports a change.
  void on_places_changed();
  /// Frees the buffers that rounds reuse. Call it between rounds.
  void shrink() {
    effects_ = {};
    sender_.shrink();
  }

  [[nodiscard]] const CoreStatus& status() const { return status_; }
  [[nodiscard]] const Core& core() const { return core_; }
  /// Replaces the contents of `followers`. There are none unless this node leads.
  void read_progress(std::vector<PeerProgress>& followers) const;
  /// Members that the transport looks for at their address in the options, instead of the stored one.
  [[nodiscard]] const std::vector<Peer>& moved() const { return addresses_.given_in_use(); }
  [[nodiscard]] std::vector<NodeId> silent() const { return peer_watch_.silent(); }
  [[nodiscard]] const std::string& founding_risk() const { return founding_risk_; }
  [[nodiscard]] Impairment impairment() const;
  [[nodiscard]] bool is_asleep() const { return clock_.is_stopped(); }
  [[nodiscard]] const std::optional<DiskSpace>& space() const { return health_watch_.space().space(); }
  [[nodiscard]] std::optional<std::chrono::system_clock::time_point> certificate_expiry() const {
    return certificate_expiry_;
  }
  [[nodiscard]] std::size_t requests_waiting() const { return requests_.size() + submitter_.size() + comparer_.size(); }
  [[nodiscard]] std::vector<Divergence> divergences() const { return comparer_.divergences(); }
  /// Returns the term if this node leads and has applied all entries of earlier terms, and otherwise zero.
  [[nodiscard]] Term settled_leadership() const;
  /// Fills in all gauges except those of the inbox.
  void read(Gauges& gauges) const;
  [[nodiscard]] PlacesUsed places_used() const;

  // The end.

  /// Starts nothing more and sends nothing more. Jobs that run on lanes end without an event.
  void close();
  /// Asks a restore to end early. Call it after close(), if no other core will follow.
  void cancel_restore() { applier_.cancel_restore(); }
  /// Ends all requests: with errc::interrupted if they may have had an effect, otherwise with `harmless`.
  void end_requests(std::error_code harmless);
  /// Releases everything that belongs to the storage. Call it on the storage lane, after close(), when all lanes are
  /// idle.
  void release() noexcept;
  /// Captures the state machine for the next core. Returns nullopt if it has failed. Call it on the apply lane, after
  /// close().
  [[nodiscard]] std::optional<HeldState> hold_state(StateMachine& machine) const;

 private:
  void wake() override;
  void settle() override;
  void fail(std::error_code error, std::string reason) override;
  void fail_now(Failure failure);

  void begin(const Parts& parts, const CoreStart& start);
  [[nodiscard]] bool is_busy() const { return is_running_ || is_gathering_; }
  [[nodiscard]] bool is_idle() const;
  void run_round() noexcept;
  [[nodiscard]] std::optional<Event> next_event();
  void step(const Event& event);
  void carry_out(Effects& effects);
  void update_members();
  void use_members();
  void try_other_addresses();
  [[nodiscard]] protocol::Context context(TimePoint now) { return {options_, identity_, core_, status_, now, output_}; }
  void carry_out_output();
  void take_note(const Message& message);
  void answer(const Routing& request, const Note& note);
  void take_change(ChangeRequest request);
  void open_backup(BackupRequest request);
  void on_measured(std::optional<std::uint64_t> free_bytes);
  void update_health();
  void follow_budget(TimePoint now);

  const NodeOptions& options_;
  Storage& storage_;
  const Transport& transport_;
  Runtime& runtime_;
  Reporter& reporter_;
  Host& host_;
  CoreListener* const core_listener_;
  const Identity identity_;
  const bool supports_notes_;
  const SessionMachine* lazy_machine_ = nullptr;  // null unless the start was lazy

  CoreClock clock_;
  Core core_;
  CoreStatus status_;
  const ConfigurationAt first_members_;  // in force for the state machine when this core started
  Effects effects_;
  std::optional<LogId> members_at_;  // the log entry with the members that the transport has
  AddressBook addresses_;
  bool is_transport_started_ = false;
  std::string founding_risk_;
  bool is_replacing_ = false;  // see is_replacing()
  std::optional<std::chrono::system_clock::time_point> certificate_expiry_;

  std::list<Event> events_;
  bool is_running_ = false;
  bool is_gathering_ = false;
  bool is_closed_ = false;
  std::optional<Failure> machine_failure_;  // waits until the held replies have left, or until `fail_at_`
  TimePoint fail_at_ = kNever;

  PeerWatch peer_watch_;
  VersionWatch version_watch_;
  RoundTrips round_trips_;
  Sender sender_;
  PendingRequests pending_;
  Requests requests_;
  Submitter submitter_;
  Snapshots snapshots_;
  LogWriter log_writer_;
  StorageReader storage_reader_;
  Applier applier_;
  Upkeep upkeep_;
  protocol::Output output_;
  protocol::Handshake handshake_;
  protocol::RepairSource repair_source_;
  Errands supplies_;
  Supplier supplier_;
  HealthWatch health_watch_;
  AddressTrial address_trial_;
  AddressPoll address_poll_;
  Joiner joiner_;
  Comparer comparer_;
  Sleep sleep_;
  Preference preference_;
  ElectionTurn election_;
  std::optional<Captures> captures_;    // for a DurableState
  std::optional<TransferTurns> turns_;  // in a host
};

}  // namespace libraft::node
