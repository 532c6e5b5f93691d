#include "placed/operator/drill.hpp"

#include "placed/routed_reader.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <sstream>
#include <utility>

namespace libraft::testkit::placed {
namespace {

using namespace std::chrono_literals;

constexpr Duration kLasting = 1h;

/// Returns the numbers that follow the word "host" or "hosts", behind the first sentence.
std::set<NodeId> hosts_blamed_in(const std::string& reason) {
  std::set<NodeId> hosts;
  std::istringstream words(reason.substr(std::min(reason.find(". "), reason.size())));
  bool follows_host = false;
  for (std::string word; words >> word;) {
    const bool is_number = word.front() >= '1' && word.front() <= '9';
    if (follows_host && is_number) hosts.insert({std::stoull(word)});
    if (!is_number) follows_host = word == "host" || word == "Host" || word == "hosts";
  }
  return hosts;
}

}  // namespace

Drill::Drill(const Incident::Actors& actors, std::vector<NodeId> active)
    : fleet_(actors.fleet),
      stage_(fleet_.stage),
      faults_(actors.faults),
      calls_(actors.calls),
      clients_(actors.clients),
      random_(stage_.stream(Draws::drill)),
      active_(std::move(active)) {}

void Drill::run() {
  if (active_.size() < kFactor || calls_.wanted.empty()) return;
  while (victim_ == NodeId{} || victim_ == witness_.id()) victim_ = any_active();
  const std::uint64_t kind = random_.below(8);
  if (kind < 2 && witness_.setup.replace_after && active_.size() > kFactor) lose_host();
  if (kind == 2) maintain_host();
  if (kind == 3 || kind == 4) obstruct_operation();
  if (kind == 5 && calls_.wanted.contains(stage_.held_group) && active_.size() > kFactor) move_held_group();
  if (kind == 6 && unused_host() != NodeId{} && groups_of_victim() == groups_of_victim(true)) reuse_address();
}

// The situations.

void Drill::lose_host() {
  stage_.strike("drill.dead_host", victim_);
  random_.below(2) == 0 ? faults_.hold_down(victim_, kLasting) : faults_.split({victim_}, kLasting);
  expect([this] { return groups_of_victim(true).empty() && map()->find(victim_)->is_dead; }, "is not replaced");
  const LogIndex rebalanced = map()->rebalanced;
  faults_.release();
  faults_.heal();
  expect(
      [&] {
        return !map()->find(victim_)->is_dead && map()->rebalance == LogIndex{} && map()->rebalanced != rebalanced;
      },
      "has returned, and no rebalance has followed");
}

void Drill::maintain_host() {
  stage_.strike("drill.maintenance", victim_);
  calls_.complete(placement::SetMaintenance{victim_, true});
  calls_.complete(placement::Rebalance{});
  fleet_.run_for(2s);  // for a preferred leader to return
  const std::set<GroupId> groups = groups_of_victim(true);
  for (const GroupId group : groups) {
    if (fleet_.host(victim_).status(group).role == Role::leader)
      stage_.fail("iM13", fmt::format("host {} leads group {} in its maintenance", victim_.value, group.value));
  }
  faults_.hold_down(victim_, kLasting);
  fleet_.run_for(witness_.setup.replace_after.value_or(0s) + 2s);
  if (groups_of_victim(true) != groups)
    stage_.fail("iM13", fmt::format("host {} is replaced in its maintenance", victim_.value));
  faults_.release();
  faults_.heal();
  calls_.complete(placement::SetMaintenance{victim_, false});
}

void Drill::obstruct_operation() {
  stage_.strike("drill.obstacle", victim_);
  bool is_full = random_.below(3) == 0;
  std::set<NodeId> troubled{victim_, any_active()};
  troubled.erase(witness_.id());
  for (const NodeId id : troubled)
    is_full&& id == victim_ ? fleet_.host(id).machine.disk.disk.fill(32u << 10) : faults_.hold_down(id, kLasting);
  // The victim may free space by itself, as when its log deletes a file. Each of its folders counts as a volume.
  SimulatedHost& victim = fleet_.host(victim_);
  const auto watch_space = [&] {
    const std::uint64_t ample = (96u << 10) / (1 + victim.setup.more_folders.size());
    is_full = is_full && victim.machine.disk.disk.files().free_bytes(victim.setup.folder).value() < ample;
    return false;
  };
  fleet_.run_until(watch_space, 3s);
  const std::set<GroupId> before = groups_of_victim();
  const Expected<> done = outcome_of(witness_.cluster()->run(draw_operation(), 12s), watch_space);
  if (!done && done.error().error == errc::timeout) check_obstacle(done.error().reason, troubled);
  for (const GroupId group : is_full ? groups_of_victim() : before) {
    if (!before.contains(group) && map()->find(group)->members.has(victim_))
      stage_.fail("iM13", fmt::format("host {} gets group {} without the space for it", victim_.value, group.value));
  }
  faults_.release();
  faults_.heal();
  calls_.complete(placement::Cancel{});
}

void Drill::move_held_group() {
  const GroupId group = stage_.held_group;
  stage_.strike("drill.held_feed", witness_.id());
  clients_.write(witness_, group);
  RoutedReader reader(fleet_, group);
  reader.skip();
  reader.hold(witness_);
  fleet_.run_for(2s);
  // The oldest replica moves, until the new ones have moved on too. A host that keeps an old one takes no other.
  std::vector<NodeId> queue = active_;
  const std::size_t voters = map()->find(group)->members.voters.size();
  std::stable_partition(queue.begin(), queue.end(), [&](NodeId host) { return map()->find(group)->needs(host); });
  for (std::size_t move = 0; move < 2 * voters; ++move) {
    for (int i = 0; i < 16; ++i) clients_.write(witness_, group);
    const placement::Move next{group, queue.at(move % queue.size()), queue.at((move + voters) % queue.size())};
    if (!outcome_of(witness_.cluster()->run(next, 3s))) break;
  }
  fleet_.run_for(1s);
  if (const std::error_code error = reader.catch_up(fleet_.host(victim_)))
    stage_.fail("iM11",
                fmt::format("the reader of group {} has held the log in vain: {}", group.value, error.message()));
}

void Drill::reuse_address() {
  stage_.strike("drill.new_id", victim_);
  const Peer successor{unused_host(), fleet_.site.addresses.at(victim_)};
  if (outcome_of(witness_.cluster()->add(successor, kPatience)).error_or(Failure()).error != errc::invalid_argument)
    return stage_.fail("iM12", fmt::format("host {} is added at the address of a running one", successor.id.value));
  faults_.hold_down(victim_, kLasting);
  fleet_.started.erase(victim_);
  fleet_.site.addresses[successor.id] = successor.address;
  fleet_.host(successor.id).setup.members = {calls_.addition_of(witness_.id()).host, successor};
  faults_.start(successor.id);
  Expected<> done = outcome_of(witness_.cluster()->add(successor, kPatience));
  if (done && !calls_.complete(placement::Remove{victim_})) done = failed({}, "its removal is refused");
  if (!done) stage_.fail("iM12", fmt::format("no new id replaces host {}: {}", victim_.value, reason_or_done(done)));
}

// Operations.

placement::Operation Drill::draw_operation() {
  const GroupId group =
      *std::next(calls_.wanted.begin(), static_cast<std::ptrdiff_t>(random_.below(calls_.wanted.size())));
  const std::vector<NodeId> voters = map()->find(group)->members.voters;
  const NodeId host = any_active();
  switch (random_.below(5)) {
    case 0:
      return placement::Move{group, voters.at(random_.below(voters.size())), host};
    case 1:
      return placement::Resize{{group}, voters.size() < kFactor ? voters.size() : kFactor + 1};
    case 2:
      return placement::SetMaintenance{host, true};
    case 3:
      return placement::Rebalance{};
    default:
      return placement::Remove{host != witness_.id() ? host : victim_};
  }
}

void Drill::check_obstacle(const std::string& reason, const std::set<NodeId>& troubled) {
  ++stage_.marks["placed_obstacle_named"];
  const auto lacks_quorum = [&troubled](const std::vector<Peer>& voters) {
    const auto is_troubled = [&troubled](const Peer& voter) { return troubled.contains(voter.id); };
    return !voters.empty() && 2 * std::count_if(voters.begin(), voters.end(), is_troubled) >= std::ssize(voters);
  };
  const Configuration own = witness_.status({}).configuration;
  std::set<NodeId> blamed = hosts_blamed_in(reason);
  bool exists = !blamed.empty();
  // A durable state that is set aside may be in the way of a new replica.
  std::erase_if(blamed, [&](NodeId id) {
    if (troubled.contains(id)) return true;
    const auto items = fleet_.host(id).local()->records.set_aside().items();
    return std::any_of(items.begin(), items.end(), [](const auto& item) { return item.is_in_the_way; });
  });
  if (reason.starts_with("waiting for a majority"))
    exists = lacks_quorum(own.voters) || lacks_quorum(own.outgoing_voters);
  if (!exists || !blamed.empty())
    stage_.fail("iM12", "an operation waits, and names no obstacle that exists: " + reason);
}

Expected<> Drill::outcome_of(task::Task<Expected<>> call, const std::function<void()>& after_event) {
  const auto result = std::make_shared<std::optional<Expected<>>>();
  witness_.call(std::move(call), [result](const Expected<>& outcome) { *result = outcome; });
  const auto has_ended = [&] {
    if (after_event) after_event();
    return result->has_value();
  };
  fleet_.run_until(has_ended, 2 * kPatience);
  Expected<> outcome = result->value_or(failed(errc::timeout, "the call does not return"));
  stage_.trace(fmt::format("the call on host {}: {}", witness_.id().value, reason_or_done(outcome)));
  return outcome;
}

// The cluster.

void Drill::expect(const std::function<bool()>& condition, std::string_view complaint) {
  for (Duration waited{}; !condition(); waited += 500ms) {
    if (waited >= kPatience) return stage_.fail("iM13", fmt::format("host {} {}", victim_.value, complaint));
    clients_.send(witness_, {1 + random_.below(kGroups)});
    calls_.between_attempts();
    fleet_.run_for(500ms);
  }
}

std::shared_ptr<const placement::ClusterMap> Drill::map() const {
  return witness_.cluster()->placer().map().copy();
}

std::set<GroupId> Drill::groups_of_victim(bool are_replicated) const {
  std::set<GroupId> groups;
  const std::shared_ptr<const placement::ClusterMap> present = map();
  for (const auto& [id, group] : present->groups) {
    if (group.needs(victim_) && (!are_replicated || group.members.voters.size() >= kFactor)) groups.insert(id);
  }
  return groups;
}

NodeId Drill::unused_host() const {
  for (const SimulatedHost& host : fleet_.hosts) {
    if (host.lives() == 0 && map()->find(host.id()) == nullptr) return host.id();
  }
  return {};
}

}  // namespace libraft::testkit::placed
