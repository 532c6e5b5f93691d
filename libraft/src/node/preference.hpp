// Preference: brings leadership to NodeOptions::preferred_leader, by an early election or by a transfer (thesis §3.10).
#pragma once

#include "node/core_clock.hpp"
#include "node/reporter.hpp"
#include "node/request.hpp"

#include <libraft/core.hpp>
#include <libraft/options.hpp>
#include <libraft/runtime.hpp>

#include <optional>
#include <span>

namespace libraft::node {

/// Protocol lane only.
class Preference {
 public:
  struct Parts {
    const Core& core;
    const CoreStatus& status;  ///< after the last step
    CoreClock& clock;
    Reporter& reporter;
    const Runtime& runtime;
  };

  Preference(const NodeOptions& options, const Parts& parts);

  /// On the preferred node, once after its start: makes the election timer expire when all voters are up and none
  /// leads. Returns true if it did.
  [[nodiscard]] bool hurry_election(bool have_all_answered);
  /// Returns true while hurry_election() waits for answers.
  [[nodiscard]] bool awaits_voters() const { return first_term_.has_value(); }
  /// On another leader: returns a transfer once the preferred node has been fit for a while.
  [[nodiscard]] std::optional<TransferRequest> on_time(std::span<const PeerProgress> followers);
  /// Returns true if a transfer will follow soon.
  [[nodiscard]] bool is_waiting() const;

 private:
  [[nodiscard]] const PeerProgress* find_fit(std::span<const PeerProgress> followers) const;
  void watch_preferred_leader();

  const NodeOptions& options_;
  const Parts parts_;
  std::optional<Term> first_term_;                 // while the node may still hurry
  Term term_;                                      // of `transfer_at_`
  TimePoint transfer_at_ = kNever;                 // on the clock of the runtime, as are the next ones
  TimePoint forgiven_at_;                          // when the earlier transfers no longer count
  TimePoint without_entry_since_ = kNever;         // the preferred node leads, but no entry of its term has arrived
  TimePoint distrusted_until_ = TimePoint::min();  // because it has led like that
  int patience_timeouts_;
};

}  // namespace libraft::node
