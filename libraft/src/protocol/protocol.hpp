// Protocol: all rules of a running node, as one value without a clock, threads or I/O.
//
// The core is Raft. The state machines beside it talk to their peers by auxiliary RPCs. They read the core, and change
// it only through its inputs. None of them calls another one. This class gives each input to those that need it.
#pragma once

#include "protocol/addresses.hpp"
#include "protocol/agreement/profiles.hpp"
#include "protocol/comparison.hpp"
#include "protocol/context.hpp"
#include "protocol/handshake.hpp"
#include "protocol/input.hpp"
#include "protocol/joining.hpp"
#include "protocol/recovery/repair_source.hpp"
#include "protocol/relay.hpp"
#include "protocol/version_check.hpp"

#include <libraft/core.hpp>
#include <libraft/export.hpp>

#include <cstddef>
#include <cstdint>

namespace libraft::protocol {

/// The same inputs give the same effects and output, also in a copy.
class LIBRAFT_EXPORT Protocol {
 public:
  struct Setup {
    Metadata metadata;              ///< the stored ones
    std::uint64_t origin = 0;       ///< a random number that no other core has used
    std::size_t rpc_bytes_max = 0;  ///< of the transport
    bool gates_campaigns = false;   ///< see CoreStart
    Judging judging = Judging::all;
    bool omits_replies = false;  ///< see CoreStart
    core::Tombstone tombstone = {};
    AllowedHistory allowed_history = {};
    bool shares_log = false;                     ///< see CoreStart
    std::optional<Duration> replace_after = {};  ///< see Surroundings
    base::Limits limits = {};
    std::size_t first_voters = 0;  ///< see Surroundings
  };

  /// `options` outlive the protocol and its copies.
  Protocol(const NodeOptions& options, const CoreStart& start, Setup setup);

  /// Handles one input, whose data it may take, and adds to `out`. If the core has handled an event, it replaces the
  /// contents of `effects`. Unless that event is passive, it returns it, which lies in `input`. Otherwise it returns
  /// null. Without `read_clocks`, the node exchanges no profiles.
  const Event* step(TimePoint now, Input& input, Effects& effects, Output& out, const ReadClocks& read_clocks = {});
  /// Chooses the ways of the messages that leave now; see Relay::on_sending().
  void route(TimePoint now, std::vector<Message>& messages);
  /// Returns false if a Flush would do nothing.
  [[nodiscard]] bool wants_flush() const { return awaits_voters_ || !changes_.empty(); }
  /// Returns when to pass the next Tick.
  [[nodiscard]] TimePoint next_deadline() const;

  [[nodiscard]] const Identity& self() const { return self_; }
  [[nodiscard]] const Core& core() const { return core_; }
  /// That of the core after its last event, and before it.
  [[nodiscard]] const CoreStatus& status() const { return status_; }
  [[nodiscard]] const CoreStatus& status_before() const { return status_before_; }
  /// Returns the nodes that the transport must reach, with their addresses.
  [[nodiscard]] Configuration peers() const;
  /// See Handshake::missing_first_voters().
  [[nodiscard]] std::vector<NodeId> missing_first_voters() const {
    return handshake_.missing_first_voters(status_, core_.configuration().value, self_.node);
  }
  [[nodiscard]] const Addresses& addresses() const { return addresses_; }
  [[nodiscard]] const Comparison& comparison() const { return comparison_; }
  [[nodiscard]] const Handshake& handshake() const { return handshake_; }
  [[nodiscard]] const Profiles& profiles() const { return profiles_; }
  /// Changes with each step that may change the addresses, the comparison or the joining. Most steps do not.
  [[nodiscard]] std::uint64_t revision() const { return revision_; }

  /// Begins to load what each step reads into the cache of the processor, and then what that points to.
  void prefetch() const;
  void prefetch_members() const;

 private:
  const Event* step_core(const Context& context, Event& event, Effects& effects);
  // These return false if the message must count as lost.
  [[nodiscard]] bool on_message(const Context& context, const Message& message);
  [[nodiscard]] bool on_note(const Context& context, const Message& message);
  void on_rpc(const Context& context, const rpc::Rpc& rpc);
  void on_tick(const Context& context);
  void on_flush(const Context& context);
  void judge_changes(const Context& context);
  void follow_members();
  void revise();
  [[nodiscard]] bool is_idle() const;

  const NodeOptions* options_;
  Identity self_;
  Core core_;
  CoreStatus status_;
  CoreStatus status_before_;
  bool awaits_voters_;  // see core::awaits_voters()
  LogId members_at_;    // of the configuration that `addresses_` has
  std::uint64_t revision_ = 0;
  TimePoint side_deadline_ = kNever;  // of the machines that `revision_` covers

  std::vector<ChangeWanted> changes_;  // wait for Profiles::judge_growth()

  VersionCheck version_check_;
  Relay relay_;
  Profiles profiles_;
  RestoreCheck restore_check_;
  Handshake handshake_;
  RepairSource repair_source_;
  Joining joining_;
  Addresses addresses_;
  Comparison comparison_;
};

}  // namespace libraft::protocol
