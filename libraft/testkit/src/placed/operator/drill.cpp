// Drill: puts a sound cluster into one lasting situation, and checks how it looks after itself.
//
//   iM11 a reader that holds the log misses nothing while all replicas of its group move
//   iM12 an operation ends, or names an obstacle that exists. A blocked callback or a failed restore is none.
//   iM13 a dead host is replaced, and gets its share back. One in maintenance leads nothing and is not replaced. One
//        without space gets no replica. One that crashes again and again counts as dead.
//   iM21 a rebalance succeeds only when no group could move to a host with two replicas fewer
//   iG2  garbage that outweighs all live records makes a log delete all older files
//   iL1  sleeping groups that lose the host of their leader elect another one without any request
#include "placed/actor.hpp"
#include "placed/routed_reader.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <set>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace libraft::testkit::placed {
namespace {

using namespace std::chrono_literals;

constexpr Duration kLasting = 1h;

/// Has no node. It only writes garbage.
constexpr GroupId kGarbageGroup{1000000};

/// Writes `bytes` that no group needs. The last file does not count for the cleaner, so a further one follows them.
std::error_code write_garbage(SharedLog& log, std::uint64_t bytes) {
  std::unique_ptr<Storage> storage = log.storage(kGarbageGroup);
  std::error_code error = storage->open().error();
  if (!error) error = storage->format({{}, kGarbageGroup, {}, {}}, {});
  for (std::uint64_t index = 1; index <= 2 && !error; ++index) {
    const std::vector<Entry> entries{
        {{{index}, {1}}, EntryKind::command, Bytes(std::string(index == 1 ? bytes : kLogSegmentBytes, 'g'))}};
    WriteBatch batch;
    batch.entries = entries;
    error = storage->write(batch);
  }
  storage.reset();
  return error ? error : log.remove(kGarbageGroup);
}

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

class Drill : private Actor {
 public:
  Drill(const Actors& actors, std::vector<NodeId> active) : Actor(actors, Draws::drill), active_(std::move(active)) {}

  void run() {
    if (active_.size() < kFactor || calls_.wanted.empty()) return;
    while (victim_ == NodeId{} || victim_ == witness_.id()) victim_ = any_active();
    // A run without an operator has one of the last six.
    std::uint64_t kind = random_.below(8);
    if (!stage_.has_operator || kind == 7) kind = 7 + random_.below(6);
    if (kind < 2 && witness_.setup.replace_after && active_.size() > kFactor) lose_host();
    if (kind == 2) maintain_host();
    if (kind == 3 || kind == 4) obstruct_operation();
    if (kind == 5 && calls_.wanted.contains(stage_.held_group) && active_.size() > kFactor) move_held_group();
    if (kind == 6 && unused_host() != NodeId{} && groups_of_victim() == groups_of_victim(true)) reuse_address();
    if (kind == 7) fail_over_in_sleep();
    if (kind == 8) renew_log();
    if (kind < 9 || unused_host() == NodeId{} || (kind == 9 && !witness_.setup.replace_after)) return;
    SimulatedHost& spare = fleet_.host(unused_host());
    if (const Expected<> done = add(calls_.addition_of(spare.id()).host); !done)
      return stage_.fail("iM12", "a new host is not added: " + done.error().reason);
    if (kind == 9) crash_again_and_again();
    if (kind == 10) block_callback(spare);
    if (kind == 11) fail_restore(spare);
    if (kind == 12) fill_slow_host(spare);
    faults_.heal();
  }

