// A restored or recovered cluster begins above each index and term of the old one.
#include "base/index_bump.hpp"

#include "support/catch.hpp"
#include "support/slow_build.hpp"
#include "support/stored_list.hpp"
#include "wal_world.hpp"

#include <libraft/backup.hpp>
#include <libraft/storage/recover_cluster.hpp>

#include <chrono>
#include <memory>
#include <optional>
#include <span>
#include <string>

namespace libraft::test::index_bump {

using Time = std::chrono::system_clock::time_point;
constexpr Time kToday = std::chrono::sys_days(std::chrono::year(2027) / 1 / 1);

/// One node with a wal_storage. Its state machine is a StoredList of `kind`, or else a ListMachine.
class Single {
 public:
  explicit Single(std::optional<StoredList::Kind> kind = {}) {
    if (!kind) return;
    node().make_machine = [this, kind] { return std::make_unique<StoredList>(state_files, *kind); };
  }

  Member& node() { return world[1]; }
  std::unique_ptr<Storage> storage() { return wal_storage("/data", {.files = &world.disk(node())}); }
  template <class T>
  T& await(const Future<T>& future) {
    REQUIRE(world.run_until([&] { return future->calls == 1; }));
    REQUIRE(future->is_done());
    return future->value;
  }
  Applied submit(const std::string& command, std::uint64_t sequence, LogIndex since = {}) {
    SubmitOptions options;
    options.client = "ann";
    options.sequence = sequence;
    options.since = since;
    return await(node().submit(command, options));
  }
  std::string state() { return std::string(await(node().query("")).reply.view()); }
  std::string back_up() {
    auto [done, outcome] = make_request<Backup>();
    node().node->backup({}, std::move(done));
    Backup& backup = await(outcome);
    std::string bytes(backup.info().size, '\0');
    for (std::size_t at = 0; at < bytes.size();) at += backup.read(std::span(bytes).subspan(at)).value();
    return bytes;
  }
  void restore(const std::string& backup, Time now) {
    testkit::FaultFileSystem files;
    files.put("/backup", backup);
    REQUIRE(
        restore_backup(*files.open("/backup", OpenMode::read).value(), *storage(), {{{7}, {}, {1}, {77}}, {}, now}));
  }
  void recover(Single& old, Time now) {
    REQUIRE_FALSE(recover_cluster(*old.storage(), *storage(), {{7}, {77}, "", false, now}));
    state_files.restore(old.state_files.image());
  }

  testkit::FaultFileSystem state_files;
  WalWorld world{1};
};

static bool is_far_above(const Applied& later, const Applied& earlier, std::uint64_t indexes) {
  return later.index.value > earlier.index.value + indexes && later.term.value > earlier.term.value + 1000;
}

TEST_CASE("the start of a new cluster follows the clock, and is far above the old data with any clock") {
  const LogId young{{204}, {3}};
  const LogId first = base::bumped_start(young, kToday);
  CHECK(base::bumped_start(young, kToday + 1s) == LogId{{first.index.value + (1u << 22)}, {first.term.value + 256}});
  CHECK(base::bumped_start(first, kToday + 1s) == base::bumped_start(young, kToday + 1s));
  for (const Time now : {Time{}, kToday - 24h, kToday, kToday + 24h * 365 * 200}) {
    for (const LogId known : {young, first, LogId{{std::uint64_t{1} << 52}, {3}}}) {
      const LogId start = base::bumped_start(known, now);
      CHECK(start.index.value >= known.index.value + (std::uint64_t{1} << 39));
      CHECK(start.term.value >= known.term.value + (std::uint64_t{1} << 26));
      CHECK(start.index.value < std::uint64_t{1} << 53);
    }
  }
}

TEST_CASE("each restore of one backup begins above the clusters before it, and keeps the sessions") {
  Single old;
  old.world.start();
  const Applied first = old.submit("a", 1);
  const std::string backup = old.back_up();
  Applied last = old.submit("lost", 2);
  for (const Time now : {kToday, kToday + 1min}) {
    Single restored;
    restored.restore(backup, now);
    restored.world.start();
    CHECK(restored.submit("a", 1).index == first.index);
    const Applied next = restored.submit("b", 2, last.index);
    CHECK(is_far_above(next, last, 100'000'000));
    restored.world.restart(restored.node());
    CHECK(restored.submit("b", 2, last.index).index == next.index);
    CHECK(restored.state() == "a,b,");
    last = next;
  }
}

TEST_CASE("each recovery begins above the clusters before it, with any kind of state machine") {
  using Kind = StoredList::Kind;
  const auto kind = GENERATE(std::optional<Kind>(), std::optional(Kind::copied), std::optional(Kind::streamed),
                             std::optional(Kind::files));
  const bool has_snapshot = GENERATE(false, true);
  Single old(kind);
  old.world.start();
  old.submit("a", 1);
  if (has_snapshot) old.world.take_snapshots();
  const Applied second = old.submit("b", 2);
  old.submit("b", 2);
  const std::string state = old.state();
  old.world.stop_all();
  Applied last = second;
  for (const Time now : {kToday, kToday + 1min}) {
    Single recovered(kind);
    recovered.recover(old, now);
    recovered.world.start();
    recovered.world.restart(recovered.node());
    CHECK(recovered.submit("b", 2).index == second.index);
    CHECK(recovered.state() == state);
    const Applied next = recovered.submit("c", 3, last.index);
    CHECK(is_far_above(next, last, 100'000'000));
    last = next;
  }
}

TEST_CASE("a power failure at any moment of the first start of a recovered cluster loses nothing") {
  using Kind = StoredList::Kind;
  const auto kind = GENERATE(std::optional<Kind>(), std::optional(Kind::files));
  Single old(kind);
  old.world.start();
  const Applied last = old.submit("a", 1);
  const std::string state = old.state();
  old.world.stop_all();
  for (std::uint64_t call = 1;; call += search_stride()) {
    CAPTURE(call);
    Single recovered(kind);
    recovered.recover(old, kToday);
    testkit::FaultFileSystem& disk = recovered.world.disk(recovered.node());
    disk.power_off_at(disk.calls() + call);
    recovered.world.create_and_start_all();
    if (!disk.power_is_off()) break;
    recovered.node().crash();
    disk.crash(call);
    recovered.state_files.crash(call);
    recovered.world.start();
    CHECK(recovered.state() == state);
    CHECK(is_far_above(recovered.submit("b", 2), last, std::uint64_t{1} << 40));
  }
}

}  // namespace libraft::test::index_bump
