// Each test breaks one promise to clients, and shows a similar case that is allowed.
#include "checks/client_check.hpp"
#include "support/catch.hpp"
#include "unit/testkit/checks_stage.hpp"

#include <libraft/error.hpp>

#include <memory>

using namespace libraft;
using namespace libraft::test;
using testkit::CheckMark;
using testkit::ClientCheck;
using testkit::Operation;

namespace {

/// Commands are "key=value". The reply is the previous value, and a query returns the current one.
testkit::KeyValueLanguage language() {
  testkit::KeyValueLanguage language;
  language.change_of = [](std::string_view command) {
    const auto sign = command.find('=');
    return testkit::KeyValueChange{std::string(command.substr(0, sign)), std::string(command.substr(sign + 1))};
  };
  language.reply_to = [](const testkit::KeyValueChange&, const std::string* before) {
    return Bytes(before == nullptr ? std::string("none") : *before);
  };
  language.key_of = [](std::string_view query) { return std::string(query); };
  language.answer_to = [](const std::string* value) -> Result<Bytes> {
    return Bytes(value == nullptr ? std::string("none") : *value);
  };
  return language;
}

struct Desk {
  Desk() {
    for (const NodeId id : {kOne, kTwo, kThree}) {
      stage.set_term(id, 1, 1);
      stage.write_term(id, 1, 1);
    }
    stage.set_leader(kOne);
    commit(Stage::entry(1, 1));
  }

  /// Commits an entry that is durable on all nodes.
  void commit(const Entry& entry) {
    for (const NodeId id : {kOne, kTwo, kThree}) stage.have(id, {entry});
    stage.commit(kOne, entry.id.index.value);
    clients.on_stepped(kOne, stage.cores.at(kOne));
  }
  /// Commits and applies an entry.
  void apply(std::uint64_t index, const std::string& command, const std::string& reply) {
    commit(Stage::entry(index, 1, command));
    stage.safety.on_applied(kOne, {{index}, {1}}, Bytes(command), Bytes(reply));
    clients.on_applied(kOne, {{index}, {1}}, Bytes(command), Bytes(reply));
  }

  Operation write(const std::string& command) {
    Operation operation;
    operation.id = ++last;
    operation.at = kOne;
    operation.command = Bytes(command);
    clients.on_invoked(operation);
    return operation;
  }
  Operation read(const std::string& query, bool is_linearizable = true) {
    Operation operation;
    operation.id = ++last;
    operation.at = kOne;
    operation.kind = Operation::Kind::read;
    operation.query = query;
    operation.is_linearizable = is_linearizable;
    clients.on_invoked(operation);
    return operation;
  }
  void done(const Operation& operation, std::uint64_t index, const std::string& reply) {
    clients.on_ended(operation, {{}, {{index}, {1}, Bytes(reply)}});
  }
  void failed(const Operation& operation, errc error) { clients.on_ended(operation, {make_error_code(error), {}}); }
  /// Runs a complete write.
  void put(std::uint64_t index, const std::string& command, const std::string& reply) {
    const Operation operation = write(command);
    apply(index, command, reply);
    done(operation, index, reply);
  }
  [[nodiscard]] std::string verdict() {
    clients.finish();
    return stage.verdict();
  }

  Stage stage;
  testkit::KeyValueModel model{language()};
  ClientCheck clients{stage.ledger, &model};
  std::uint64_t last = 0;
};

}  // namespace

TEST_CASE("a linearizable history has no violation") {
  Desk desk;
  desk.put(2, "x=1", "none");
  desk.put(3, "x=2", "1");
  const Operation early = desk.read("x");
  desk.put(4, "x=3", "2");
  desk.done(early, 3, "2");  // it overlapped with the third write, so it may miss it
  desk.done(desk.read("x"), 4, "3");
  desk.done(desk.read("y"), 4, "none");
  desk.done(desk.read("x", false), 2, "1");
  CHECK(desk.verdict().empty());
  CHECK(desk.clients.writes_done() == 3);
  CHECK(desk.clients.reads_done() == 4);
  CHECK(desk.stage.ledger.marks.count(CheckMark::stale_read) == 1);
}

TEST_CASE("read_beside_write is hit if a read saw an overlapping write") {
  Desk desk;
  desk.put(2, "x=1", "none");
  const auto hits = [&] { return desk.stage.ledger.marks.count(CheckMark::read_beside_write); };
  SECTION("the write completes after the read") {
    const Operation read = desk.read("x");
    static_cast<void>(desk.write("x=2"));
    desk.apply(3, "x=2", "1");
    desk.done(read, 3, "2");
    CHECK(hits() == 1);
  }
  SECTION("the write completes before the read") {
    const Operation read = desk.read("x");
    desk.put(3, "x=2", "1");
    desk.done(read, 3, "2");
    CHECK(hits() == 1);
  }
  SECTION("the read did not see the write") {
    const Operation read = desk.read("x");
    desk.put(3, "x=2", "1");
    desk.done(read, 2, "1");
    CHECK(hits() == 0);
  }
  SECTION("the write was given up before the read began") {
    desk.failed(desk.write("x=2"), errc::timeout);
    const Operation read = desk.read("x");
    desk.apply(3, "x=2", "1");
    desk.done(read, 3, "2");
    CHECK(hits() == 0);
  }
  SECTION("the only new entry is a no-op") {
    const Operation read = desk.read("x");
    desk.commit(Stage::entry(3, 1));
    desk.done(read, 3, "1");
    CHECK(hits() == 0);
  }
  CHECK(desk.verdict().empty());
}

