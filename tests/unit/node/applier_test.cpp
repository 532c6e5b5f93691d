#include "node/apply/applier.hpp"

#include "node_world.hpp"
#include "part_fixture.hpp"
#include "support/catch.hpp"

#include <libraft/error.hpp>

#include <string>
#include <vector>

namespace libraft::test {
namespace {

Entries commands(std::uint64_t first, std::uint64_t last) {
  std::vector<Entry> list;
  for (std::uint64_t index = first; index <= last; ++index) {
    list.push_back({{{index}, {1}}, EntryKind::command, Bytes("c" + std::to_string(index))});
  }
  return Entries(std::move(list));
}
Entries noop(std::uint64_t index) {
  return Entries({Entry{{{index}, {1}}, EntryKind::noop, Bytes()}});
}

/// Records the reports of the applier as text in `log`, in order. `log` is not the Raft log.
struct ApplierFixture : PartFixture {
  ApplierFixture() {
    told.on_event = [this](const Event& event) {
      log += "applied " + std::to_string(std::get<EntriesApplied>(event).upto.value) + ";";
    };
    told.on_notice = [this](node::Notice& notice) {
      if (auto* begun = std::get_if<node::SnapshotBegun>(&notice)) {
        log += "captured " + std::to_string(begun->what.last.index.value) + ";";
        captured = std::move(begun->task);
      } else if (const auto* query = std::get_if<node::QueryAnswered>(&notice)) {
        const auto& answer = query->answer;
        log += "answered '" + (answer ? std::string(answer->view()) : answer.error().message()) + "' at " +
               std::to_string(query->seen.index.value) + ";";
      } else if (!std::holds_alternative<node::StateRestored>(notice)) {
        advanced = std::get<node::StateAdvanced>(std::move(notice));
      }
    };
  }
  void query(const std::string& text) { applier.query({}, text); }
  static base::NodeSettings make_options() {
    base::NodeSettings options;
    options.apply_entries_max = 4;
    return options;
  }

