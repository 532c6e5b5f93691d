#include "checks/checks.hpp"
#include "core/snapshotting.hpp"
#include "node/inspection.hpp"
#include "node/sender.hpp"
#include "support/catch.hpp"
#include "unit/testkit/checks_stage.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <set>

using namespace libraft;
using namespace libraft::test;
using namespace std::chrono_literals;
using testkit::BoundsCheck;
using testkit::Checks;

namespace {

/// A cluster that node 1 leads, with a BoundsCheck.
struct Bounds {
  Bounds() {
    stage.set_scene();
    options().in_flight_messages_max = 2;
    options().apply_entries_max = 2;
    options().reads_waiting_max = 2;
    options().uncommitted_bytes_max = 100;
    options().entry_cache_bytes = 1000;
    options().append_entries_max = 2;
    options().append_bytes_max = 100;
    options().snapshot_chunk_bytes = 4;
  }
  base::CoreSettings& options() { return stage.memory(kOne).options; }
  core::Leader& leader() { return std::get<core::Leader>(stage.memory(kOne).role); }
  std::string look() {
    check.on_stepped(kOne, stage.cores.at(kOne));
    return stage.verdict();
  }
  /// Puts a message for each of `sizes` in flight to node 2.
  void fill_window(const std::vector<std::size_t>& sizes) {
    core::Progress progress(LogIndex{1}, {});
    progress.accepted({0}, {0});
    std::uint64_t index = 0;
    for (const std::size_t bytes : sizes) progress.sent({++index}, bytes);
    leader().followers.update(stage.configuration, kOne, {1}, {});
    *leader().followers.find(kTwo) = std::move(progress);
  }
  /// Returns the verdict about these gauges after a step.
  std::string gauge(const node::Gauges& gauges) {
    look();
    check.on_gauges(kOne, node_options, gauges);
    return stage.verdict();
  }
  std::string send(MessageBody body) {
    look();
    Message message;
    message.route.from = kOne;
    message.body = std::move(body);
    check.on_sent(message);
    return stage.verdict();
  }

  Stage stage;
  base::NodeSettings node_options;
  BoundsCheck check{stage.ledger, 10};
};

AppendEntries append_of(std::size_t entries, std::size_t size) {
  std::vector<Entry> made;
  for (std::size_t i = 1; i <= entries; ++i) made.push_back(Stage::entry(i, 1, std::string(size, 'x')));
  return {{1}, {}, Entries(std::move(made)), {}, 0};
}

}  // namespace

TEST_CASE("iB1: queues of a core may reach their bounds and not exceed them") {
  Bounds bounds;
  SECTION("proposals: a single one may have any size") {
    bounds.leader().proposals.add({3}, 500);
    CHECK(bounds.look().empty());
    bounds.leader().proposals.add({4}, 1);
    CHECK(bounds.look() == "iB1");
  }
  SECTION("changes of members") {
    bounds.leader().changes.push_back({});
    bounds.leader().changes.push_back({});
    CHECK(bounds.look().empty());
    bounds.leader().changes.push_back({});
    CHECK(bounds.look() == "iB1");
  }
  SECTION("reads of a follower") {
    core::ForwardedReads reads;
    reads.waiting.assign(1, {});
    reads.asked.assign(1, {});
    bounds.stage.memory(kOne).role = core::Follower{kTwo, reads};
    CHECK(bounds.look().empty());
    reads.asked.assign(2, {});
    bounds.stage.memory(kOne).role = core::Follower{kTwo, reads};
    CHECK(bounds.look() == "iB1");
  }
  SECTION("reads") {
    bounds.leader().reads.push_back({});
    bounds.leader().reads.push_back({});
    CHECK(bounds.look().empty());
    bounds.leader().reads.push_back({});
    CHECK(bounds.look() == "iB1");
  }
  SECTION("entries for the state machine") {
    bounds.stage.memory(kOne).applying.handed_out = {4};
    CHECK(bounds.look().empty());
    bounds.stage.memory(kOne).applying.handed_out = {5};
    CHECK(bounds.look() == "iB1");
  }
  SECTION("bytes for the state machine") {
    bounds.stage.memory(kOne).applying.unapplied.add({1}, std::size_t{64} << 20);
    CHECK(bounds.look() == "iB1");
  }
  SECTION("messages in flight") {
    bounds.fill_window({1, 1});
    CHECK(bounds.look().empty());
    bounds.fill_window({1, 1, 1});
    CHECK(bounds.look() == "iB1");
  }
  SECTION("bytes in flight") {
    const CoreOptions& options = bounds.options();
    const std::size_t bytes_max =
        options.in_flight_bytes_max + options.append_bytes_max + options.command_bytes_max + kEntryOverheadBytes;
    bounds.fill_window({bytes_max});
    CHECK(bounds.look().empty());
    bounds.fill_window({bytes_max, 1});
    CHECK(bounds.look() == "iB1");
  }
  SECTION("cached entries") {
    bounds.options().entry_cache_bytes = bounds.stage.memory(kOne).log.cached_bytes();
    bounds.stage.memory(kOne).log.handed_out({1});
    bounds.stage.memory(kOne).log.persisted({1});
    CHECK(bounds.look().empty());
    --bounds.options().entry_cache_bytes;
    CHECK(bounds.look() == "iB1");
  }
}