TEST_CASE("iR1: an operation must take effect after all operations that completed before it") {
  Desk desk;
  desk.put(2, "x=1", "none");
  SECTION("a read of an older state") {
    desk.done(desk.read("x"), 1, "none");
  }
  SECTION("a read of a future state") {
    desk.done(desk.read("x", false), 3, "1");
  }
  SECTION("a read that is older than an earlier read") {
    const Operation slow = desk.write("x=2");
    desk.apply(3, "x=2", "1");
    desk.done(desk.read("x"), 3, "2");
    desk.done(desk.read("x"), 2, "1");
    desk.done(slow, 3, "1");
  }
  SECTION("a write before an earlier read") {
    const Operation slow = desk.write("x=2");
    desk.apply(3, "x=2", "1");
    desk.apply(4, "x=3", "2");
    desk.done(desk.read("x"), 4, "3");
    const Operation late = desk.write("x=3");
    desk.done(late, 4, "2");
    desk.done(slow, 3, "1");
  }
  CHECK(desk.verdict() == "iR1");
}

TEST_CASE("iR2: a reply must equal the reply of the model") {
  Desk desk;
  desk.put(2, "x=1", "none");
  SECTION("a write with the same wrong reply on all nodes") {
    desk.put(3, "x=2", "none");
  }
  SECTION("a write with a wrong reply only for the client") {
    const Operation operation = desk.write("x=2");
    desk.apply(3, "x=2", "1");
    desk.done(operation, 3, "2");
  }
  SECTION("a read") {
    desk.done(desk.read("x"), 2, "none");
  }
  CHECK(desk.verdict() == "iR2");
}

TEST_CASE("iX1: an operation must complete once with a meaningful result") {
  Desk desk;
  const Operation first = desk.write("x=1");
  desk.apply(2, "x=1", "none");
  desk.done(first, 2, "none");
  SECTION("it completes twice") {
    desk.failed(first, errc::timeout);
  }
  SECTION("it begins twice") {
    desk.clients.on_invoked(first);
  }
  SECTION("its result has no meaning") {
    desk.failed(desk.write("x=2"), errc::bad_query);
  }
  CHECK(desk.verdict() == "iX1");
}

TEST_CASE("iX1: two operations must not share an entry") {
  Desk desk;
  const Operation first = desk.write("x=1");
  const Operation second = desk.write("x=1");
  desk.apply(2, "x=1", "none");
  desk.done(first, 2, "none");
  desk.done(second, 2, "none");
  CHECK(desk.verdict() == "iX1");
}

TEST_CASE("iX2: a command may be committed as often as it was sent") {
  Desk desk;
  desk.failed(desk.write("x=1"), errc::timeout);
  desk.apply(2, "x=1", "none");
  CHECK(desk.verdict().empty());
  SECTION("sent and committed twice") {
    desk.failed(desk.write("x=1"), errc::timeout);
    desk.apply(3, "x=1", "1");
    CHECK(desk.verdict().empty());
  }
  SECTION("sent once and committed twice") {
    desk.apply(3, "x=1", "1");
    CHECK(desk.verdict() == "iX2");
  }
}

TEST_CASE("iX3: a refused command must not be committed") {
  Desk desk;
  const Operation operation = desk.write("x=1");
  SECTION("refused and not committed") {
    desk.failed(operation, errc::not_leader);
    CHECK(desk.verdict().empty());
    CHECK(desk.stage.ledger.marks.count(CheckMark::refused_write) == 1);
  }
  SECTION("refused and retried with success") {
    desk.failed(operation, errc::proposal_dropped);
    desk.put(2, "x=1", "none");
    CHECK(desk.verdict().empty());
  }
  SECTION("committed after the refusal") {
    desk.failed(operation, errc::not_leader);
    desk.apply(2, "x=1", "none");
    CHECK(desk.verdict() == "iX3");
  }
  SECTION("committed before the refusal") {
    desk.apply(2, "x=1", "none");
    desk.failed(operation, errc::not_leader);
    CHECK(desk.verdict() == "iX3");
  }
}

TEST_CASE("iX4: a successful write must be committed with its own command") {
  Desk desk;
  const Operation operation = desk.write("x=1");
  SECTION("the entry has another command") {
    desk.apply(2, "x=2", "none");
    desk.done(operation, 2, "none");
  }
  SECTION("there is no entry") {
    desk.done(operation, 2, "none");
  }
  SECTION("the entry has another term") {
    desk.apply(2, "x=1", "none");
    desk.clients.on_ended(operation, {{}, {{2}, {7}, Bytes("none")}});
  }
  CHECK(desk.verdict() == "iX4");
}