  std::string log;
  node::StateAdvanced advanced;  // the last one
  std::unique_ptr<SnapshotTask> captured;
  std::shared_ptr<ListMachine::State> state = std::make_shared<ListMachine::State>();
  ListMachine list{state};
  node::SessionMachine machine{list, 0};
  std::unique_ptr<Storage> storage = memory_storage();
  const base::NodeSettings options = make_options();
  node::Applier applier{options, machine, *storage, runtime, LogId{}, {told, reporter, {CoreStart{}.versions, {}}}};
};

}  // namespace

TEST_CASE_METHOD(ApplierFixture, "only commands reach the state machine") {
  applier.apply({noop(1)});
  applier.apply({commands(2, 3)});
  runtime.run_all();
  CHECK(state->commands == std::vector<std::string>{"c2", "c3"});
  CHECK(log == "applied 1;applied 3;");
}

TEST_CASE_METHOD(ApplierFixture, "the report of applied entries has the reply to each command") {
  applier.apply({noop(1), commands(2, 3)});
  runtime.run_all();
  REQUIRE(advanced.batches.size() == 1);
  std::vector<std::string> replies;
  for (AppliedCommand& command : advanced.batches[0]) replies.emplace_back(command.take_reply().view());
  CHECK(replies == std::vector<std::string>{"1", "2"});
}

TEST_CASE_METHOD(ApplierFixture,
                 "entries that arrive while others are applied share the next batch, up to apply_entries_max") {
  applier.apply({commands(1, 1)});
  applier.apply({commands(2, 3)});
  applier.apply({commands(4, 5)});
  applier.apply({commands(6, 6)});
  runtime.run_all();
  CHECK(log == "applied 1;applied 5;applied 6;");
}

TEST_CASE_METHOD(ApplierFixture, "entries that are committed together are applied together") {
  applier.apply({commands(1, 1), commands(2, 3)});
  runtime.run_all();
  CHECK(log == "applied 3;");
}

TEST_CASE_METHOD(ApplierFixture, "a query sees exactly the entries that arrived before it") {
  applier.apply({commands(1, 1)});
  query("");
  applier.apply({commands(2, 2)});
  query("bad");
  runtime.run_all();
  CHECK(log ==
        "applied 1;answered 'c1,' at 1;applied 2;answered '" + make_error_code(errc::bad_query).message() + "' at 2;");
}

TEST_CASE_METHOD(ApplierFixture, "large answers are reported before further tasks run, which keep their order") {
  told.on_notice = [this](node::Notice& notice) {
    const auto* answered = std::get_if<node::QueryAnswered>(&notice);
    if (answered == nullptr) return;
    log += "saw " + std::to_string(answered->seen.index.value) + " of " + std::to_string(state->commands.size()) + ";";
  };
  applier.apply({Entries({Entry{{{1}, {1}}, EntryKind::command, Bytes(std::string(3u << 20, 'x'))}})});
  for (int i = 0; i < 3; ++i) query("");
  applier.apply({commands(2, 2), commands(3, 3)});
  query("");
  query("");
  runtime.run_all();
  CHECK(log == "applied 1;saw 1 of 1;saw 1 of 1;saw 1 of 3;applied 3;saw 3 of 3;saw 3 of 3;");
}

TEST_CASE_METHOD(ApplierFixture, "a snapshot is captured exactly after the entry that it names") {
  applier.apply({commands(1, 2)});
  applier.capture({LogId{{2}, {1}}, {}});
  applier.apply({commands(3, 3)});
  runtime.run_all();
  CHECK(log == "applied 2;captured 2;applied 3;");
  CHECK(captured != nullptr);
}

TEST_CASE_METHOD(ApplierFixture,
                 "after an error, earlier results are reported, the node fails once, and nothing follows") {
  query("");
  applier.restore(SnapshotMeta{{{9}, {1}}, {}, 0, {}});
  query("");
  runtime.run_all();
  CHECK(told.failures == 1);
  query("");
  runtime.run_all();
  CHECK(log == "answered '' at 0;");
  CHECK(told.failures == 1);
}

TEST_CASE_METHOD(ApplierFixture,
                 "if the state machine throws, the node fails, and the reason contains the exception's text") {
  state->throws_on_apply = true;
  applier.apply({commands(1, 1)});
  runtime.run_all();
  CHECK(told.error == errc::state_machine_failed);
  CHECK(told.reason == "the state machine threw an exception: no");
}

TEST_CASE_METHOD(ApplierFixture, "entries after a gap are not applied") {
  applier.apply({commands(2, 2)});
  runtime.run_all();
  CHECK(told.error == errc::invariant_violated);
  CHECK(state->commands.empty());
}

TEST_CASE_METHOD(ApplierFixture, "after close nothing is reported and nothing starts") {
  applier.apply({commands(1, 1)});
  query("");
  runtime.run_one(Lane::apply);
  applier.close();
  applier.apply({commands(2, 2)});
  runtime.run_all();
  CHECK(log.empty());
  CHECK(state->commands.size() == 1);
}

TEST_CASE_METHOD(ApplierFixture, "entries keep their order behind a restore that waits for space, and queries end") {
  SnapshotMeta meta{{{9}, {1}}, {}, 0, {}};
  REQUIRE(storage->open());
  REQUIRE_FALSE(storage->format({{1}, {1}, {1}, {1}}, {}));
  auto writer = storage->create_snapshot(meta).value();
  const StopFlag stop;
  REQUIRE_FALSE(node::save_state(*snapshot_of(Bytes("a,")), stop, *writer, meta).storage);
  REQUIRE_FALSE(storage->publish(std::move(writer), {}));
  told.on_event = [](const Event&) {};

  state->restore_error = errc::no_space;
  query("");  // occupies the lane, so that the next job has all of the following
  applier.restore(meta);
  applier.apply({commands(10, 10)});
  query("");
  applier.apply({commands(11, 11), commands(12, 12)});
  runtime.run_all();
  CHECK(log == "answered '' at 0;answered '" + make_error_code(errc::not_caught_up).message() + "' at 0;");
  CHECK(state->commands.empty());

  state->restore_error = {};
  applier.on_time(applier.restore_retry().next_deadline());
  runtime.run_all();
  CHECK(state->commands == std::vector<std::string>{"a", "c10", "c11", "c12"});
  CHECK(told.failures == 0);
}

}  // namespace libraft::test
