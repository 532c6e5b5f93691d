// The shared log copies the records of groups forward and deletes old files, and no crash meanwhile changes a group.
#include "shared_log_survivors.hpp"

#include <optional>
#include <random>
#include <set>

#include "support/slow_build.hpp"

namespace libraft::test::shared_logs {
namespace {

constexpr std::uint64_t kBusy = 99;

struct Step {
  std::uint64_t group = 0;
  std::optional<testkit::StorageCommand> command;  ///< without it, the group is removed
};

std::error_code take(Groups& groups, const Step& step) {
  return step.command ? groups.attempt(step.group, *step.command) : groups.remove(step.group);
}

/// After a crash in `step`, its group may have any state on the way. The model takes the one that it has.
void adopt_outcome(Groups& groups, const Step& step) {
  testkit::StorageModel& model = groups.models[step.group];
  const auto seen = groups.observe(step.group);
  REQUIRE(seen);
  for (const auto& state : step.command ? model.prefixes(*step.command) : std::vector{model, testkit::StorageModel()}) {
    if (state.expected() == *seen) model = state;
  }
}

/// Cuts the power at each file call of the steps, and tries many of the states that it can leave.
void crash_at_each_call(Groups& groups, const std::vector<Step>& steps) {
  constexpr std::uint64_t kSeeds = kIsSlowBuild ? 3 : 8;
  groups.close();
  const testkit::DiskImage before = groups.disk.image();
  const auto models = groups.models;
  for (std::uint64_t call = 1;; ++call) {
    INFO("call " << call);
    groups.close();
    groups.disk.restore(before);
    groups.models = models;
    groups.open();
    for (const Step& step : steps) static_cast<void>(groups[step.group]);
    groups.disk.power_off_at(groups.disk.calls() + call);
    const auto failed =
        std::find_if(steps.begin(), steps.end(), [&](const Step& step) { return bool(take(groups, step)); });
    if (!groups.disk.power_is_off()) {
      groups.disk.clear_faults();
      REQUIRE(failed == steps.end());
      return;
    }
    groups.close();
    groups.disk.clear_faults();
    const testkit::DiskImage left = groups.disk.image();
    const auto acknowledged = groups.models;
    for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
      groups.close();
      groups.disk.restore(left);
      groups.disk.crash(seed < 2 ? seed : seed + kSeeds * call);
      groups.models = acknowledged;
      groups.open();
      if (failed != steps.end()) adopt_outcome(groups, *failed);
      groups.verify();
    }
  }
}

std::vector<Step> churning(std::size_t count) {
  return std::vector<Step>(count, Step{kBusy, Groups::churn()});
}

void begin_with_busy_group(Groups& groups) {
  groups.open();
  groups.run(kBusy, Do().format());
}

Step random_step(const Groups& groups, std::mt19937_64& random) {
  const std::uint64_t group = random() % 5;
  const auto found = groups.models.find(group);
  if (found == groups.models.end() || !found->second.is_formatted()) return {group, Do().format()};
  const testkit::StorageModel& model = found->second;
  const std::uint64_t last = model.last().index.value;
  const std::uint64_t covered = model.snapshot() ? model.snapshot()->meta.last.index.value : 0;
  const std::uint64_t term = std::max(model.hard_state().term.value, model.last().term.value) + 1;
  const std::uint64_t kind = random() % 40;
  if (kind == 0) return {group, std::nullopt};
  if (kind == 1 || covered > last) {
    const std::uint64_t beyond = std::max(last, covered) + 3;
    return {group,
            Do().snapshot(beyond, term, "installed").truncate(model.start().index.value + 1).start(beyond, term)};
  }
  if (kind < 5) return {group, Do().memo(std::string(random() % 900, 'm'))};
  if (kind < 8) return {group, Do().hard_state(term, NodeId{3})};
  if (kind < 10) return {group, Do().idle()};
  if (kind < 18 && last > covered) {
    const std::uint64_t index = covered + 1 + random() % (last - covered);
    if (kind < 14) return {group, Do().truncate(index).entries(index, index + random() % 3, term)};
    const LogId id = model.entries()[index - model.start().index.value - 1].id;
    return {group, Do().snapshot(index, id.term.value, "taken").start(index, id.term.value)};
  }
  // The group 0 is mostly idle.
  if (group == 0) return {group, Do()};
  return {group, Do().entries(last + 1, last + 1 + random() % 6, term - 1 + random() % 2)};
}

}  // namespace