 private:
  void lose_host() {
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

  void maintain_host() {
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

  void obstruct_operation() {
    stage_.strike("drill.obstacle", victim_);
    bool is_full = random_.below(3) == 0;
    std::set<NodeId> troubled{victim_, any_active()};
    troubled.erase(witness_.id());
    for (const NodeId id : troubled)
      (is_full && id == victim_) ? fleet_.host(id).machine.disk.disk.fill(32u << 10) : faults_.hold_down(id, kLasting);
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

  void move_held_group() {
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

  void reuse_address() {
    stage_.strike("drill.new_id", victim_);
    const Peer successor{unused_host(), fleet_.site.addresses.at(victim_)};
    if (outcome_of(witness_.cluster()->add(successor, kPatience)).error_or(Failure()).error != errc::invalid_argument)
      return stage_.fail("iM12", fmt::format("host {} is added at the address of a running one", successor.id.value));
    faults_.hold_down(victim_, kLasting);
    fleet_.started.erase(victim_);
    fleet_.site.addresses[successor.id] = successor.address;
    Expected<> done = add(successor);
    if (done && !calls_.complete(placement::Remove{victim_})) done = failed({}, "its removal is refused");
    if (!done) stage_.fail("iM12", fmt::format("no new id replaces host {}: {}", victim_.value, reason_or_done(done)));
  }

  void fail_over_in_sleep() {
    const auto count = [this](GroupId group, const auto& holds) {
      return std::ranges::count_if(map()->find(group)->members.voters,
                                   [&](NodeId id) { return holds(id, fleet_.host(id).status(group)); });
    };
    const auto is_awake = [&](GroupId group) {
      return count(group, [](NodeId, const Status& status) { return !status.is_asleep; }) != 0;
    };
    if (!fleet_.poll([&] { return std::ranges::none_of(calls_.wanted, is_awake); }, 20s))
      return stage_.fail("iZ2", "idle groups do not fall asleep");
    stage_.strike("drill.sleeping_leader", victim_);
    const std::vector<GroupId> groups = replicated_on(victim_);
    const auto is_led = [&](GroupId group) {
      return count(group, [this](NodeId id, const Status& status) {
               return id != victim_ && status.role == Role::leader;
             }) != 0;
    };
    random_.below(2) == 0 ? fleet_.host(victim_).crash() : faults_.split({victim_}, {});
    if (!fleet_.poll([&] { return std::ranges::all_of(groups, is_led); }, 8s))
      stage_.fail("iL1",
                  fmt::format("a group was asleep when it lost host {}, and did not elect another leader in time",
                              victim_.value));
    faults_.heal();
  }

  /// The host then crashes, so that all its groups depend on the copies.
  void renew_log() {
    stage_.strike("drill.garbage", victim_);
    SimulatedHost& host = fleet_.host(victim_);
    const auto segments = [&host] {
      std::vector<std::string> paths = host.machine.disk.files_with(kLogFolder);
      std::erase_if(paths, [](const std::string& path) { return !path.ends_with(".wal"); });
      return paths;
    };
    const std::vector<std::string> old = segments();
    std::uint64_t bytes = 0;
    for (const std::string& path : old) bytes += host.machine.disk.disk.files().contents(path).value_or("").size();
    // Copies are larger than their originals, and the groups go on writing.
    const std::error_code error = write_garbage(*host.process()->logs().front(), 3 * bytes + 4 * kLogSegmentBytes);
    host.process()->poll();
    if (error || !fleet_.poll([&] { return old.empty() || segments().front() > old.back(); }, 20s))
      stage_.fail("iG2", fmt::format("the log of host {} keeps its old files, although it is mostly garbage ({})",
                                     victim_.value, error.message()));
    host.crash();
    faults_.heal();
  }

  // These have a host that has just joined.
  /// The host is down for four fifths of the time, and never for HostSetup::replace_after.
  void crash_again_and_again() {
    stage_.strike("drill.crash_loop", victim_);
    const Duration replace_after = witness_.setup.replace_after.value_or(Duration());
    const Duration down = std::min<Duration>(replace_after / 2, 1200ms);
    const auto is_replaced = [&] {
      if (groups_of_victim(true).empty()) return true;
      fleet_.host(victim_).crash();
      calls_.between_attempts();
      fleet_.run_for(down);
      faults_.start(victim_);
      return false;
    };
    if (!fleet_.poll(is_replaced, 4 * replace_after + 20s, down / 4))
      stage_.fail("iM13", fmt::format("host {} is in a crash loop, and is not replaced", victim_.value));
  }

  /// The leader of the placement deletes a replica, and the callback does not return. Another replica must still move.
  void block_callback(SimulatedHost& spare) {
    SimulatedHost* const leader = fleet_.placement_leader();
    const std::vector<GroupId> own = leader != nullptr ? replicated_on(leader->id()) : std::vector<GroupId>();
    std::vector<GroupId> others = replicated_on({});
    if (own.empty() || others.size() < 2) return;
    stage_.strike("drill.blocked_callback", leader->id());
    const std::uint64_t& blocked = stage_.marks["host_callback_blocked"];
    leader->machine.callback_time = kLasting;
    if (random_.below(2) == 0) {
      calls_.ask(witness_, placement::Move{own.front(), leader->id(), spare.id()});
    } else {
      calls_.give_up(own.front());
      calls_.ask(witness_, placement::Delete{{own.front()}});
    }
    fleet_.run_until([&blocked, before = blocked] { return blocked != before; }, 10s);
    std::erase(others, own.front());
    std::vector<NodeId> voters = map()->find(others.front())->members.voters;
    std::erase(voters, leader->id());
    const Expected<> done =
        outcome_of(witness_.cluster()->run(placement::Move{others.front(), any_of(voters), spare.id()}, 20s));
    if (!done && done.error().error != errc::invalid_argument)
      stage_.fail("iM12", fmt::format("a callback on host {} holds up the move of another replica: {}",
                                      leader->id().value, done.error().reason));
    leader->crash();
  }

  void fail_restore(SimulatedHost& spare) {
    const std::vector<GroupId> groups = replicated_on(victim_);
    if (groups.empty()) return;
    stage_.strike("drill.failed_restore", spare.id());
    for (int i = 0; i < 16; ++i) clients_.write(witness_, groups.front());
    spare.machine.restore_failures = 1;
    const Expected<> done =
        outcome_of(witness_.cluster()->run(placement::Move{groups.front(), victim_, spare.id()}, kPatience));
    if (spare.machine.restore_failures != 0) return;  // the move was refused, or has needed no snapshot
    ++stage_.marks["host_restore_failed"];
    if (!done) stage_.fail("iM12", "a move does not end after one failed restore: " + done.error().reason);
  }

  void fill_slow_host(SimulatedHost& spare) {
    stage_.strike("drill.slow_host", spare.id());
    spare.machine.callback_time = random_.between(500ms, 4s);
    const Expected<> done = outcome_of(witness_.cluster()->run(placement::Rebalance{}, kPatience));
    if (!done) return stage_.fail("iM12", "a rebalance does not end with a slow host: " + done.error().reason);
    if (!spare.setup.zone.empty()) return;  // the zones come first
    const std::vector<GroupId> own = replicated_on(spare.id());
    const std::shared_ptr<const placement::ClusterMap> present = map();
    const auto replicas_on = [&present](NodeId host) { return present->groups.use_of(host).planned; };
    for (const GroupId group : replicated_on({})) {
      for (const NodeId voter : present->find(group)->members.voters) {
        if (std::ranges::contains(own, group) || replicas_on(voter) < replicas_on(spare.id()) + 2) continue;
        stage_.fail(
            "iM21",
            fmt::format(
                "a rebalance has succeeded, but group {} could move from host {} with {} replicas to host {} with {}",
                group.value, voter.value, replicas_on(voter), spare.id().value, replicas_on(spare.id())));
      }
    }
  }

  /// Starts `host` for the first time, and asks for its addition.
  [[nodiscard]] Expected<> add(const Peer& host) {
    fleet_.host(host.id).setup.members = {calls_.addition_of(witness_.id()).host, host};
    faults_.start(host.id);
    return outcome_of(witness_.cluster()->add(host, kPatience));
  }

  /// Returns the groups with all voters that a host has, or that any has if `host` is zero.
  [[nodiscard]] std::vector<GroupId> replicated_on(NodeId host) const {
    std::vector<GroupId> groups;
    const std::shared_ptr<const placement::ClusterMap> present = map();
    for (const GroupId id : calls_.wanted) {
      const std::vector<NodeId>& voters = present->find(id)->members.voters;
      if (voters.size() >= kFactor && (host == NodeId{} || std::ranges::contains(voters, host))) groups.push_back(id);
    }
    return groups;
  }

  [[nodiscard]] placement::Operation draw_operation() {
    const GroupId group = any_of(calls_.wanted);
    const std::vector<NodeId> voters = map()->find(group)->members.voters;
    const NodeId host = any_active();
    switch (random_.below(5)) {
      case 0:
        return placement::Move{group, any_of(voters), host};
      case 1:
        calls_.resized.insert(group);
        return placement::Resize{{group}, voters.size() < kFactor ? voters.size() : kFactor + 1};
      case 2:
        return placement::SetMaintenance{host, true};
      case 3:
        return placement::Rebalance{};
      default:
        return placement::Remove{host != witness_.id() ? host : victim_};
    }
  }

  void check_obstacle(const std::string& reason, const std::set<NodeId>& troubled) {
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

  /// Waits for the end of a call on `witness_`.
  [[nodiscard]] Expected<> outcome_of(
      task::Task<Expected<>> call, const std::function<void()>& after_event = [] {}) {
    Expected<> outcome =
        fleet_.await([&](const auto& done) { witness_.call(std::move(call), done); }, 2 * kPatience, after_event);
    stage_.trace(fmt::format("the call on host {}: {}", witness_.id().value, reason_or_done(outcome)));
    return outcome;
  }

  /// Looks at `condition` now and then, and reports `complaint` if it does not come true.
  void expect(const std::function<bool()>& condition, std::string_view complaint) {
    for (Duration waited{}; !condition(); waited += 500ms) {
      if (waited >= kPatience) return stage_.fail("iM13", fmt::format("host {} {}", victim_.value, complaint));
      clients_.send(witness_, {1 + random_.below(kGroups)});
      calls_.between_attempts();
      fleet_.run_for(500ms);
    }
  }

  [[nodiscard]] std::shared_ptr<const placement::ClusterMap> map() const {
    return witness_.cluster()->placer().map().copy();
  }

  /// Leaves out the groups with one voter if `are_replicated`.
  [[nodiscard]] std::set<GroupId> groups_of_victim(bool are_replicated = false) const {
    std::set<GroupId> groups;
    const std::shared_ptr<const placement::ClusterMap> present = map();
    for (const auto& [id, group] : present->groups) {
      if (group.needs(victim_) && (!are_replicated || group.members.voters.size() >= kFactor)) groups.insert(id);
    }
    return groups;
  }

  [[nodiscard]] NodeId any_active() { return any_of(active_); }
  /// Returns a host that the cluster has never had, or zero.
  [[nodiscard]] NodeId unused_host() const {
    for (const SimulatedHost& host : fleet_.hosts) {
      if (host.lives() == 0 && map()->find(host.id()) == nullptr) return host.id();
    }
    return {};
  }

  std::vector<NodeId> active_;
  SimulatedHost& witness_ = fleet_.host(any_active());  // no fault strikes it
  NodeId victim_;
};

}  // namespace

void run_drill(const Actors& actors, std::vector<NodeId> active) {
  Drill(actors, std::move(active)).run();
}

}  // namespace libraft::testkit::placed