TEST_CASE("iX5: a node must redirect clients to the leader") {
  Desk desk;
  const auto look = [&](NodeId leader) {
    desk.stage.memory(kTwo).role = core::Follower{leader, {}};
    desk.clients.on_stepped(kTwo, desk.stage.cores.at(kTwo));
    return desk.verdict();
  };
  CHECK(look(kOne).empty());
  CHECK(look(kThree) == "iX5");
}

TEST_CASE("iD5: a successful write must be durable on a quorum") {
  Desk desk;
  const Operation operation = desk.write("x=1");
  desk.apply(2, "x=1", "none");
  SECTION("it is durable") {
    desk.stage.ledger.disks[kTwo].log.truncate_from({2});
    desk.done(operation, 2, "none");
    CHECK(desk.verdict().empty());
  }
  SECTION("it is not durable") {
    for (const NodeId id : {kOne, kTwo}) desk.stage.ledger.disks[id].log.truncate_from({2});
    desk.done(operation, 2, "none");
    CHECK(desk.verdict() == "iD5");
  }
}

TEST_CASE("iR1: a read index must lie between the acknowledged and the committed entries") {
  Desk desk;
  desk.apply(2, "k=1", "none");
  const auto ask = [&] {
    Operation operation;
    operation.id = ++desk.last;
    operation.at = kOne;
    operation.kind = Operation::Kind::read_index;
    operation.is_linearizable = true;
    desk.clients.on_invoked(operation);
    return operation;
  };
  const Operation early = ask();
  const Operation write = desk.write("k=2");
  desk.apply(3, "k=2", "1");
  desk.done(write, 3, "1");
  SECTION("of a request that began earlier") {
    desk.done(early, 2, "");
    CHECK(desk.verdict().empty());
  }
  SECTION("of a request that began later") {
    desk.done(ask(), 3, "");
    CHECK(desk.verdict().empty());
    desk.done(ask(), 2, "");
    CHECK(desk.verdict() == "iR1");
  }
  SECTION("beyond the commit index") {
    desk.done(early, 4, "");
    CHECK(desk.verdict() == "iR1");
  }
}

namespace {

/// Keeps the last command, which a query returns.
struct LastCommand final : StateMachine {
  std::string last = "nothing";
  void apply(ApplyBatch& batch) override {
    for (AppliedCommand& command : batch) {
      if (command.command() == "throw") throw std::runtime_error("it can't be done");
      last = std::string(command.command());
      command.reply("after " + last);
    }
  }
  std::unique_ptr<SnapshotTask> begin_snapshot() override { return snapshot_of(Bytes(last)); }
  std::error_code restore(SnapshotReader&) override { return {}; }
  Result<Bytes> query(std::string_view) override { return Bytes(last); }
};

}  // namespace

TEST_CASE("any state machine can be its own model") {
  Desk desk;
  testkit::ReplayModel model([](FileSystem&) { return std::make_unique<LastCommand>(); });
  ClientCheck clients(desk.stage.ledger, &model);
  const auto apply = [&](std::uint64_t index, const std::string& command, const std::string& reply) {
    desk.apply(index, command, reply);
    clients.on_applied(kOne, {{index}, {1}}, Bytes(command), Bytes(reply));
  };
  const auto read = [&](std::uint64_t id, bool is_linearizable) {
    Operation operation;
    operation.id = id;
    operation.kind = Operation::Kind::read;
    operation.is_linearizable = is_linearizable;
    clients.on_invoked(operation);
    return operation;
  };
  const auto done = [&](const Operation& operation, std::uint64_t index, const std::string& answer) {
    clients.on_ended(operation, {{}, {{index}, {1}, Bytes(answer)}});
  };
  apply(2, "a", "after a");
  const Operation slow = read(1, true);
  const Operation stale = read(2, false);
  apply(3, "b", "after b");
  done(read(3, true), 3, "b");
  SECTION("the model keeps an older state for a read in flight") {
    done(slow, 2, "a");
    clients.finish();
    CHECK(desk.stage.verdict().empty());
  }
  SECTION("the answer is compared with that older state") {
    done(slow, 2, "b");
    clients.finish();
    CHECK(desk.stage.verdict() == "iR2");
  }
  SECTION("a stale read of a state that the model has passed is compared with a replay") {
    const bool is_right = GENERATE(true, false);
    done(slow, 3, "b");
    done(stale, 2, is_right ? "a" : "b");
    clients.finish();
    CHECK(desk.stage.verdict() == (is_right ? "" : "iR2"));
  }
  SECTION("a model that throws is a violation") {
    done(slow, 2, "a");
    apply(4, "throw", "");
    clients.finish();
    CHECK(desk.stage.verdict() == "iR2");
  }
}