TEST_CASE("iB3: only the allowed number of entries stays behind a new snapshot") {
  Bounds bounds;
  bounds.options().trailing_entries = 3;
  bounds.options().trailing_entries_for_followers_max = 5;
  bounds.look();
  SnapshotMeta meta;
  meta.last = {{10}, {1}};
  const auto publish_with_start = [&](std::uint64_t start, std::error_code error) {
    bounds.stage.ledger.disks[kOne].log.start_after({{start}, {1}});
    bounds.check.on_published(kOne, meta, {}, error);
    return bounds.stage.verdict();
  };
  CHECK(publish_with_start(10, {}).empty());
  CHECK(publish_with_start(5, {}).empty());
  CHECK(publish_with_start(4, errc::io_error).empty());
  CHECK(publish_with_start(4, {}) == "iB3");
}

TEST_CASE("iB3: more entries may stay behind a large snapshot, in proportion to its size") {
  const auto verdict = [](std::uint64_t size, LogIndex start) {
    Bounds bounds;
    bounds.options().trailing_entries = bounds.options().trailing_entries_for_followers_max = 0;
    bounds.options().snapshot_bytes_per_trailing_entry = 1024;
    bounds.look();
    SnapshotMeta meta;
    meta.last = {{100}, {1}};
    meta.size = size;
    bounds.stage.ledger.disks[kOne].log.start_after({start, {1}});
    bounds.check.on_published(kOne, meta, {}, {});
    return bounds.stage.verdict();
  };
  CHECK(verdict(core::kSmallSnapshotBytes, {99}) == "iB3");
  CHECK(verdict(core::kSmallSnapshotBytes + 1, {36}).empty());
  CHECK(verdict(core::kSmallSnapshotBytes + 1, {35}) == "iB3");
}

TEST_CASE("iB3: a missing snapshot is reported once it is late") {
  Bounds bounds;
  bounds.options().snapshot_after_entries = 4;
  bounds.look();
  bounds.stage.ledger.disks[kOne].snapshot = {{10}, {1}};
  bounds.stage.ledger.memories[kOne].applied = {13};
  CHECK(bounds.check.judge_snapshots_taken(true));
  bounds.stage.ledger.memories[kOne].applied = {14};
  CHECK(!bounds.check.judge_snapshots_taken(false));
  CHECK(bounds.stage.verdict().empty());
  CHECK(!bounds.check.judge_snapshots_taken(true));
  CHECK(bounds.stage.verdict() == "iB3");
}

TEST_CASE("iB3: a large state may wait longer for its next snapshot") {
  for (const std::uint64_t size : {core::kSmallSnapshotBytes, core::kSmallSnapshotBytes + 1}) {
    Bounds bounds;
    bounds.options().snapshot_after_entries = 4;
    bounds.look();
    SnapshotMeta meta;
    meta.last = {{10}, {1}};
    meta.size = size;
    REQUIRE(bounds.stage.ledger.history.add_snapshot(meta));
    bounds.stage.ledger.disks[kOne].snapshot = meta.last;
    bounds.stage.ledger.memories[kOne].applied = {14};
    CHECK(bounds.check.judge_snapshots_taken(true) == (size > core::kSmallSnapshotBytes));
    CHECK(bounds.stage.verdict() == (size > core::kSmallSnapshotBytes ? "" : "iB3"));
  }
}

