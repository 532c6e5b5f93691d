// Output: what the state machines of the protocol want done. They do no input or output themselves.
#pragma once

#include "codec/rpc.hpp"
#include "core/input.hpp"
#include "protocol/input.hpp"
#include "protocol/marks.hpp"
#include "protocol/recovery/actions.hpp"

#include <libraft/core.hpp>
#include <libraft/divergence.hpp>
#include <libraft/logger.hpp>
#include <libraft/status.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace libraft::protocol {

/// A line for the logger.
struct Report {
  LogLevel level = LogLevel::info;
  std::string text;
};
/// An RPC could not be decoded.
struct RpcUnreadable {};
/// Protocol::peers() may have changed.
struct PeersChanged {};
/// See Status::stranger.
struct StrangerMet {
  NodeId node;
  Incarnation incarnation;
};

/// Profiles::differences() may have changed.
struct OptionsReported {};

/// See Effects::permit.
struct CampaignPermit {
  Effects::Permit wish;
};
/// Transfers leadership, after the proposals that wait.
struct HandOver {
  NodeId successor;
};

/// Proposes the entries that another node has forwarded: together, and in the current term.
struct AppendBatch {
  Routing sender;
  std::uint64_t number = 0;
  std::vector<Bytes> entries;
};
/// Answers ForwardBatch.
struct BatchAnswered {
  NodeId from;
  std::uint64_t number = 0;
  bool is_appended = false;
};

/// Without an error, the change can go to the core.
struct ChangeJudged {
  std::uint64_t number = 0;
  std::error_code error;
};
/// Only another leader can judge the change. Transfers leadership, and then refuses the change.
struct ChangeHandedOver {
  std::uint64_t number = 0;
  std::optional<NodeId> successor;
};

/// Takes a checkpoint when the state machine has applied the entry `at`. Replaces an order that has not begun.
struct TakeCheckpoint {
  rpc::RoundId round;
  LogIndex at;
  bool has_digest = false;
};
struct Verified {
  std::uint64_t number = 0;
  Result<Verification> result;
};

/// New kinds may be added. A Failure fails the node, after the messages have left.
using Action =
    std::variant<Report, Mark, Failure, RpcUnreadable, PeersChanged, CampaignPermit, HandOver, AppendBatch,
                 BatchAnswered, ChangeJudged, ChangeHandedOver, TakeCheckpoint, Verified, StoreMetadata, Revelation,
                 FindSnapshot, SupplyEntries, SupplySnapshot, CopyGivenUp, StrangerMet, OptionsReported>;

struct Output {
  std::vector<Outgoing> messages;
  std::vector<Event> events;    ///< for later steps
  std::vector<Action> actions;  ///< in the order in which they are due
  /// Passive events for the core, within this step. Protocol::step() leaves none.
  std::vector<Event> notices;

  void send(const rpc::Rpc& rpc);
  void probe(NodeId peer) { messages.push_back({{rpc::route_to(peer), ProbeRequest{}}, {}}); }
  void mark(Mark mark) { actions.emplace_back(mark); }
  template <class... Args>
  void log(LogLevel level, fmt::format_string<Args...> text, Args&&... args) {
    actions.emplace_back(Report{level, fmt::format(text, std::forward<Args>(args)...)});
  }
  [[nodiscard]] bool is_empty() const { return messages.empty() && events.empty() && actions.empty(); }
  void clear();
};

/// The core appends or refuses a Propose as a whole. Those of at most this size let it use the room for uncommitted
/// bytes almost up to its bound.
[[nodiscard]] inline std::size_t proposal_bytes_max(const CoreOptions& options) {
  constexpr std::size_t kFraction = 16;
  return std::min(options.append_bytes_max, options.uncommitted_bytes_max / kFraction);
}

}  // namespace libraft::protocol
