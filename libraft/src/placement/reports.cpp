#include "placement/reports.hpp"

#include <algorithm>
#include <utility>

namespace libraft::placement {
namespace {

/// Zero stands for unknown. The planner leaves a fifth of each host free, which covers these errors.
bool differs_much(std::uint64_t recorded, std::uint64_t measured) {
  constexpr std::uint64_t kNoiseBytes = 64u << 10;
  const auto [low, high] = std::minmax(recorded, measured);
  return high - low > (low == 0 ? 0 : std::max(kNoiseBytes, low / 16));
}

}  // namespace

void Reports::add_to(Steps& steps, const ClusterMap& map, const std::optional<Measurement>& measured,
                     const std::string& problem, TimePoint now) {
  const bool is_due = now >= due_at_;
  const std::size_t before = steps.commands.size();
  if (measured) capacity_bytes_ = measured->capacity_bytes;
  if (const HostEntry* const own = map.find(self_)) {
    const HostCondition& recorded = own->condition;
    HostCondition condition{recorded.capacity_bytes, problem.substr(0, HostCondition::kProblemBytesMax),
                            own->is_in_maintenance && !steps.must_hand_over};
    if (differs_much(recorded.capacity_bytes, capacity_bytes_)) condition.capacity_bytes = capacity_bytes_;
    const bool is_awaited = !own->has_joined || condition.has_handed_over != recorded.has_handed_over;
    // It comes before JoinHost, after which the planner may choose this host.
    if (condition != recorded && (is_due || is_awaited))
      steps.commands.emplace(steps.commands.begin(), ReportCondition{self_, std::move(condition)});
  }
  std::erase_if(holds_, [&map](const auto& each) {
    const GroupEntry* const group = map.find(each.first);
    return group == nullptr || group->is_gone() || group->held_from == each.second;
  });
  for (const auto& [id, from] : holds_) {
    if (is_due || map.find(id)->held_from == LogIndex{}) steps.commands.emplace_back(HoldLog{id, from});
  }
  for (const GroupId id : steps.led) {
    if (!measured || !measured->groups.contains(id)) continue;
    const std::uint64_t recorded = map.find(id)->bytes;
    if (differs_much(recorded, measured->groups.at(id)) && (is_due || recorded == 0))
      steps.commands.emplace_back(ReportSize{id, measured->groups.at(id)});
  }
  if (is_due && steps.commands.size() != before) due_at_ = now + interval_;
}

/// A host that has just started says so at once. A few new replicas later on are not worth a report.
void Reports::add_loading(std::vector<Command>& commands, const ClusterMap& map, std::optional<std::size_t> loaded,
                          TimePoint now) {
  if (std::exchange(loaded_, loaded) != loaded) loaded_at_ = now;
  loading_since_ = loaded ? std::optional(loading_since_.value_or(now)) : std::nullopt;
  const bool is_loading = loaded && now - interval_ >= *loading_since_ && now - loaded_at_ < patience_;
  const HostEntry* const own = map.find(self_);
  if (own != nullptr && own->is_loading != is_loading) commands.emplace_back(ReportLoading{self_, is_loading});
}

}  // namespace libraft::placement
