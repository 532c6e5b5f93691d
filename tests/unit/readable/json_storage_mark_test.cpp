// The mark: a log that ends before it has lost entries, and nothing else raises that alarm.
#include "json_storage_fixture.hpp"
#include "support/joint_entry.hpp"
#include "support/temporary_directory.hpp"

#include <libraft/storage/posix_file_system.hpp>

#include <filesystem>

namespace libraft::readable::test {
namespace {

using libraft::test::contains_text;

/// An open storage in term 1 with a memo and three batches: entries 1 and 2; 3; 4 to 6.
struct MarkedNode : Node {
  MarkedNode() {
    REQUIRE(storage->open());
    REQUIRE_FALSE(storage->format(identity(), genesis()));
    vote(1);
    REQUIRE_FALSE(storage->write_memo("memo"));
    REQUIRE_FALSE(write_entries(*storage, commands(1, 2, 1)));
    REQUIRE_FALSE(write_entries(*storage, commands(3, 3, 1)));
    two_batches = file(kLogPath);
    REQUIRE_FALSE(write_entries(*storage, commands(4, 6, 1)));
    whole = file(kLogPath);
  }

  void vote(std::uint64_t term) { REQUIRE_FALSE(storage->write({HardState{{term}, NodeId{2}}, {}, {}, {}})); }

  /// Ends the storage without close().
  void crash() {
    disk.power_off();
    storage = nullptr;
    disk.crash(0);
  }

  /// Returns the loss that a start after a crash reports if the log has this content.
  LogLoss loss_with(const std::string& log) {
    crash();
    disk.put(kLogPath, log);
    return reopen().loss;
  }

  LogLoss loss_after_crash() {
    crash();
    return reopen().loss;
  }

