// FeaturePairs: counts how often two features are active at the same moment, anywhere in one group. Each feature may
// hold by itself and still fail where it meets another, so a search must show that they meet.
//
//   iT4  each pair of features meets in a large search
#pragma once

#include "core/state.hpp"
#include "simulation/watcher.hpp"

#include <libraft/options.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

namespace libraft::testkit {

/// By names such as "relay + repair". It has all pairs, also those that never met.
using PairCounts = std::map<std::string, std::uint64_t>;

inline constexpr std::string_view kPairRule = "iT4";
inline constexpr std::uint64_t kPairRunsMin = 2000;

class FeaturePairs final : public Watcher {
 public:
  /// Says whether readers follow the feeds, an ordered client is at work, and leaders stamp commands.
  void set_workloads(bool has_readers, bool has_order, bool has_time) {
    set({}, Features().set(kFeed, has_readers).set(kOrder, has_order).set(kTime, has_time));
  }

  [[nodiscard]] PairCounts counts() const {
    constexpr std::array<std::string_view, kFeatures> kNames{
        "relay",    "priorities", "change of members", "live options", "feed",  "quiescence", "repair",
        "transfer", "replay",     "stopping",          "full volume",  "order", "time"};
    PairCounts counts;
    for (std::size_t a = 0; a < kFeatures; ++a) {
      for (std::size_t b = a + 1; b < kFeatures; ++b)
        counts[fmt::format("{} + {}", kNames.at(a), kNames.at(b))] = meetings_.at(a).at(b);
    }
    return counts;
  }

  void on_core_started(NodeId node, const CoreOptions& options, const CoreStart&, const CoreStatus&) override {
    nodes_[node].first_options = options;
    set(node, {});
  }

  void on_stepped(NodeId node, const Core& core) override {
    const core::State& state = core::state_of(core);
    const Configuration& members = state.configuration();
    const auto* const leader = std::get_if<core::Leader>(&state.role);
    const auto has_priority = [](const MemberAttributes& member) {
      return member.priority != MemberAttributes{}.priority;
    };
    const auto is_in_use = [&](const Detour& detour) {
      const core::Progress* const progress = leader->followers.find(detour.peer);
      return progress != nullptr && state.timers.now - progress->heard_at() < state.options.election_timeout;
    };
    Features active;
    active[kRelay] = leader != nullptr && std::any_of(state.detours.begin(), state.detours.end(), is_in_use);
    active[kPriorities] = std::any_of(members.attributes.begin(), members.attributes.end(), has_priority);
    active[kMembers] = leader != nullptr && (members.goal || !members.outgoing_voters.empty());
    active[kLiveOptions] = nodes_[node].first_options != static_cast<const CoreOptions&>(state.options);
    active[kQuiescence] = state.quiescence.is_quiescent();
    active[kTransfer] = leader != nullptr && leader->transfer;
    active[kReplay] = state.applying.applied < state.applying.commit && state.applying.is_behind(state.timers.now);
    active[kStopping] = state.health.is_stopping;
    active[kFullVolume] = state.health.impairment == Impairment::no_space;
    set(node, active);
  }

  void on_salvaged(NodeId node, const Damage&) override { set(node, Features().set(kRepair)); }
  void on_core_ended(NodeId node) override { set(node, {}); }
  void on_failed(NodeId node, const Failure&) override { set(node, {}); }
  void on_stopped(NodeId node) override { set(node, {}); }
  void on_crashed(NodeId node) override { set(node, {}); }

 private:
  enum Feature : std::size_t {
    kRelay,
    kPriorities,
    kMembers,
    kLiveOptions,
    kFeed,
    kQuiescence,
    kRepair,
    kTransfer,
    kReplay,
    kStopping,
    kFullVolume,
    kOrder,
    kTime,
    kFeatures
  };
  using Features = std::bitset<kFeatures>;
  struct Seen {
    CoreOptions first_options;
    Features active;
  };

  void set(NodeId node, Features active) {
    if (std::exchange(nodes_[node].active, active) == active) return;
    Features all;
    for (const auto& [id, seen] : nodes_) all |= seen.active;
    const Features before = std::exchange(active_, all);
    for (std::size_t a = 0; a < kFeatures; ++a) {
      for (std::size_t b = a + 1; all[a] && b < kFeatures; ++b) {
        if (all[b] && !(before[a] && before[b])) ++meetings_.at(a).at(b);
      }
    }
  }

  std::map<NodeId, Seen> nodes_;  // the id zero has the features of no single node
  Features active_;               // of all nodes
  std::array<std::array<std::uint64_t, kFeatures>, kFeatures> meetings_{};
};

}  // namespace libraft::testkit