TEST_CASE("an idle group does not keep old files of the shared log") {
  Groups groups;
  begin_with_busy_group(groups);
  groups.run(2, Do().format());
  groups.run(2, Do().hard_state(7, NodeId{1}));
  groups.outlive_files(kBusy);
  groups.run(1, Do().format());
  groups.run(1, Do().hard_state(3, NodeId{3}).entries(1, 4, 1).entries(5, 9, 3));
  groups.run(1, Do().snapshot(2, 1, "at 2").start(2, 1));
  groups.run(1, Do().memo("idle"));
  std::size_t most = 0;
  for (int i = 0; i < 200; ++i) {
    groups.run(kBusy, Groups::churn());
    most = std::max(most, groups.segments().size());
  }
  CHECK(most <= 5);
  groups.verify_after_crash();
}

TEST_CASE("the shared log copies nothing while its files hold mostly live entries") {
  Groups groups;
  groups.open();
  groups.run(1, Do().format());
  const std::string oldest = groups.segments().front();
  for (std::uint64_t index = 1; index <= 100; ++index) {
    groups.run(1, Do().entry(testkit::sample_entry(index, 1, std::string(8000, 'e'))));
  }
  CHECK(groups.segments().front() == oldest);
  CHECK(groups.segments().size() > 25);

  groups.run(1, Do().snapshot(100, 1, "all").start(100, 1));
  for (int i = 0; i < 10; ++i) groups.run(1, Do().idle());
  CHECK(groups.segments().size() <= 2);
  groups.verify_after_crash();
}

TEST_CASE("a crash during a rewrite of the shared log loses no entries") {
  Groups groups;
  begin_with_busy_group(groups);
  groups.run(1, Do().format());
  for (std::uint64_t index = 1; index <= 18; index += 3) {
    groups.run(1, Do().entries(index, index + 2, index));
    if (index % 2 == 0) groups.run(kBusy, Groups::churn());
  }
  const std::string newest = groups.segments().back();
  crash_at_each_call(groups, churning(12));
  CHECK(groups.segments().front() > newest);
}

