#include "kv/map_state_machine.hpp"
#include "support/catch.hpp"

#include <algorithm>
#include <string>
#include <vector>

using namespace std::string_literals;
using kvserver::DeleteCommand;
using kvserver::encode;
using kvserver::MapStateMachine;
using kvserver::SetCommand;
using libraft::errc;

namespace {

struct TextSink final : libraft::SnapshotSink {
  std::error_code write(std::string_view bytes) override {
    if (fails) return errc::io_error;
    text += bytes;
    ++writes;
    return {};
  }
  std::string text;
  int writes = 0;
  bool fails = false;
};

struct TextReader final : libraft::SnapshotReader {
  explicit TextReader(std::string whole) : text(std::move(whole)) { meta_.size = text.size(); }
  [[nodiscard]] const libraft::SnapshotMeta& meta() const override { return meta_; }
  [[nodiscard]] libraft::Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
    longest_read = std::max(longest_read, into.size());
    if (offset >= cancelled_from) return errc::cancelled;
    const auto part = std::string_view(text).substr(std::min<std::size_t>(offset, text.size())).substr(0, into.size());
    std::copy(part.begin(), part.end(), into.begin());
    return part.size();
  }
  std::string text;
  libraft::SnapshotMeta meta_;
  std::size_t longest_read = 0;
  std::uint64_t cancelled_from = ~std::uint64_t{0};
};

void set(MapStateMachine& machine, std::string_view key, std::string_view value) {
  REQUIRE(machine.execute(encode(SetCommand{key, value})) == "stored");
}

void erase(MapStateMachine& machine, std::string_view key) {
  REQUIRE(machine.execute(encode(DeleteCommand{key})) == "deleted");
}

std::string snapshot_text(MapStateMachine& machine) {
  TextSink sink;
  libraft::StopFlag stop;
  REQUIRE_FALSE(machine.begin_snapshot()->save(sink, stop));
  return sink.text;
}

std::error_code restore_text(MapStateMachine& machine, std::string text) {
  TextReader reader(std::move(text));
  return machine.restore(reader);
}

}  // namespace

TEST_CASE("each command of a batch is applied in order and gets its reply") {
  MapStateMachine machine;
  const auto command = [](std::uint64_t index, const std::string& bytes) {
    return libraft::AppliedCommand({{index}, {1}}, libraft::Bytes(bytes));
  };
  libraft::ApplyBatch batch({command(2, encode(SetCommand{"a", "1"})), command(3, encode(SetCommand{"a", "2"})),
                             command(5, encode(SetCommand{"b", ""})), command(6, encode(DeleteCommand{"c"}))},
                            {{7}, {1}});
  machine.apply(batch);
  std::vector<std::string> replies;
  for (auto& applied : batch) replies.emplace_back(applied.take_reply().view());
  CHECK(replies == std::vector<std::string>{"stored", "stored", "stored", "deleted"});
  CHECK(machine.find("a") == "2");
  CHECK(machine.find("b") == "");
  CHECK(machine.size() == 2);
}

TEST_CASE("a command of another release ends the batch with an exception that names its entry") {
  MapStateMachine machine;
  libraft::ApplyBatch batch({{{{2}, {1}}, libraft::Bytes(encode(SetCommand{"a", "1"}))},
                             {{{3}, {1}}, libraft::Bytes("2 set 1 1 a 2")},
                             {{{4}, {1}}, libraft::Bytes(encode(SetCommand{"a", "3"}))}},
                            {{4}, {1}});
  CHECK_THROWS_WITH(machine.apply(batch),
                    "entry 3 is not a command of this release. Upgrade this node, and keep its data");
  CHECK(machine.find("a") == "1");
}

TEST_CASE("a write or a delete changes only its own key") {
  MapStateMachine machine;
  for (const char* key : {"a", "b", "c"}) set(machine, key, "old");
  set(machine, "b", "new");
  erase(machine, "c");
  CHECK(machine.find("a") == "old");
  CHECK(machine.find("b") == "new");
  CHECK_FALSE(machine.find("c"));
  erase(machine, "c");
  CHECK(machine.size() == 2);
}

TEST_CASE("a query distinguishes an empty value from a missing key") {
  MapStateMachine machine;
  set(machine, "empty", "");
  set(machine, "full", "x");
  CHECK(kvserver::value_in(machine.query("empty").value().view()) == "");
  CHECK(kvserver::value_in(machine.query("full").value().view()) == "x");
  CHECK_FALSE(kvserver::value_in(machine.query("none").value().view()));
}

TEST_CASE("a snapshot does not depend on the order of the writes") {
  MapStateMachine first;
  set(first, "title", "mr.");
  set(first, "name", "luffy");
  MapStateMachine second;
  set(second, "name", "zoro");
  set(second, "gone", "x");
  set(second, "name", "luffy");
  set(second, "title", "mr.");
  erase(second, "gone");
  CHECK(snapshot_text(first) == "kvserver-map 1 2\n4 5 name luffy\n5 3 title mr.\n");
  CHECK(snapshot_text(second) == snapshot_text(first));
}

