#include "simulation/simulated_budget.hpp"

#include "core/state.hpp"

#include <fmt/format.h>

#include <array>
#include <cstddef>
#include <string_view>

namespace libraft::testkit {
namespace {

struct KindOfPermit {
  std::string_view name;
  node::PermitPool node::SharedBudget::*places;
  std::size_t node::PermitsHeld::*used;
};
constexpr std::array<KindOfPermit, 3> kKindsOfPermits{{
    {"elections", &node::SharedBudget::elections, &node::PermitsHeld::elections},
    {"transfers", &node::SharedBudget::transfers, &node::PermitsHeld::transfers},
    {"restores", &node::SharedBudget::restores, &node::PermitsHeld::restores},
}};

}  // namespace

void SimulatedBudget::crowd(RandomStream& random) {
  const KindOfPermit& kind = kKindsOfPermits.at(random.below(kKindsOfPermits.size()));
  node::PermitPool& places = (*shared_).*kind.places;
  const node::PermitPool::Request wish{.is_urgent = random.chance(400'000)};
  for (std::size_t left = places.limit(); left > 0; --left) {
    if (!crowd_.emplace_back(&places).acquire(wish)) ++waits_of_crowd_[kind.name];
  }
}

void SimulatedBudget::count(std::map<std::string, std::uint64_t>& marks) const {
  for (const KindOfPermit& kind : kKindsOfPermits) {
    const std::uint64_t own = waits_of_crowd_.contains(kind.name) ? waits_of_crowd_.at(kind.name) : 0;
    marks[fmt::format("host_{}_waited", kind.name)] += ((*shared_).*kind.places).counts().waits - own;
  }
}

std::uint64_t SimulatedBudget::mean_bytes() const {
  std::uint64_t sum = 0;
  for (const auto& [group, bytes] : bytes_) sum += bytes;
  return bytes_.empty() ? 0 : sum / bytes_.size();
}

void SimulatedBudget::note(GroupId group, const node::PermitsHeld& used, const Core* core) {
  if (core == nullptr) {
    bytes_.erase(group);
  } else {
    const core::State& state = core::state_of(*core);
    bytes_[group] = state.log.sizes().total() + (state.snapshots.newest ? state.snapshots.newest->size : 0);
  }
  used_[group] = used;
  for (const KindOfPermit& kind : kKindsOfPermits) {
    if (used.*kind.used == 0 || !excess_.empty()) continue;
    std::size_t sum = 0;
    for (const auto& [id, each] : used_) sum += each.*kind.used;
    const node::PermitPool& places = (*shared_).*kind.places;
    const std::size_t granted = places.counts().granted;
    if (sum <= granted && granted <= places.limit()) continue;
    excess_ = fmt::format("{} {} run at the same time, with {} of {} permits", sum, kind.name, granted, places.limit());
  }
}

std::string SimulatedBudget::in_use() const {
  for (const KindOfPermit& kind : kKindsOfPermits) {
    const node::PermitPool::Counts counts = ((*shared_).*kind.places).counts();
    if (counts.granted + counts.waiting == 0) continue;
    return fmt::format("{} permits for {} are taken, and {} tickets wait", counts.granted, kind.name, counts.waiting);
  }
  const std::int64_t borrowed = shared_->borrowed_bytes;
  return borrowed == 0 ? std::string() : fmt::format("{} bytes for requests are borrowed", borrowed);
}

}  // namespace libraft::testkit