TEST_CASE("iB1: queues of a node may reach their bounds and not exceed them") {
  Bounds bounds;
  base::NodeSettings& options = bounds.node_options;
  options = base::NodeSettings({}, bounds.options());
  options.inbox_messages_max = 4;
  options.inbox_bytes_max = 100;
  options.write_bytes_max = 50;
  options.core = bounds.options();
  options.apply_bytes_max = 60;
  options.core.in_flight_bytes_max = 4 * options.snapshot_chunk_bytes;
  bounds.options().command_bytes_max = 8;
  node::Gauges legal;
  node::Gauges crime;
  SECTION("messages in the inbox") {
    legal.messages = {4, 100};
    crime.messages = {5, 100};
  }
  SECTION("bytes of messages in the inbox: a single message may have any size") {
    legal.messages = {1, 1000};
    crime.messages = {2, 101};
  }
  SECTION("requests in the inbox") {
    legal.requests = {4, 100};
    crime.requests = {5, 100};
  }
  SECTION("bytes of requests in the inbox: a single request may have any size") {
    legal.requests = {1, 1000};
    crime.requests = {2, 101};
  }
  SECTION("waiting requests: some transfers are accepted beyond the bound") {
    legal.requests_waiting = 4 + 16;
    crime.requests_waiting = 4 + 17;
  }
  SECTION("bytes of a write: a single entry may have any size") {
    legal.write = {1, 1000};
    crime.write = {2, 51};
  }
  SECTION("messages that wait for a write") {
    legal.held_messages = node::Sender::kHeldMax;
    crime.held_messages = node::Sender::kHeldMax + 1;
  }
  SECTION("entries at the state machine") {
    legal.apply = {2, 60};
    crime.apply = {3, 60};
  }
  SECTION("bytes at the state machine: a single entry may have any size") {
    legal.apply = {1, 1000};
    crime.apply = {2, 61};
  }
  SECTION("entries queued for the state machine") {
    legal.unapplied = {4, 60};
    crime.unapplied = {5, 60};
  }
  SECTION("bytes queued for the state machine") {
    const std::size_t bytes_max = 3 * 60 + options.core.command_bytes_max + kEntryOverheadBytes;
    legal.unapplied = {4, bytes_max};
    crime.unapplied = {4, bytes_max + 1};
  }
  SECTION("queries") {
    legal.queries = 8;
    crime.queries = 9;
  }
  SECTION("chunks to store") {
    legal.chunks_to_store = {4, 16};
    crime.chunks_to_store = {5, 16};
  }
  SECTION("bytes of chunks to store") {
    legal.chunks_to_store = {4, 16};
    crime.chunks_to_store = {4, 17};
  }
  SECTION("chunks to send") {
    legal.chunks_to_send = 12;
    crime.chunks_to_send = 13;
  }
  SECTION("snapshots to save") {
    legal.saves = 1;
    crime.saves = 2;
  }
  CHECK(bounds.gauge(legal).empty());
  CHECK(bounds.gauge(crime) == "iB1");
}

TEST_CASE("iB1: each new leader may add a window of entries to a stalled disk") {
  Bounds bounds;
  CoreOptions& options = bounds.options();
  options.in_flight_bytes_max = 1000;
  options.command_bytes_max = 100;
  constexpr std::size_t kConfigurationBytes = 3 * 80;  // of three members
  const std::size_t window = 1000 + options.append_bytes_max + 100 + kEntryOverheadBytes + kConfigurationBytes;
  CHECK(bounds.gauge({}).empty());
  node::Gauges gauges;
  SECTION("bytes of entries") {
    gauges.unwritten = {10, window};
    CHECK(bounds.gauge(gauges).empty());
    bounds.stage.memory(kOne).term = {2};
    gauges.unwritten = {10, 2 * window};
    CHECK(bounds.gauge(gauges).empty());
    gauges.unwritten = {10, 2 * window + 1};
    CHECK(bounds.gauge(gauges) == "iB1");
  }
  SECTION("reads of the log") {
    gauges.log_reads = 3;
    CHECK(bounds.gauge(gauges).empty());
    bounds.stage.memory(kOne).term = {2};
    gauges.log_reads = 6;
    CHECK(bounds.gauge(gauges).empty());
    CHECK(bounds.gauge({}).empty());  // everything was read, so the count starts again
    gauges.log_reads = 4;
    CHECK(bounds.gauge(gauges) == "iB1");
  }
}

TEST_CASE("iB5: a message respects the options of its sender") {
  Bounds bounds;
  CHECK(bounds.send(append_of(2, 10)).empty());
  CHECK(bounds.send(append_of(1, 1000)).empty());
  CHECK(bounds.send(InstallSnapshot{{1}, {}, 0, Bytes("four")}).empty());
  SECTION("entries") {
    CHECK(bounds.send(append_of(3, 1)) == "iB5");
  }
  SECTION("bytes") {
    CHECK(bounds.send(append_of(2, 50)) == "iB5");
  }
  SECTION("a snapshot chunk") {
    CHECK(bounds.send(InstallSnapshot{{1}, {}, 0, Bytes("fives")}) == "iB5");
  }
}

TEST_CASE("iL7: too many steps in a second are reported") {
  Bounds bounds;
  for (int second = 0; second < 3; ++second) {
    bounds.check.on_time(TimePoint(std::chrono::seconds(second)));
    for (int i = 0; i < 10; ++i) CHECK(bounds.look().empty());
  }
  CHECK(bounds.look() == "iL7");
}

