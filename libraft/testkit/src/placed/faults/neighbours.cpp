#include "placed/faults/neighbours.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace libraft::testkit::placed {
namespace {

using namespace std::chrono_literals;

constexpr GroupId kGroupOfNeighbours{1};
/// Several elections of the placement.
constexpr Duration kMeetingTime = 3s;

}  // namespace

std::vector<Peer> Neighbours::own_members() const {
  std::vector<Peer> members;
  members.reserve(kNeighbours);
  for (const auto& [machine, id] : fleet_.site.neighbours) members.push_back({id, fleet_.site.addresses.at(machine)});
  return members;
}

void Neighbours::start(SimulatedHost& host, const std::vector<Peer>& members) {
  host.setup.members = members;
  host.start();
  fleet_.run_until([&host] { return host.is_member(); }, kPatience);
}

void Neighbours::found(std::size_t count, const std::vector<Peer>& members) {
  for (std::size_t i = 0; i < count; ++i) start(fleet_.neighbours.at(i), members);
  SimulatedHost& first = fleet_.neighbours.front();
  if (first.cluster() == nullptr) return;
  static_cast<void>(fleet_.await([&](const auto& done) {
    first.cluster()->placer().run(placement::Create{{kGroupOfNeighbours}, count}, kPatience, done);
  }));
  fleet_.site.ledger.expect_other_cluster(first.placement());
  clients_.write(first, kGroupOfNeighbours);
  fleet_.run_for(1s);
}

void Neighbours::cut_off(NodeId machine, bool is_cut) {
  for (const SimulatedHost& each : is_neighbour(machine) ? fleet_.hosts : fleet_.neighbours) {
    fleet_.network.cut(machine, each.id(), is_cut);
    fleet_.network.cut(each.id(), machine, is_cut);
  }
}

void Neighbours::switch_off() {
  for (SimulatedHost& each : fleet_.neighbours) each.crash();
  fleet_.run_for(100ms);  // so that the others notice it at these addresses
  for (const auto& [machine, id] : fleet_.site.neighbours) fleet_.site.addresses[machine] = "switched-off";
}

// The mistakes.

void Neighbours::add_host_of_trial() {
  const std::vector<Peer> members = own_members();
  found(members.size(), members);
  SimulatedHost& caller = fleet_.any_host(random_);
  misadded_ = members.back().id;
  stage_.strike("operator.wrong_address", caller.id());
  if (random_.below(4) != 0) cut_off(fleet_.neighbours.back().id(), true);
  if (caller.cluster() != nullptr) caller.call(caller.cluster()->add(members.back(), 3s), [](const Expected<>&) {});
  fleet_.run_for(1s);
  cut_off(fleet_.neighbours.back().id(), false);
  for (int i = 0; i < 4; ++i) clients_.write(fleet_.neighbours.back(), kGroupOfNeighbours);
}

void Neighbours::run_earlier_cluster() {
  for (const auto& [machine, id] : fleet_.site.neighbours)
    fleet_.site.addresses[machine] = fleet_.site.addresses.at(id);
  found(kNeighbours, own_members());
  switch_off();
  fleet_.run_for(3s);  // no message of it is on its way any more
}

bool Neighbours::start_unwiped_machine() {
  const auto has_begun = [](const SimulatedHost& each) { return each.status({}).commit != LogIndex{}; };
  if (std::none_of(fleet_.hosts.begin(), fleet_.hosts.end(), has_begun)) return false;
  SimulatedHost& machine = fleet_.neighbours.at(random_.below(kNeighbours));
  displaced_ = machine.setup.id;
  stage_.strike("operator.unwiped_machine", displaced_);
  faults_.hold_down(displaced_, 1h);
  fleet_.run_for(100ms);
  fleet_.site.addresses[machine.id()] = fleet_.site.addresses.at(displaced_);
  machine.start();
  return true;
}

bool Neighbours::bootstrap_beside_cluster() {
  faults_.heal();
  SimulatedHost& real = fleet_.host(fleet_.neighbours.back().setup.id);
  const auto has_placement = [&real] { return real.is_member() && real.status({}).commit != LogIndex{}; };
  if (!fleet_.run_until(has_placement, 1s) || calls_.removed.contains(real.id())) return false;
  stage_.strike("operator.second_bootstrap", real.id());
  std::vector<Peer> members = own_members();
  members.back().address = fleet_.site.addresses.at(real.id());
  cut_off(real.id(), true);
  try_to_found(members);
  cut_off(real.id(), false);
  expect_no_bootstrap();
  return true;
}

void Neighbours::bootstrap_beside_import(GroupId group) {
  const std::vector<Peer> members = own_members();
  SimulatedHost& survivor = fleet_.neighbours.back();
  stage_.strike("operator.import", survivor.id());
  for (SimulatedHost& each : fleet_.neighbours) start(each, members);
  static_cast<void>(fleet_.await([&](const auto& done) { calls_.restore(survivor, group, done); }));
  fleet_.run_until([&] { return survivor.status({}).commit != LogIndex{}; }, kPatience);
  fleet_.site.ledger.expect_other_cluster(survivor.placement());
  clients_.write(survivor, group);
  fleet_.run_for(1s);
  for (SimulatedHost& each : fleet_.neighbours) each.crash();
  fleet_.run_for(3s);  // a late message would tell the empty hosts of their cluster
  fleet_.destroy_data([this] {
    for (std::size_t i = 0; i < 2; ++i) {
      fleet_.neighbours.at(i).machine.disk.restore({});
      fleet_.site.meetings.allow_leaving(fleet_.neighbours.at(i).id());
    }
  });
  try_to_found(members);
  start(survivor, members);
  expect_no_bootstrap();
}

void Neighbours::try_to_found(const std::vector<Peer>& members) {
  for (std::size_t i = 0; i < 2; ++i) start(fleet_.neighbours.at(i), members);
  if (hosting::HostCluster* const first = fleet_.neighbours.front().cluster())
    first->placer().run(placement::Create{{kGroupOfNeighbours}, 2}, kMeetingTime, [](const Expected<>& /*done*/) {});
  expect_no_bootstrap();
}

void Neighbours::expect_no_bootstrap() {
  const auto leads = [](const SimulatedHost& each) { return each.status({}).role == Role::leader; };
  const auto empty = fleet_.neighbours.begin();
  if (fleet_.run_until([&] { return std::any_of(empty, empty + 2, leads); }, kMeetingTime))
    stage_.fail("iM16", "two empty hosts have bootstrapped without their third first host");
}

void Neighbours::end() {
  if (displaced_ != NodeId{} || random_.below(2) == 0) switch_off();
  faults_.release(std::exchange(displaced_, {}));
  if (misadded_ != NodeId{}) calls_.removed.insert(misadded_);
}

}  // namespace libraft::testkit::placed
