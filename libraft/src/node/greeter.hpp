// Greeter: finds out from the peers whether this node is who it believes to be.
//
// - A node that could found a cluster asks its peers first. The answer of an established one vetoes the founding.
// - Nodes greet each other when they start and with each vote. A leader also greets members that do not answer it.
//   A greeting can show that the receiver runs on an old copy of its data, or in a second cluster.
#pragma once

#include "node/memo.hpp"
#include "node/notes.hpp"
#include "node/sender.hpp"

#include <libraft/core.hpp>
#include <libraft/options.hpp>
#include <libraft/transport.hpp>

#include <optional>
#include <set>
#include <span>
#include <vector>

namespace libraft::node {

/// What a greeting has proven.
struct Revelation {
  enum class Kind {
    old_copy,        ///< `witness` has seen a start of this node that its data do not know
    second_cluster,  ///< `witness` belongs to an older cluster, which lists this node
  };
  Kind kind = Kind::old_copy;
  NodeId witness;
  Incarnation founder;  ///< of the cluster of the witness
};

/// Returns the greeting to `peer` from a node with this memo and these members.
[[nodiscard]] Greeting greeting_of(const Memo& memo, const Configuration& members, NodeId peer);

/// Protocol lane only.
class Greeter {
 public:
  struct Parts {
    const Core& core;
    const CoreStatus& status;  ///< after the last step
    const Memo& memo;
    Sender& sender;
  };

  Greeter(const CoreOptions& options, const CoreStart& start, const Parts& parts);

  /// Adds a greeting to a vote or a request for one, so that the receiver has it before it votes or counts.
  void attach(Message& message) const;
  [[nodiscard]] Greeting greeting_for(NodeId peer) const;
  [[nodiscard]] std::optional<Revelation> examine(const Routing& route, const Greeting& greeting) const;

  /// Notes which peers have answered.
  void on_received(const Message& message);
  /// Returns true if all other voters have answered since the start.
  [[nodiscard]] bool have_all_answered() const;
  /// Asks the sender of a request at once if it has not answered, because it has probably started after this node.
  void ask_latecomer(const Message& message);
  /// Makes the next round due, because the members have changed or one can be reached again.
  void hurry(TimePoint now);
  void on_time(TimePoint now, std::span<const PeerProgress> followers);
  [[nodiscard]] TimePoint next_deadline() const { return next_round_at_; }

 private:
  [[nodiscard]] bool could_found() const;
  [[nodiscard]] bool has_notes() const;
  [[nodiscard]] bool is_second_cluster(const Routing& route, const Greeting& greeting) const;
  /// Asks the members that have not answered yet. Returns false if there are none.
  bool ask_round(std::span<const PeerProgress> followers);
  void greet(NodeId peer);

  const CoreOptions& options_;
  const Identity self_;
  const bool supports_notes_;
  const Parts parts_;
  std::set<NodeId> probed_;         // have answered a probe
  std::set<NodeId> greeted_;        // have answered a greeting
  std::vector<NodeId> latecomers_;  // each is asked once, so that two nodes do not ask each other for ever
  TimePoint next_round_at_;
  Duration pause_;
  TimePoint greet_silent_at_;
};

}  // namespace libraft::node