  std::string two_batches;
  std::string whole;
};

TEST_CASE_METHOD(MarkedNode, "json storage: the loss of an acknowledged change of the voters is noticed") {
  REQUIRE_FALSE(write_entries(*storage, {libraft::test::joint_entry({{7}, {1}})}));
  CHECK(loss_with(whole).last == LogId{{7}, {1}});
}

TEST_CASE_METHOD(MarkedNode, "json storage: both copies of the mark match the example in docs/internals/formats.md") {
  storage->close();
  CHECK(file(kMarkPathB) == file(kMarkPathA));
  CHECK(file(kMarkPathA) == R"({
  "format": 4,
  "cluster": "00000000000000c1",
  "group": 0,
  "node": "n1",
  "nodeId": "0000000000000001",
  "incarnation": "000000000000abcd",
  "sequence": 3,
  "currentTerm": 1,
  "votedForId": "0000000000000002",
  "batch": 3,
  "logBytes": 16384,
  "lastIndex": 6,
  "lastTerm": 1,
  "lostIndex": 0,
  "lostTerm": 0,
  "memo": "memo",
  "checksum": "552c559598a89506"
}
)");
}

TEST_CASE_METHOD(MarkedNode, "json storage: close, idleness, a vote, a memo and a compaction record the end") {
  LogLoss expected{log_id(6, 1), false};
  SECTION("close") {
    storage->close();
  }
  SECTION("two calls of tend") {
    for (int i = 0; i < 2; ++i) REQUIRE_FALSE(storage->tend());
    const std::uint64_t syncs = disk.calls(FileCall::sync);
    REQUIRE_FALSE(storage->tend());
    CHECK(disk.calls(FileCall::sync) == syncs);
  }
  SECTION("a vote") {
    vote(2);
  }
  SECTION("a memo") {
    REQUIRE_FALSE(storage->write_memo("newer"));
  }
  SECTION("a compaction, whose old log comes back shorter") {
    REQUIRE_FALSE(publish(*storage, meta_of(2, 1, "s"), "s", {{}, {}, log_id(2, 1), {}}));
  }
  SECTION("but not tend while the log is busy") {
    REQUIRE_FALSE(storage->tend());
    expected = {};
  }
  CHECK(loss_with(two_batches) == expected);
}

TEST_CASE_METHOD(MarkedNode, "json storage: a log that ends at any byte before its mark has lost entries") {
  storage->close();
  const auto closed = disk.image();
  for (const std::size_t size : places_in(whole, 0, whole.size())) {
    INFO("cut at byte " << size);
    storage = nullptr;
    disk.restore(closed);
    // Without the header, not even the size of the lost part is known.
    const LogLoss expected{log_id(6, 1), size <= whole.find('\n')};
    CHECK(loss_with(whole.substr(0, size)) == expected);
    CHECK(loss_after_crash() == expected);
  }
}

TEST_CASE_METHOD(MarkedNode, "json storage: a loss is named, and reported until the log has caught up") {
  storage->close();
  whole[whole.size() - 10] = '#';
  const LogLoss lost{log_id(6, 1), false};
  CHECK(loss_with(whole) == lost);
  CHECK(warning == kLogPath +
                       ": the log has lost entries. It ends with entry 3 (term 1), and once ended with entry 6 " +
                       "(term 1). Removed " + std::to_string(whole.size() - two_batches.size()) +
                       " damaged bytes at byte " + std::to_string(two_batches.size()) + ".");
  for (const std::uint64_t index : {4u, 5u}) {
    REQUIRE_FALSE(write_entries(*storage, commands(index, index, 1)));
    CHECK(loss_after_crash() == lost);
  }
  SECTION("with the same entry") {
    REQUIRE_FALSE(write_entries(*storage, commands(6, 6, 1)));
  }
  SECTION("with a shorter log of a newer term") {
    const auto entries = commands(2, 2, 2);
    REQUIRE_FALSE(storage->write({{}, LogIndex{2}, {}, entries}));
  }
  SECTION("for good, even if the log is cut again") {
    REQUIRE_FALSE(write_entries(*storage, commands(6, 6, 1)));
    REQUIRE_FALSE(storage->write({{}, LogIndex{2}, {}, {}}));
  }
  CHECK(loss_after_crash() == LogLoss{});
}

TEST_CASE_METHOD(MarkedNode, "json storage: a loss survives a power failure or a full disk at any call of the start") {
  storage = nullptr;
  disk.put(kLogPath, two_batches + std::string(whole.size(), '\0'));
  const auto damaged = disk.image();
  const LogLoss expected{log_id(6, 1), true};
  for (std::uint64_t call = 1, is_cut = 1; is_cut != 0; ++call) {
    for (std::uint64_t seed = 0; seed < 4; ++seed) {
      INFO("call " << call << ", seed " << seed);
      storage = nullptr;
      disk.restore(damaged);
      disk.power_off_at(disk.calls() + call);
      is_cut = make_storage(disk)->open() ? 0 : 1;
      disk.clear_faults();
      disk.crash(seed);
      CHECK(reopen().loss == expected);
    }
  }
  storage = nullptr;
  disk.restore(damaged);
  disk.set_full();
  CHECK(reopen().loss == expected);
  disk.set_bytes_max(FaultFileSystem::kUnlimited);
  REQUIRE_FALSE(write_entries(*storage, commands(4, 4, 1)));  // has the number of the lost batch
  CHECK(loss_after_crash().last == expected.last);
}

TEST_CASE_METHOD(MarkedNode, "json storage: a torn batch after the mark is suspected until the next entry") {
  storage->close();
  const LogLoss suspected{{}, true};
  CHECK(loss_with(whole + R"({"index":7,"te)") == suspected);
  CHECK(loss_after_crash() == suspected);
  REQUIRE_FALSE(storage->write({{}, LogIndex{6}, {}, {}}));
  CHECK(reopen().loss == suspected);
  const std::uint64_t syncs = disk.calls(FileCall::sync);
  REQUIRE_FALSE(write_entries(*storage, commands(6, 6, 1)));
  CHECK(disk.calls(FileCall::sync) == syncs + 1);
  CHECK(loss_after_crash() == LogLoss{});
}

TEST_CASE_METHOD(MarkedNode, "json storage: the writes of a release that ignores the mark raise no alarm") {
  (void)reopen();
  const std::string mark = file(kMarkPathA);
  std::string memo = "memo";
  SECTION("an append") {
    REQUIRE_FALSE(write_entries(*storage, commands(7, 7, 1)));
  }
  SECTION("a cut and a compaction") {
    REQUIRE_FALSE(storage->write({{}, LogIndex{3}, {}, {}}));
    REQUIRE_FALSE(publish(*storage, meta_of(2, 1, "s"), "s", {{}, {}, log_id(2, 1), {}}));
  }
  SECTION("a snapshot that contradicts the log") {
    REQUIRE_FALSE(publish(*storage, meta_of(4, 2, "s"), "s", {HardState{{2}, {}}, LogIndex{1}, log_id(4, 2), {}}));
  }
  SECTION("a new incarnation in the emptied folder") {
    close_without_mark();
    for (const std::string& path : {kStatePath, kLogPath}) REQUIRE_FALSE(disk.remove(path));
    REQUIRE(storage->open());
    Identity other = identity();
    ++other.incarnation.value;
    REQUIRE_FALSE(storage->format(other, genesis()));
    memo.clear();
  }
  storage->close();
  for (const std::string& path : {kMarkPathA, kMarkPathB}) disk.put(path, mark);
  const RecoveredState state = reopen();
  CHECK(state.loss == LogLoss{});
  CHECK(state.memo == memo);
}

TEST_CASE_METHOD(MarkedNode, "json storage: one damaged, missing or old copy of the mark changes nothing") {
  const std::string old = file(kMarkPathA);
  storage = nullptr;
  const auto closed = disk.image();
  const std::string path = GENERATE(kMarkPathA, kMarkPathB);
  const std::string text = file(path);
  for (std::size_t at = 0; at < text.size() + 2; ++at) {
    INFO(path << ", byte " << at);
    storage = nullptr;
    disk.restore(closed);
    std::string damaged = at < text.size() ? text : old;
    if (at < text.size()) damaged[at] = static_cast<char>(damaged[at] ^ 1);
    disk.put(path, damaged);
    if (at > text.size()) REQUIRE_FALSE(disk.remove(path));
    CHECK(reopen().memo == "memo");
    CHECK(file(kMarkPathA) == file(kMarkPathB));
    CHECK(loss_with(two_batches).last == log_id(6, 1));
  }
}

TEST_CASE_METHOD(MarkedNode, "json storage: a folder that contradicts its mark, or lacks an intact one, is refused") {
  const std::string old_state = file(kStatePath);
  vote(2);
  storage->close();
  std::string expected;
  SECTION("an old raft_state.json") {
    disk.put(kStatePath, old_state);
    expected = kStatePath + ": the file was rolled back: it lacks the vote in term 2, which raft_mark_a.json records";
  }
  SECTION("nothing but the mark") {
    for (const std::string& path : {kStatePath, kLogPath}) REQUIRE_FALSE(disk.remove(path));
    expected = kStatePath + ": the file is missing, but a raft_mark file shows that it existed";
  }
  SECTION("two damaged copies") {
    for (const std::string& path : {kMarkPathA, kMarkPathB}) disk.put(path, "{");
    expected = kMarkPathA + ": neither this file nor raft_mark_b.json is intact";
  }
  const auto before = disk.digest();
  const auto [error, detail] = refusal();
  CHECK(error == errc::corrupt_data);
  CHECK(detail == expected);
  CHECK(disk.digest() == before);
}

TEST_CASE_METHOD(MarkedNode, "json storage: damage to snapshot.json does not reach a reader of the open storage") {
  REQUIRE_FALSE(publish(*storage, meta_of(2, 1, "stored"), "stored", {}));
  REQUIRE(disk.overwrite(kSnapshotPath, file(kSnapshotPath).find("stored"), "S"));
  CHECK(snapshot_data(*storage) == "stored");
  CHECK(refusal().second == kSnapshotPath + ": the checksum does not match");
}

TEST_CASE("json storage: nothing is acknowledged in a deleted folder, or written into its successor") {
  const libraft::test::TemporaryDirectory parent;
  const std::string folder = parent / "n1";
  const auto files = posix_file_system();
  const auto opened = make_storage(*files, folder);
  REQUIRE(opened->open());
  REQUIRE_FALSE(opened->format(identity(), genesis()));
  REQUIRE_FALSE(write_entries(*opened, commands(1, 1, 1)));
  std::filesystem::remove_all(folder);
  std::filesystem::create_directory(folder);
  std::error_code error;
  SECTION("an entry") {
    error = write_entries(*opened, commands(2, 2, 1));
  }
  SECTION("a vote") {
    error = opened->write({HardState{{2}, NodeId{2}}, {}, {}, {}});
  }
  SECTION("a snapshot") {
    error = publish(*opened, meta_of(1, 1, "s"), "s", {{}, {}, log_id(1, 1), {}});
  }
  SECTION("a memo") {
    error = opened->write_memo("memo");
  }
  SECTION("tend") {
    error = opened->tend();
  }
  CHECK(error == errc::io_error);
  CHECK_THAT(opened->error_detail(), contains_text(folder + ": the folder was deleted"));
  opened->close();
  CHECK(std::filesystem::is_empty(folder));
}

}  // namespace
}  // namespace libraft::readable::test
