// FeaturePairs: counts how often two features are active at the same moment, anywhere in one group. Each feature may
// hold by itself and still fail where it meets another, so a search must show that they meet.
//
//   iT4  each pair of features meets in a large search
#pragma once

#include "simulation/watcher.hpp"

#include <libraft/options.hpp>

#include <array>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

namespace libraft::testkit {

/// By names such as "relay + repair". It has all pairs, also those that never met.
using PairCounts = std::map<std::string, std::uint64_t>;

inline constexpr std::string_view kPairRule = "iT4";
inline constexpr std::uint64_t kPairRunsMin = 2000;

class FeaturePairs final : public Watcher {
 public:
  /// Says whether readers follow the feeds, an ordered client is at work, and leaders stamp commands.
  void set_workloads(bool has_readers, bool has_order, bool has_time);
  [[nodiscard]] PairCounts counts() const;

  void on_core_started(NodeId node, const CoreOptions& options, const CoreStart&, const CoreStatus&) override;
  void on_stepped(NodeId node, const Core& core) override;
  void on_salvaged(NodeId node, const Damage&) override;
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

  void set(NodeId node, Features active);

  std::map<NodeId, Seen> nodes_;  // the id zero has the features of no single node
  Features active_;               // of all nodes
  std::array<std::array<std::uint64_t, kFeatures>, kFeatures> meetings_{};
};

}  // namespace libraft::testkit
