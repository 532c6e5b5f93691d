// Each rule of RepairCheck is broken once, and kept once.
#include "checks/repair_check.hpp"
#include "checks_stage.hpp"
#include "protocol/metadata.hpp"
#include "support/catch.hpp"

#include <libraft/error.hpp>

namespace libraft::test {
namespace {

/// Entries 1 and 2 are committed, and durable on all nodes.
struct RepairStage : Stage {
  explicit RepairStage(bool is_patient = false) : repairs(ledger, is_patient) {
    set_scene();
    commit(kOne, 2);
  }

  /// Node 2 restarts, and has lost entry 2.
  void lose_entry(const LogLoss& loss, bool is_damaged = true) {
    crash(kTwo);
    if (is_damaged) repairs.on_damaged(kTwo);
    RecoveredState found = found_nothing(kTwo);
    found.hard_state = {{1}, kOne};
    found.last = {{1}, {1}};
    found.term_runs = {found.last};
    found.loss = loss;
    repairs.on_recovered(kTwo, found);
    disks.on_recovered(kTwo, found);
  }
  void tell(NodeId from, NodeId to, MessageBody body) {
    Message message;
    message.route.from = from;
    message.route.to = to;
    message.body = std::move(body);
    repairs.on_sent(message);
  }
  /// Node 2 votes for node 3, whose log ends with this entry of term 1.
  void vote_for_log(std::uint64_t last) {
    tell(kThree, kTwo, RequestVote{{2}, {{last}, {1}}});
    tell(kTwo, kThree, RequestVoteReply{{2}, true});
  }

  testkit::RepairCheck repairs;
};

constexpr LogId kSecondEntry{{2}, {1}};

}  // namespace

TEST_CASE("iD9: a log that has recorded its end must report a loss") {
  const bool is_sealed = GENERATE(false, true);
  const bool is_reported = GENERATE(false, true);
  RepairStage stage;
  if (is_sealed) stage.repairs.on_sealed(kTwo);
  stage.lose_entry({is_reported ? kSecondEntry : LogId{}, false});
  CHECK(stage.verdict() == (is_sealed && !is_reported ? "iD9" : ""));
}

TEST_CASE("iS23: a node stores only a committed entry as committed") {
  const LogId stored = GENERATE(kSecondEntry, LogId{{2}, {2}}, LogId{{3}, {1}});
  RepairStage stage;
  protocol::Metadata metadata;
  metadata.commit = stored;
  CoreStart start;
  start.recovered = stage.found_nothing(kTwo);
  start.recovered.memo = protocol::encode_metadata(metadata);
  stage.repairs.on_core_started(kTwo, {}, start, {});
  CHECK(stage.verdict() == (stored == kSecondEntry ? "" : "iS23"));
}

TEST_CASE("iD13: only further damage excuses a loss or a repair after a garbled sector") {
  const bool is_damaged = GENERATE(false, true);
  RepairStage stage;
  stage.repairs.on_garbled(kTwo);
  SECTION("a loss") {
    stage.lose_entry({{}, true}, is_damaged);
  }
  SECTION("a repair") {
    if (is_damaged) stage.repairs.on_damaged(kTwo);
    stage.repairs.on_salvaged(kTwo, {});
  }
  CHECK(stage.verdict() == (is_damaged ? "" : "iD13"));
}

TEST_CASE("iS14: a node votes as if it had the entries that it has lost") {
  const std::uint64_t last = GENERATE(1u, 2u);
  RepairStage stage;
  stage.lose_entry({kSecondEntry, false});
  stage.vote_for_log(last);
  CHECK(stage.verdict() == (last == 1 ? "iS14" : ""));
}

TEST_CASE("iS14: a suspected loss binds the vote while the patience lasts") {
  const bool is_patient = GENERATE(false, true);
  RepairStage stage(is_patient);
  stage.lose_entry({{}, true});
  stage.vote_for_log(1);
  CHECK(stage.verdict() == (is_patient ? "iS14" : ""));
}

TEST_CASE("iS15: an old copy does not vote") {
  RepairStage stage;
  stage.disks.on_disk_restored(kTwo);
  stage.vote_for_log(2);
  CHECK(stage.verdict() == "iS15");
}

TEST_CASE("iS15: only an old copy takes a new incarnation") {
  const bool is_old_copy = GENERATE(false, true);
  RepairStage stage;
  if (is_old_copy) stage.disks.on_disk_restored(kTwo);
  CoreStart start;
  start.recovered.identity.incarnation = {77};
  stage.repairs.on_core_started(kTwo, {}, start, {});
  CHECK(stage.verdict() == (is_old_copy ? "" : "iS15"));
}

TEST_CASE("iD7: only a damaged storage is salvaged") {
  const bool is_damaged = GENERATE(false, true);
  RepairStage stage;
  if (is_damaged) stage.repairs.on_damaged(kTwo);
  stage.repairs.on_salvaged(kTwo, {});
  CHECK(stage.verdict() == (is_damaged ? "" : "iD7"));
}

TEST_CASE("iD10: a rebuilt log has the original entries") {
  const std::string command = GENERATE("a", "b");
  RepairStage stage;
  testkit::Rebuilt contents;
  contents.entries = {Stage::entry(1, 1), Stage::entry(2, 1, command)};
  stage.repairs.on_rebuilt(kTwo, contents, {});
  CHECK(stage.verdict() == (command == "a" ? "" : "iD10"));
}

TEST_CASE("iD11: a write into a deleted folder fails") {
  const bool fails = GENERATE(false, true);
  RepairStage stage;
  stage.repairs.on_folder_deleted(kTwo);
  WriteBatch batch;
  batch.hard_state = HardState{{2}, kThree};
  stage.repairs.on_written(kTwo, batch, fails ? make_error_code(errc::io_error) : std::error_code());
  CHECK(stage.verdict() == (fails ? "" : "iD11"));
}

TEST_CASE("iD12: the last chunk of a damaged snapshot is withheld") {
  const std::string first = GENERATE("sta", "stA");
  RepairStage stage;
  SnapshotMeta meta;
  meta.last = kSecondEntry;
  meta.size = 5;
  meta.digest = base::digest128("state");
  stage.tell(kOne, kTwo, InstallSnapshot{{1}, meta, 0, Bytes(first)});
  CHECK(stage.verdict().empty());
  stage.tell(kOne, kTwo, InstallSnapshot{{1}, meta, 3, Bytes("te")});
  CHECK(stage.verdict() == (first == "sta" ? "" : "iD12"));
}

}  // namespace libraft::test
