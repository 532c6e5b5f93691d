#include "run/plan.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <ranges>
#include <tuple>

namespace libraft::testkit {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

/// The length of the complete plan. A shorter run has the same events with the same numbers.
constexpr Duration kHorizon = seconds(200);

/// How often a kind of fault strikes, and for how long. The seed draws the mean distance between two strikes.
struct Rhythm {
  Duration every_min;
  Duration every_max;
  Duration lasts_min;
  Duration lasts_max;
};

Rhythm rhythm_of(Fault fault, bool fixed_profile) {
  if (fixed_profile) return {seconds(10), seconds(10), milliseconds(500), seconds(3)};
  switch (fault) {
    case Fault::crash:
    case Fault::crash_in_write:
      return {seconds(2), seconds(30), milliseconds(1), seconds(10)};
    case Fault::crash_loop:
    case Fault::power_cut:
      return {seconds(8), seconds(60), milliseconds(10), seconds(5)};
    case Fault::late_boots:
      return {seconds(30), seconds(60), milliseconds(10), seconds(5)};
    case Fault::pause:
      return {seconds(3), seconds(30), milliseconds(10), seconds(8)};
    case Fault::transfer:
    case Fault::snapshot:
    case Fault::membership:
    case Fault::upgrade:
    case Fault::backup:
      return {seconds(2), seconds(20), milliseconds(50), seconds(2)};
    case Fault::sync_error:
    case Fault::write_error:
    case Fault::no_space:
    case Fault::flip:
    case Fault::lost_disk:
    case Fault::deleted_folder:
    case Fault::swapped_disk:
    case Fault::garbled_sector:
      return {seconds(8), seconds(60), milliseconds(10), seconds(5)};
    case Fault::rot:
    case Fault::lost_tail:
    case Fault::snapshot_rot:
    case Fault::old_copy:
      return {seconds(5), seconds(40), milliseconds(200), seconds(5)};
    case Fault::state_error:
    case Fault::state_no_space:
      return {seconds(3), seconds(20), milliseconds(200), seconds(10)};
    case Fault::large_loss:
    case Fault::hung_machine:
    case Fault::small_volume:
      return {seconds(8), seconds(40), milliseconds(500), seconds(15)};
    default:
      return {seconds(3), seconds(40), milliseconds(50), seconds(10)};
  }
}

void add_events(Plan& plan, std::uint64_t seed, Fault fault, bool fixed_profile) {
  Random random = stream(seed, Purpose::plan, static_cast<std::uint64_t>(fault) + (fixed_profile ? 64 : 0));
  const Rhythm rhythm = rhythm_of(fault, fixed_profile);
  const Duration every = random.log_between(rhythm.every_min, rhythm.every_max);
  for (Duration at = random.between(Duration(1), every); at < kHorizon;) {
    FaultEvent event;
    event.at = at;
    event.fault = fault;
    event.lasts = random.log_between(rhythm.lasts_min, rhythm.lasts_max);
    event.draw = random.draw();
    plan.push_back(event);
    at += random.between(every / 2, every * 3 / 2) + Duration(1);
  }
}

/// Chooses at least one node, but not all of them.
std::uint64_t group_from(std::uint64_t draw, std::size_t nodes) {
  const std::uint64_t all = (std::uint64_t{1} << nodes) - 1;
  const std::uint64_t group = draw & all;
  return group == 0 || group == all ? std::uint64_t{1} << (draw % nodes) : group;
}

std::string group_text(std::uint64_t group) {
  std::string text;
  for (std::uint64_t id = 1; group != 0; ++id, group >>= 1) {
    if ((group & 1) != 0) text += fmt::format("{}{}", text.empty() ? "" : ", ", id);
  }
  return text;
}

std::string target_text(const FaultEvent& event, std::size_t nodes) {
  const Target target = target_of(event, nodes);
  const std::string node = target.node == NodeId{} ? "the leader" : fmt::format("node {}", target.node.value);
  switch (event.fault) {
    case Fault::partition:
      return target.group == 0 ? "the leader from the rest" : fmt::format("{} from the rest", group_text(target.group));
    case Fault::one_way:
      return fmt::format("{} {}", node, target.is_incoming ? "does not receive" : "cannot send");
    case Fault::partial:
      return fmt::format("{} and node {}", node, target.other.value);
    case Fault::slow_link:
      return fmt::format("{} to node {}", node, target.other.value);
    case Fault::flapping:
      return fmt::format("{} and node {}, {} times", node, target.other.value, target.count);
    case Fault::clog:
      return target.count > 3 ? "all links to a node, one after the other"
                              : fmt::format("{} to node {}", node, target.other.value);
    case Fault::ring:
    case Fault::power_cut:
    case Fault::late_boots:
      return "all";
    case Fault::crash_after_vote:
      return fmt::format("{} voters", target.count);
    case Fault::crash_in_write:
      return fmt::format("{}, in call {} of its disk{}", node, target.count,
                         target.is_after_rename ? " after the next rename" : "");
    case Fault::crash_loop:
      return fmt::format("{}, {} times", node, target.count);
    case Fault::rot:
      return target.count > 4                        ? "all"
             : target.count > 2 && target.group != 0 ? "nodes " + group_text(target.group)
                                                     : node;
    default:
      return node;
  }
}

}  // namespace

Plan plan_of(const Settings& settings, const SimulateOptions& options) {
  Plan plan;
  for (const Fault fault : kFaultKinds | std::views::transform(&KindOfFault::fault)) {
    const bool is_planned = fault >= Fault::partition && fault < Fault::address && fault != Fault::wiped_founders;
    if (is_planned || strikes_state_disk(fault) || fault == Fault::backup || fault == Fault::late_boots)
      add_events(plan, settings.seed, fault, options.fixed_profile);
  }
  std::sort(plan.begin(), plan.end(),
            [](const auto& a, const auto& b) { return std::tie(a.at, a.fault) < std::tie(b.at, b.fault); });
  for (std::size_t i = 0; i < plan.size(); ++i) plan[i].number = i;
  std::erase_if(plan, [&](const FaultEvent& event) {
    if (event.at >= settings.under_faults || !settings.faults.contains(event.fault)) return true;
    const auto& kept = options.only_events;
    return kept && std::find(kept->begin(), kept->end(), event.number) == kept->end();
  });
  return plan;
}

Target target_of(const FaultEvent& event, std::size_t nodes) {
  Target target;
  const std::uint64_t draw = event.draw;
  // A quarter of all faults strikes the leader.
  const bool hits_leader = (draw & 3) == 0;
  const std::uint64_t node = (draw >> 8) % nodes;
  target.node = hits_leader ? NodeId{} : NodeId{node + 1};
  target.other = NodeId{(node + 1 + (draw >> 16) % std::max<std::size_t>(nodes - 1, 1)) % nodes + 1};
  target.is_incoming = (draw & 4) != 0;
  target.count = 1 + (draw >> 24) % 6;
  target.is_after_rename = (draw >> 40) % 4 == 0;
  target.group = hits_leader ? 0 : group_from(draw >> 32, nodes);
  return target;
}

std::string to_string(const FaultEvent& event, std::size_t nodes) {
  const auto in_seconds = [](Duration duration) { return static_cast<double>(duration.count()) / 1e9; };
  return fmt::format("#{} {:.3f} s {} for {:.3f} s: {}", event.number, in_seconds(event.at), name_of(event.fault),
                     in_seconds(event.lasts), target_text(event, nodes));
}

}  // namespace libraft::testkit
