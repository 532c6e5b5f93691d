// Stores each state of a node and each message once, with the step that follows from each pair.
//
// The next state of a node depends only on its current state and on the event. So the real Core runs each pair only
// once, even if it occurs in many states of the cluster. The search itself then works with small numbers.
#pragma once

#include "explorer/flat_table.hpp"
#include "explorer/node_model.hpp"

#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <vector>

namespace libraft::testkit::explore {

/// The maximum number of ways to name the members.
inline constexpr std::size_t kNamingsMax = 6;
using NodeKey = std::uint32_t;
using MessageKey = std::uint16_t;

/// One value for each way to name the members.
using HashOfNaming = std::array<std::uint64_t, kNamingsMax>;

/// A known message. No message has the key zero.
struct KnownMessage {
  HashOfNaming hash{};
  Message message;
  std::uint8_t from = 0;
  std::uint8_t to = 0;
  bool reaches_twin = false;   ///< as well as `to`, because it names no incarnation
  bool asks_for_vote = false;  ///< its effect can depend on when the leader was last heard
};

/// A known state of a node.
struct KnownNode {
  NodeModel model;
  std::unique_ptr<NodeModel> twin;  ///< equal except for time and random state; only if digests are checked
};

/// The values that a search needs most often.
struct NodeSummary {
  HashOfNaming hash{};
  NodeView view;
};

/// The result of a step.
struct KnownStep {
  NodeKey node = 0;
  std::vector<MessageKey> sent;
  std::vector<ReadOutcome> reads;
  std::string violation;
  Coverage coverage = 0;
  bool has_ticked = false;
};

class Catalogue {
 public:
  struct Options {
    bool uses_symmetry = true;    ///< treat states as equal that differ only in the names of the nodes
    bool checks_digests = false;  ///< see mismatches()
  };
  Catalogue(const Shape& shape, Options options);

  [[nodiscard]] const Shape& shape() const { return shape_; }
  /// The first is the identity.
  [[nodiscard]] const std::vector<Renaming>& namings() const { return namings_; }
  /// A new node `id` of 1, 2, ...
  [[nodiscard]] NodeKey boot(std::uint64_t id);
  [[nodiscard]] const NodeModel& model(NodeKey key) const { return nodes_[key].model; }
  [[nodiscard]] const NodeView& view(NodeKey key) const { return summaries_[key].view; }
  [[nodiscard]] const HashOfNaming& hash(NodeKey key) const { return summaries_[key].hash; }
  [[nodiscard]] const KnownMessage& message(MessageKey key) const { return messages_[key]; }
  /// `argument` as for NodeModel::happen; the two deliveries take a MessageKey. Valid until the next call.
  [[nodiscard]] const KnownStep& step(NodeKey node, Happening what, std::uint32_t argument);

  [[nodiscard]] std::size_t nodes() const { return nodes_.size(); }
  [[nodiscard]] std::size_t messages() const { return messages_.size(); }
  [[nodiscard]] std::size_t steps() const { return steps_.size(); }
  /// Returns true if there are no more keys.
  [[nodiscard]] bool is_full() const { return messages_.size() > 60000 || nodes_.size() > 0xf0000000u; }
  [[nodiscard]] std::size_t bytes() const;
  /// Lists states with equal digests that led to different results, which means that the digest misses something. Only
  /// with `checks_digests`.
  [[nodiscard]] const std::vector<std::string>& mismatches() const { return mismatches_; }

 private:
  NodeKey add(NodeModel model);
  MessageKey add(Message message);
  KnownStep compute(NodeModel model, Happening what, std::uint32_t argument);
  void compare(NodeKey node, const KnownStep& step, Happening what, std::uint32_t argument);

  Shape shape_;
  Options options_;
  std::vector<Renaming> namings_;
  std::deque<KnownNode> nodes_;
  std::vector<NodeSummary> summaries_;
  std::vector<KnownMessage> messages_;
  std::deque<KnownStep> steps_;
  PositionMap node_positions_, message_positions_, step_positions_;
  std::vector<std::string> mismatches_;
};

}  // namespace libraft::testkit::explore
