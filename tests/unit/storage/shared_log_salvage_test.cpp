// A group of an open shared log shows what is intact, and replaces its log atomically.
#include "shared_log_fixture.hpp"

#include <libraft/salvage.hpp>

#include <fmt/format.h>

#include <optional>
#include <utility>

namespace libraft::test::shared_logs {
namespace {

/// All writes of begin_with_log() fit into one file.
constexpr std::uint64_t kFileBytes = 48u << 10;

std::vector<Entry> numbered(std::uint64_t first, std::uint64_t last) {
  std::vector<Entry> entries;
  for (std::uint64_t index = first; index <= last; ++index) {
    entries.push_back(testkit::sample_entry(index, 1, "entry " + std::to_string(index) + std::string(300, '.')));
  }
  return entries;
}

testkit::StorageCommand appending(std::uint64_t first, std::uint64_t last) {
  testkit::StorageCommand command;
  command.entries = numbered(first, last);
  return command;
}

/// The group 1 has the entries 3 to 9 in records of three entries, and a snapshot at 4. The group 2 is a bystander.
void begin_with_log(Groups& groups) {
  groups.open();
  groups.run(2, Do().format());
  groups.run(2, Do().entries(1, 3, 1));
  groups.run(1, Do().format());
  groups.run(1, Do().hard_state(2, NodeId{3}));
  groups.run(1, Do().memo("kept"));
  for (const std::uint64_t first : {1u, 4u, 7u}) groups.run(1, appending(first, first + 2));
  groups.run(1, Do().snapshot(4, 1, "the state").start(2, 1));
}

struct Plan {
  std::optional<testkit::SnapshotData> snapshot;
  LogId start;
  std::vector<Entry> entries;
  LogLoss loss;
};

std::error_code rebuild(Storage& storage, const Plan& plan) {
  const auto salvage = storage.salvage();
  if (!salvage) return salvage.error();
  std::unique_ptr<SnapshotWriter> writer;
  if (plan.snapshot) {
    writer = (*salvage)->create_snapshot(plan.snapshot->meta).value();
    if (const auto error = writer->write(plan.snapshot->bytes)) return error;
    if (const auto error = writer->finish(plan.snapshot->meta)) return error;
  }
  std::vector<Entry> rest = plan.entries;
  const auto next_entries = [&rest]() -> Result<std::vector<Entry>> { return std::exchange(rest, {}); };
  return (*salvage)->rebuild({std::move(writer), plan.start, next_entries, plan.loss});
}

void require_log(Groups& groups, const Plan& plan) {
  const auto seen = groups.observe(1);
  REQUIRE(seen);
  CHECK(seen->recovered->start == plan.start);
  CHECK(seen->entries == plan.entries);
  CHECK(seen->recovered->hard_state == HardState{{2}, NodeId{3}});
  CHECK(seen->recovered->memo == "kept");
  CHECK(seen->recovered->loss.last == plan.loss.last);
  CHECK(groups.observe(2).value() == groups.models[2].expected());
}

}  // namespace

TEST_CASE("the salvage of a group names its unreadable entries, and a rebuild rids the shared log of the damage") {
  Groups groups(kFileBytes);
  begin_with_log(groups);
  const std::string path = groups.damage("entry 5");
  Salvage& salvage = *groups[1].salvage().value();
  CHECK(groups.log->remove(GroupId{1}) == errc::locked);
  CHECK(salvage.damage().unreadable == std::vector{IndexRange{{4}, {6}}});
  CHECK(mentions(salvage.damage().description, path + ": byte "));
  RecoveredState state = salvage.damage().state;
  state.log_bytes = 1;
  CHECK(state == groups.models[1].expected().recovered);
  CHECK(salvage.read({3}, {9}, SIZE_MAX).value() == numbered(3, 3));
  CHECK(salvage.read({6}, {9}, SIZE_MAX).error() == errc::corrupt_data);
  for (int i = 0; i < 2; ++i) groups.run(2, Do().idle());  // moves the intact records
  CHECK(salvage.read({7}, {9}, SIZE_MAX).value() == numbered(7, 9));
  CHECK(groups[1].open().error() == errc::corrupt_data);

  Plan plan{std::nullopt, {{2}, {1}}, numbered(3, 9), {}};
  SECTION("with all entries") {}
  SECTION("with a start within the damaged record") {
    plan = {std::nullopt, {{4}, {1}}, numbered(5, 9), {}};
  }
  SECTION("with an end before the damaged record") {
    plan = {std::nullopt, {{2}, {1}}, numbered(3, 3), {{{9}, {1}}}};
  }
  SECTION("with a snapshot beyond the log") {
    plan = {testkit::sample_snapshot(20, 2, "newer"), {{20}, {2}}, {}, {}};
  }
  REQUIRE(!rebuild(groups[1], plan));
  require_log(groups, plan);
  groups.run(2, Do().idle());
  CHECK(!groups.disk.contents(path));
  groups.crash(0);
  groups.open();
  require_log(groups, plan);
}

TEST_CASE("a group of the shared log reports the loss of a rebuild until its log has caught up") {
  Groups groups(kFileBytes);
  begin_with_log(groups);
  groups.run(3, Do().format());
  const LogLoss loss{{{9}, {1}}, true};
  REQUIRE(!rebuild(groups[1], {std::nullopt, {{2}, {1}}, numbered(3, 6), loss}));
  groups.outlive_files(3);
  groups.open();
  CHECK(groups[1].open().value()->loss == loss);
  REQUIRE(!perform(groups[1], appending(7, 8)));
  groups.open();
  CHECK(groups[1].open().value()->loss == LogLoss{loss.last, false});
  REQUIRE(!perform(groups[1], appending(9, 9)));
  groups.open();
  CHECK(groups[1].open().value()->loss == LogLoss{});
}

TEST_CASE("a crash during the rebuild of a group leaves its old log or its new one") {
  Groups groups(kFileBytes);
  begin_with_log(groups);
  groups.run(3, Do().format());
  const Plan old{std::nullopt, {{2}, {1}}, numbered(3, 9), {}};
  Plan plan{std::nullopt, {}, numbered(1, 8), {}};
  SECTION("from the first entry on, without the damaged snapshot") {
    groups.damage("the state");
  }
  SECTION("behind an older snapshot") {
    plan = {testkit::sample_snapshot(1, 1, "older"), {{1}, {1}}, numbered(2, 9), {}};
  }
  SECTION("behind a newer snapshot") {
    groups.damage("the state");
    plan = {testkit::sample_snapshot(8, 1, "newer"), {{8}, {1}}, numbered(9, 9), {}};
  }
  const bool had_snapshot = groups[1].salvage().value()->damage().state.snapshot.has_value();
  groups.close();
  const testkit::DiskImage before = groups.disk.image();
  for (std::uint64_t attempt = 0;; ++attempt) {
    constexpr std::uint64_t kSeeds = 24;
    INFO("attempt " << attempt);
    groups.close();
    groups.disk.restore(before);
    groups.open();
    Storage& storage = groups[1];
    groups.disk.power_off_at(groups.disk.calls() + 1 + attempt / kSeeds);
    const bool is_done = !rebuild(storage, plan);
    groups.crash(attempt % kSeeds);
    groups.open();

    Salvage& salvage = *groups[1].salvage().value();
    const RecoveredState state = salvage.damage().state;
    const Plan& found = state.start == plan.start || is_done ? plan : old;
    REQUIRE(state.start == found.start);
    REQUIRE(salvage.read(next(state.start.index), state.last.index, SIZE_MAX).value() == found.entries);
    if (had_snapshot || &found == &plan) REQUIRE(salvage.damage().description.empty());

    REQUIRE(!rebuild(groups[1], plan));
    if (attempt % kSeeds == 1) groups.outlive_files(3);
    groups.open();
    require_log(groups, plan);
    if (is_done) break;
  }
}

TEST_CASE("a group of the shared log verifies a large snapshot when it opens") {
  Groups groups(kFileBytes);
  begin_with_log(groups);
  groups.run(1, Do().snapshot(5, 1, fmt::format("{:.>{}}", "the end", 1u << 20)));
  const std::string path = groups.damage("the end");
  CHECK(groups[1].open().error() == errc::corrupt_data);
  const Damage& damage = groups[1].salvage().value()->damage();
  CHECK(!damage.state.snapshot);
  CHECK(mentions(damage.description, path));
}

TEST_CASE("the rebuild of a group refuses a log that is not its own, and changes nothing") {
  Groups groups(kFileBytes);
  begin_with_log(groups);
  const Entry other = testkit::sample_entry(3, 2, "of another term");
  for (const Plan& plan :
       {Plan{std::nullopt, {{2}, {1}}, {other}, {}}, Plan{std::nullopt, {{2}, {1}}, numbered(3, 10), {}},
        Plan{std::nullopt, {{2}, {1}}, numbered(4, 9), {}}, Plan{std::nullopt, {{5}, {1}}, numbered(6, 9), {}}}) {
    CHECK(rebuild(groups[1], plan) == errc::invalid_argument);
    CHECK(!groups[1].error_detail().empty());
  }
  groups.verify_after_crash();
  CHECK(groups[5].salvage().error() == errc::corrupt_data);
}

}  // namespace libraft::test::shared_logs