TEST_CASE("a group survives the deletion of the file in which its rewrite began") {
  // The group is larger than one step of the rewrite and than one file, so its copies are spread over several files.
  Groups groups(600u << 10);
  begin_with_busy_group(groups);
  groups.run(1, Do().format());
  for (std::uint64_t index = 1; index <= 30; ++index) {
    groups.run(1, Do().entry(testkit::sample_entry(index, 1, std::string(30'000, static_cast<char>('a' + index)))));
  }
  std::set<std::string> oldest;
  for (int i = 0; i < 80; ++i) {
    groups.run(kBusy, Groups::churn(100'000));
    if (oldest.insert(groups.segments().front()).second) groups.verify_after_crash();
  }
  CHECK(oldest.size() > 8);
}

TEST_CASE("a rewrite keeps the entries that a torn write has copied only in part") {
  Groups groups(1u << 20);
  begin_with_busy_group(groups);
  groups.run(1, Do().format());
  for (std::uint64_t first = 1; first <= 20; first += 5) {
    Do batch;
    for (std::uint64_t index = first; index < first + 5; ++index) {
      batch.entry(testkit::sample_entry(index, 1, "entry " + std::to_string(index) + std::string(10'000, '.')));
    }
    groups.run(1, batch);
  }
  // The first copy ends within the second batch. Find the write with the copies, and tear it behind the first one.
  for (int i = 0; i < 100; ++i) {
    const testkit::DiskImage before = groups.disk.image();
    const std::uint64_t written = groups.disk.bytes_written();
    groups.run(kBusy, Groups::churn(100'000));
    if (groups.disk.bytes_written() - written < 300'000 || i < 15) continue;
    const std::string path = groups.segments().back();
    const std::string after = *groups.disk.contents(path);
    const std::size_t tear = after.rfind("entry 9.");
    REQUIRE(tear != std::string::npos);
    groups.close();
    groups.disk.restore(before);
    groups.disk.put(path, after.substr(0, tear));
    groups.open();
    CHECK(mentions(groups.log->error_detail(), "the last write is incomplete"));
    groups.verify();
    for (int more = 0; more < 30; ++more) groups.run(kBusy, Groups::churn(100'000));
    groups.verify_after_crash();
    return;
  }
  FAIL("the log has copied nothing");
}

TEST_CASE("the tombstone of a group never deletes the group that is created after it") {
  Groups groups;
  begin_with_busy_group(groups);
  groups.run(1, Do().format());
  groups.run(1, Do().hard_state(9, NodeId{3}).entries(1, 5, 9));
  groups.run(1, Do().snapshot(3, 9, "of the first life").start(3, 9));
  std::vector<Step> steps = churning(14);
  steps[3] = {1, std::nullopt};
  steps[4] = {1, Do().format()};
  steps[6] = {1, Do().hard_state(1, std::nullopt).entries(1, 2, 1)};
  crash_at_each_call(groups, steps);
  groups.outlive_files(kBusy);
  groups.verify_after_crash();
  CHECK(groups.models[1].last() == LogId{{2}, {1}});
  CHECK(groups.paths_with(".snapshot").empty());
}

TEST_CASE("a removed group stays away when a crash brings back a file that is older than its tombstone") {
  Groups groups;
  begin_with_busy_group(groups);
  groups.run(1, Do().format());
  groups.run(1, Do().entries(1, 5, 1));
  groups.run(1, Do().snapshot(3, 1, "at 3"));
  const std::string oldest = groups.segments().front();
  const std::string snapshot = groups.paths_with(".snapshot").at(0);
  const std::string snapshot_bytes = *groups.disk.contents(snapshot);
  while (groups.segments().size() == 1) groups.run(kBusy, Groups::churn());
  const std::string oldest_bytes = *groups.disk.contents(oldest);
  REQUIRE(!groups.remove(1));
  groups.outlive_files(kBusy);

  groups.crash(1);
  groups.disk.put(oldest, oldest_bytes);
  groups.disk.put(snapshot, snapshot_bytes);
  groups.open();
  groups.verify();
  CHECK(groups.log->groups() == std::vector{GroupId{kBusy}});
  CHECK(!groups.disk.contents(oldest));
  CHECK(!groups.disk.contents(snapshot));
}

TEST_CASE("a generation is not used again after all records of its group are gone") {
  Groups groups;
  begin_with_busy_group(groups);
  groups.run(1, Do().format());
  groups.run(1, Do().snapshot(3, 1, "of the first life").start(3, 1));
  const std::string path = groups.paths_with(".snapshot").at(0);
  const std::string bytes = *groups.disk.contents(path);
  REQUIRE(!groups.remove(1));
  groups.outlive_files(kBusy);
  groups.verify_after_crash();
  groups.run(1, Do().format());
  groups.disk.put(path, bytes);
  groups.verify_after_crash();
}

TEST_CASE("the shared log asks only the groups with many entries in its oldest file for a snapshot") {
  Groups groups(32u << 10);
  std::set<GroupId> asked;
  groups.options.on_snapshot_wanted = [&asked](GroupId group) { asked.insert(group); };
  groups.options.log_bytes_goal = 160'000;
  groups.open();
  for (const std::uint64_t group : {1u, 2u, 3u}) groups.run(group, Do().format());
  groups.run(1, Do().entries(1, 2, 1));
  const auto append = [&groups](std::uint64_t group, std::uint64_t first, std::uint64_t last) {
    for (std::uint64_t index = first; index <= last; ++index) {
      groups.run(group, Do().entry(testkit::sample_entry(index, 1, std::string(8000, 'e'))));
    }
  };
  append(2, 1, 10);
  CHECK(asked.empty());
  append(3, 1, 15);
  CHECK(asked == std::set{GroupId{2}});
}

TEST_CASE("after a salvage, the shared log asks a group for a snapshot once its node runs") {
  Groups groups(32u << 10);
  groups.may_be_damaged = true;
  groups.options.log_bytes_goal = 32'000;
  groups.open();
  for (const std::uint64_t group : {1u, 2u, 3u}) groups.run(group, Do().format());
  groups.run(1, Do().memo("to be damaged"));
  for (std::uint64_t index = 1; index <= 6; ++index) {
    for (const std::uint64_t group : {2u, 3u}) {
      groups.run(group, Do().entry(testkit::sample_entry(index, 1, std::string(8000, 'e'))));
    }
  }
  groups.close();
  const std::string oldest = groups.segments().front();
  groups.disk.overwrite(oldest, groups.disk.contents(oldest)->find("to be damaged"), "#");

  std::vector<GroupId> asked;
  groups.options.on_snapshot_wanted = [&asked](GroupId group) { asked.push_back(group); };
  groups.open();
  REQUIRE(mentions(groups.log->error_detail(), "The log keeps what is intact"));
  for (int turns = 0; turns < 5; ++turns) REQUIRE(!groups[1].tend());
  REQUIRE(groups.segments().front() != oldest);
  asked.clear();  // the other groups have no nodes yet

  for (int turns = 0; turns < 5; ++turns) REQUIRE(!groups[3].tend());
  CHECK(asked == std::vector{GroupId{3}});
}

TEST_CASE("groups that write and vanish at random keep their data through crashes") {
  for (std::uint64_t seed = 0; seed < (kIsSlowBuild ? 3 : 20); ++seed) {
    INFO("seed " << seed);
    std::mt19937_64 random(seed);
    Groups groups;
    groups.open();
    for (int crashes = 0; crashes < 15; ++crashes) {
      for (std::uint64_t group = 0; group < 5; ++group) static_cast<void>(groups[group]);
      groups.disk.power_off_at(groups.disk.calls() + 1 + random() % 400);
      Step step = random_step(groups, random);
      while (!take(groups, step)) step = random_step(groups, random);
      REQUIRE(groups.disk.power_is_off());
      groups.crash(random());
      groups.open();
      adopt_outcome(groups, step);
      groups.verify();
    }
    CHECK(!groups.disk.contents("data/0000000000000001.wal"));
  }
}

TEST_CASE("groups that write and vanish at random keep what is intact through damage") {
  for (std::uint64_t seed = 0; seed < (kIsSlowBuild ? 2 : 12); ++seed) {
    INFO("seed " << seed);
    std::mt19937_64 random(seed);
    Survivors groups(4096);
    groups.run(kBusy, Do().format());
    if (seed % 2 == 0) groups.run(kBusy, Do().memo(std::string(3500, 'm')));  // the roster needs files
    for (int round = 0; round < 8; ++round) {
      for (int i = 0; i < 60; ++i) REQUIRE(!take(groups, random_step(groups, random)));
      groups.open();  // the mark has all memos and compactions
      for (int i = 0; i < 6; ++i) {
        const auto& [group, model] =
            *std::next(groups.models.begin(), static_cast<int>(random() % groups.models.size()));
        groups.append(group, std::max<std::uint64_t>(model.last().term.value + random() % 2, 1));
      }
      for (int start = 0; start < 2; ++start) {
        groups.crash(random());
        const std::vector<std::string> paths = groups.segments();
        const std::string& path = paths[random() % paths.size()];
        if (random() % 4 == 0) {
          groups.disk.erase(path);
        } else {
          groups.disk.overwrite(path, random() % groups.disk.contents(path)->size(),
                                std::string(1 + random() % 900, '#'));
        }
        groups.open();
        groups.examine();
        if (groups[kBusy].open()) groups.run(kBusy, Do().idle());  // moves the intact records
      }
      groups.repair();
    }
  }
}

}  // namespace libraft::test::shared_logs
