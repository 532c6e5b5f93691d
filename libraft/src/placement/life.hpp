// Life: whether a host takes part in a placement, and in which one. It is a value without a clock or I/O, so that the
// explorer can check it.
#pragma once

#include "placement/standing.hpp"

#include <libraft/export.hpp>
#include <libraft/types.hpp>

#include <compare>
#include <cstdint>
#include <optional>

namespace libraft::placement {

/// The work that a Life wants done before any other. Each may fail, and is then wanted again.
struct LifeStep {
  enum class Kind : std::uint8_t {
    open,         ///< starts the node of the placement group with the data that it has
    follow,       ///< sets these data aside first
    give_way,     ///< also marks all other replicas as foreign
    recover,      ///< makes this host the only voter
    stop_groups,  ///< they keep their data
    retire,       ///< passes each replica through the verdict, and ends all nodes
  };

  Kind kind = Kind::open;
  Incarnation founder = {};      ///< of the history that the node then has or waits for; may be zero
  NodeId host = {};              ///< that has shown this history; zero if none has
  bool needs_empty_log = false;  ///< the only proof for a `follow` is that the host has had no history

  friend auto operator<=>(const LifeStep&, const LifeStep&) = default;
};

/// Invariants: a host that has known of a placement never founds one. Only reaction_to() and the operator make it leave
/// one. A removal is final.
class LIBRAFT_EXPORT Life {
 public:
  enum class Stage : std::uint8_t {
    unused,    ///< nobody has asked for a placement, so the host has no node of it, and sends nothing
    waiting,   ///< for another host to tell of the placement
    founding,  ///< its node may found the placement, unless that has data already
    member,    ///< the placement exists
    stopped,   ///< see Reaction::stop; this lasts until the operator gives way or restarts the host
    removed,
  };
  struct Start {
    bool has_data = false;      ///< the host has run the placement group before
    bool has_left = false;      ///< it has set a replica of the placement group aside
    bool may_found = false;     ///< according to its setup
    Incarnation given_up = {};  ///< the last placement from which it has given way, if its replica is still set aside
    Incarnation left = {};      ///< the last one that it has left for a recovery of it, likewise
  };
  /// The node of the placement group.
  enum class Node : std::uint8_t { absent, running };

  explicit Life(Start start);

  /// A user has called the placement.
  void on_asked();
  /// A host with the same first members is founding the placement.
  void on_founding_seen();
  /// A host has told this one, which has no node, of a placement that exists.
  void on_told_of(Incarnation founder);
  /// The log of the node has an entry. Some leader may have sent it since the last meeting.
  void on_entry();
  /// The node has read the map.
  void on_read();
  void on_removed() { stage_ = Stage::removed; }
  /// Returns the reaction that it has carried out.
  Reaction on_meeting(const Meeting& meeting);
  /// The operator tells the host to leave the placement `own` for `other`, which may be zero.
  void give_way(Incarnation own, Incarnation other);

  [[nodiscard]] std::optional<LifeStep> next_step(Node node) const;
  /// Also takes a recovery, which the Placer begins by itself while serves() is true.
  void on_step_ended(const LifeStep& step, bool has_succeeded);

  [[nodiscard]] Stage stage() const { return stage_; }
  [[nodiscard]] bool serves() const { return stage_ < Stage::stopped; }
  [[nodiscard]] bool is_leaving() const { return leaving_.has_value(); }

  friend auto operator<=>(const Life&, const Life&) = default;

 private:
  void leave(LifeStep step);
  /// A host that has set its placement aside has no entry, but its groups still belong to that cluster.
  [[nodiscard]] bool may_join(const Side& other) const;

  Stage stage_;
  bool may_found_;
  std::optional<LifeStep> leaving_;  // decided, and not carried out yet
  Incarnation awaited_;              // the history that an empty node follows
  Incarnation given_up_;             // its other hosts may go on, and must neither win this one back nor stop it
  Incarnation left_;                 // see Start
  std::optional<Stage> settled_;     // the stage whose stop_groups or retire has succeeded
};

}  // namespace libraft::placement