TEST_CASE("a snapshot contains the state at its beginning, without later writes") {
  MapStateMachine machine;
  set(machine, "a", "1");
  const auto task = machine.begin_snapshot();
  set(machine, "a", "2");
  set(machine, "b", "2");
  TextSink sink;
  libraft::StopFlag stop;
  CHECK_FALSE(task->save(sink, stop));
  CHECK(sink.text == "kvserver-map 1 1\n1 1 a 1\n");
}

TEST_CASE("a long snapshot is written in parts and can be cancelled") {
  MapStateMachine machine;
  for (int i = 0; i < 300; ++i) set(machine, "key" + std::to_string(i), std::string(1000, 'v'));
  TextSink sink;
  libraft::StopFlag stop;
  CHECK_FALSE(machine.begin_snapshot()->save(sink, stop));
  CHECK(sink.writes > 3);
  stop.request();
  TextSink cancelled;
  CHECK(machine.begin_snapshot()->save(cancelled, stop) == errc::cancelled);
  TextSink failing;
  failing.fails = true;
  libraft::StopFlag go;
  CHECK(machine.begin_snapshot()->save(failing, go) == errc::io_error);
}

TEST_CASE("restore replaces the whole state") {
  MapStateMachine machine;
  set(machine, "nul\0key"s, std::string(5000, '\0'));
  set(machine, "lines", "a\nb\n9 9 c\n");
  set(machine, "empty", "");
  const std::string text = snapshot_text(machine);
  MapStateMachine other;
  set(other, "stale", "x");
  TextReader reader(text);
  CHECK_FALSE(other.restore(reader));
  CHECK(snapshot_text(other) == text);
  CHECK_FALSE(other.find("stale"));
  set(other, "empty", "no more");
  CHECK(other.find("empty") == "no more");
}

TEST_CASE("a long snapshot is restored in parts and can be cancelled") {
  MapStateMachine machine;
  for (int i = 0; i < 1000; ++i) set(machine, "key" + std::to_string(i), std::string(1000, 'v'));
  TextReader reader(snapshot_text(machine));
  MapStateMachine other;
  CHECK_FALSE(other.restore(reader));
  CHECK(reader.longest_read <= 64u << 10);
  CHECK((snapshot_text(other) == reader.text));
  CHECK(other.replica_digest() == machine.replica_digest());
  reader.cancelled_from = reader.text.size() / 2;
  CHECK(other.restore(reader) == errc::cancelled);
  CHECK(other.size() == 0);
}

TEST_CASE("an empty state can be saved and restored") {
  MapStateMachine machine;
  CHECK(snapshot_text(machine) == "kvserver-map 1 0\n");
  MapStateMachine other;
  set(other, "stale", "x");
  CHECK_FALSE(restore_text(other, "kvserver-map 1 0\n"));
  CHECK(other.size() == 0);
}

TEST_CASE("a damaged snapshot is refused, and no part of it stays") {
  MapStateMachine machine;
  set(machine, "stale", "x");
  const std::string good = "kvserver-map 1 2\n1 1 a 1\n1 1 b 2\n";
  for (std::size_t length = 0; length < good.size(); ++length) {
    INFO(length);
    CHECK(restore_text(machine, good.substr(0, length)));
  }
  for (const std::string& text :
       {good + "\n", good + "1 1 c 3\n", "kvserver-map 1 3\n1 1 a 1\n1 1 b 2\n"s,
        "kvserver-map 1 1\n1 1 a 1\n1 1 b 2\n"s, "kvserver-map 1 2\n1 1 b 1\n1 1 a 2\n"s,
        "kvserver-map 1 2\n1 1 a 1\n1 1 a 2\n"s, "kvserver-map 1 1\n1 9 a 1\n"s, "kvserver-map 1 1\n1 1 a-1\n"s,
        "kvserver-map 1 1\n1 1 a 1-"s, "kvserver-map 1 1\n18446744073709551615 1 a\n"s, "other-map 1 0\n"s,
        "kvserver-map 1 18446744073709551615\n"s}) {
    INFO(text);
    CHECK(restore_text(machine, text) == errc::corrupt_data);
    CHECK(machine.size() == 0);
    CHECK(machine.replica_digest() == 0u);
  }
  CHECK(restore_text(machine, "kvserver-map 2 0\n") == errc::unsupported_version);
}

TEST_CASE("the digest of the map depends on its pairs alone") {
  const auto digest_after = [](const std::vector<kvserver::Command>& commands) {
    MapStateMachine machine;
    for (const auto& command : commands) static_cast<void>(machine.execute(encode(command)));
    return machine.replica_digest();
  };
  const auto digest = digest_after({SetCommand{"a", "bc"}});
  CHECK(digest == digest_after({SetCommand{"x", "y"}, SetCommand{"a", "1"}, DeleteCommand{"x"}, SetCommand{"a", "bc"},
                                DeleteCommand{"missing"}}));
  CHECK(digest != digest_after({SetCommand{"ab", "c"}}));
  CHECK(digest != digest_after({SetCommand{"a", "bd"}}));
  MapStateMachine restored;
  static_cast<void>(restored.execute(encode(SetCommand{"x", "y"})));
  REQUIRE_FALSE(restore_text(restored, "kvserver-map 1 1\n1 2 a bc\n"));
  CHECK(restored.replica_digest() == digest);
}
