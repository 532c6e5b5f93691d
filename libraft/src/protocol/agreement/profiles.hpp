// Profiles: how a leader learns the clocks and the shared options of its followers. See decision 67.
//
// The question is attached to an AppendEntries, and the answer to its reply. So they take no message of their own, and
// wake no quiescent group. A leader asks once in its term, and again after a follower has restarted. If it stamps
// commands, it asks once in each election timeout. No vote and no commit depends on an answer (thesis §3.9).
#pragma once

#include "protocol/agreement/majority_clock.hpp"
#include "protocol/agreement/shared_options.hpp"
#include "protocol/context.hpp"

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

namespace libraft::protocol {

/// An input that few steps need, so it is fetched on demand.
using ReadClocks = std::function<Clocks()>;

/// Invariant: `links_` is empty unless this node leads in `term_`, and ascends by id.
class Profiles {
 public:
  Profiles(NodeId self, const Surroundings& around) : around_(around), clock_(self) {}

  /// The core has handled `event`. Attaches questions and answers to the messages in `effects`.
  void on_step(const Context& context, const Event& event, Effects& effects, const ReadClocks& read_clocks);
  void on_rpc(const Context& context, const rpc::Rpc& rpc);

  /// Returns the stamp for commands that this leader appends now, or nullopt if they must wait for answers.
  [[nodiscard]] std::optional<WallTime> stamp(const NodeOptions& options, const Configuration& members,
                                              const Clocks& clocks) const;
  /// Returns `errc::unsafe_growth` if so many voters would outgrow the first voters in the options of a member, or
  /// nullopt until a quorum has told its options. Each quorum has a first voter, unless they are a minority.
  [[nodiscard]] std::optional<std::error_code> judge_growth(const Context& context, std::size_t voters);
  /// See Status::clock_error.
  [[nodiscard]] std::chrono::seconds clock_error() const { return clock_error_; }
  /// See Status::option_differences.
  [[nodiscard]] std::vector<OptionDifference> differences(const NodeOptions& options,
                                                          const std::vector<PeerProgress>& followers) const;

 private:
  struct Link {
    NodeId peer;
    bool is_heard = false;      ///< since the last question
    bool has_answered = false;  ///< in its present life
    bool is_clock_off = false;
    std::uint8_t pause_doublings = 0;
    TimePoint ask_at = TimePoint::min();
    // These two are on Clocks::boot.
    TimePoint first_asked = kNever;  ///< in its present life
    TimePoint unanswered_since = kNever;
    std::vector<std::uint64_t> options = {};  ///< empty unless they differ
  };

  void answer(const Context& context, const Message& request, Effects& effects, const ReadClocks& read_clocks);
  /// Returns true if the term or the members are new.
  bool follow(const Context& context);
  /// Returns true if the reply says something about a clock.
  bool take_reply(const Context& context, const Message& message, const ReadClocks& read_clocks);
  void take_profile(const Context& context, Link& link, rpc::Profile profile, const Clocks& clocks);
  void compare_clocks(const Context& context, const Clocks& clocks);
  void ask_followers(const Context& context, Effects& effects, const ReadClocks& read_clocks);
  void ask(const Context& context, Link& link, Message& append, const Clocks& clocks);
  void set_clock_error(const Context& context, std::chrono::seconds error);
  [[nodiscard]] Link* find(NodeId peer);

  Surroundings around_;
  bool has_questions_ = false;  // false lets the steps of a leader that does not stamp pass at no cost
  Term term_;                   // zero unless this node leads
  std::chrono::seconds clock_error_{};
  LogId members_at_;
  NodeId reported_risk_;   // see judge_growth()
  TimePoint judges_from_;  // until then, a missing reading may be on its way, and would clear a right clock
  std::vector<Link> links_;
  MajorityClock clock_;
};

}  // namespace libraft::protocol