TEST_CASE("the first violation is kept and later ones are counted") {
  testkit::Verdicts verdicts;
  CHECK_FALSE(verdicts.has_violation());
  verdicts.set_time(TimePoint(3s));
  verdicts.report("iS1", kTwo, "one");
  verdicts.report("iS2", kOne, "two");
  REQUIRE(verdicts.first());
  CHECK(verdicts.first()->invariant == "iS1");
  CHECK(verdicts.first()->node == kTwo);
  CHECK(verdicts.first()->time == TimePoint(3s));
  CHECK(verdicts.first()->sentence == "one");
  CHECK(verdicts.count() == 2);
}

TEST_CASE("a failed assertion of the core is a violation but a failed disk is not") {
  Checks checks({});
  checks.on_failed(kOne, {make_error_code(errc::io_error), "the disk failed"});
  CHECK_FALSE(checks.verdicts().has_violation());
  checks.on_failed(kOne, {make_error_code(errc::invariant_violated), "a rule"});
  REQUIRE(checks.verdicts().first());
  CHECK(checks.verdicts().first()->invariant == "core");
}

TEST_CASE("marks are added up over all nodes and restarts and have unique names") {
  Stage stage;
  Checks checks({});
  const auto count = [&](std::string_view name) {
    const auto marks = checks.marks();
    const auto found =
        std::find_if(marks.begin(), marks.end(), [name](const testkit::MarkCount& mark) { return mark.first == name; });
    REQUIRE(found != marks.end());
    return found->second;
  };
  checks.on_started(kOne, 1);
  stage.memory(kOne).marks.hit(core::Mark::window_full);
  checks.on_stepped(kOne, stage.cores.at(kOne));
  stage.memory(kOne).marks.hit(core::Mark::window_full);
  checks.on_stepped(kOne, stage.cores.at(kOne));
  checks.on_stepped(kTwo, stage.cores.at(kTwo));
  CHECK(count("window_full") == 2);
  checks.on_crashed(kOne);
  CHECK(count("window_full") == 2);
  checks.on_started(kOne, 2);
  stage.start(kOne, stage.found_nothing(kOne));
  stage.memory(kOne).marks.hit(core::Mark::window_full);
  checks.on_stepped(kOne, stage.cores.at(kOne));
  CHECK(count("window_full") == 3);
  CHECK(count("disk_full") == 0);
  // Marks of the node around the core.
  node::Gauges gauges;
  gauges.marks.add(node::Mark::inbox_full, 3);
  checks.on_gauges(kTwo, {}, gauges);
  checks.on_gauges(kTwo, {}, gauges);
  CHECK(count("inbox_full") == 3);
  checks.on_crashed(kTwo);
  checks.on_started(kTwo, 2);
  checks.on_gauges(kTwo, {}, gauges);
  CHECK(count("inbox_full") == 6);
  std::set<std::string_view> names;
  for (const auto& [name, hits] : checks.marks()) names.insert(name);
  CHECK(names.size() == core::kMarkCount + node::kMarkCount + testkit::kCheckMarkCount);
}

TEST_CASE("iD8: committed entries must be durable on a quorum at the end") {
  Stage stage;
  Checks checks({});
  const auto written = [&](NodeId node) {
    const std::vector<Entry> entries{Stage::entry(1, 1)};
    WriteBatch batch;
    batch.hard_state = HardState{{1}, kOne};
    batch.entries = entries;
    checks.on_written(node, batch, {});
  };
  for (const NodeId id : {kOne, kTwo, kThree}) {
    checks.on_started(id, 1);
    checks.on_recovered(id, stage.found_nothing(id));
  }
  stage.memory(kOne).term = {1};
  stage.memory(kOne).vote = kOne;
  core::Leader leader;
  leader.term_start = {1};
  stage.memory(kOne).role = leader;
  stage.memory(kOne).log.append(Entries({Stage::entry(1, 1)}));
  checks.on_stepped(kOne, stage.cores.at(kOne));
  written(kOne);
  written(kTwo);
  stage.memory(kOne).applying.commit = {1};
  checks.on_stepped(kOne, stage.cores.at(kOne));
  checks.finish();
  CHECK_FALSE(checks.verdicts().has_violation());
  // An empty disk is noticed at the recovery and at the end.
  checks.on_recovered(kTwo, std::nullopt);
  REQUIRE(checks.verdicts().first());
  CHECK(checks.verdicts().first()->invariant == "iS9");
  const std::size_t before = checks.verdicts().count();
  checks.finish();
  CHECK(checks.verdicts().count() == before + 1);
}
