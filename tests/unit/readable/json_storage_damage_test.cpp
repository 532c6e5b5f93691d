// Damaged files in a folder without a mark: a torn write is removed, and any other damage is refused.
#include "json_storage_fixture.hpp"

#include <algorithm>

namespace libraft::readable::test {
namespace {

using Catch::Matchers::StartsWith;
using libraft::test::contains_text;

/// A log of three batches: entries 1 and 2; 3; 4 to 6.
std::unique_ptr<Node> three_batches() {
  auto node = Node::formatted();
  REQUIRE_FALSE(write_entries(*node->storage, commands(1, 2, 1)));
  REQUIRE_FALSE(write_entries(*node->storage, commands(3, 3, 1)));
  REQUIRE_FALSE(write_entries(*node->storage, commands(4, 6, 1)));
  node->close_without_mark();
  return node;
}

/// The offset of the line with the entry `index`.
std::size_t line_of(const std::string& log, std::uint64_t index) {
  const auto at = log.find("{\"index\":" + std::to_string(index) + ",");
  REQUIRE(at != std::string::npos);
  return at;
}

void expect_corrupt(Node& node, const std::string& file, const std::string& what) {
  const auto before = node.disk.contents(file);
  const auto [error, detail] = node.refusal();
  CHECK((error == errc::corrupt_data || error == errc::unsupported_version));
  CHECK_THAT(detail, StartsWith(file + ": ") && contains_text(what));
  CHECK(node.disk.contents(file) == before);
}

TEST_CASE("json storage: a last batch that ends at any byte is a torn write") {
  auto node = three_batches();
  const std::string log = node->file(kLogPath);
  for (const std::size_t cut : places_in(log, line_of(log, 4), log.size())) {
    node->disk.put(kLogPath, log.substr(0, cut));
    INFO("cut at byte " << cut << " of " << log.size());
    auto state = node->reopen();
    CHECK(state.last == log_id(3, 1));
    CHECK(node->file(kLogPath) == log.substr(0, line_of(log, 4)));
    REQUIRE_FALSE(write_entries(*node->storage, commands(4, 4, 2)));
    CHECK(node->reopen().last == log_id(4, 2));
    node->close_without_mark();
  }
}

TEST_CASE("json storage: a damaged last batch is removed, whichever byte is wrong") {
  auto node = three_batches();
  const std::string log = node->file(kLogPath);
  for (const std::size_t at : places_in(log, line_of(log, 4), log.size())) {
    for (const char wrong : {'\0', '\n', static_cast<char>(log[at] ^ 1)}) {
      if (log[at] == wrong) continue;
      std::string damaged = log;
      damaged[at] = wrong;
      node->disk.put(kLogPath, damaged);
      INFO("byte " << at << " of " << log.size());
      CHECK(node->reopen().last == log_id(3, 1));
      node->close_without_mark();
    }
  }
}

TEST_CASE("json storage: a last batch that lost only its first page is a torn write") {
  auto node = Node::formatted();
  REQUIRE_FALSE(write_entries(*node->storage, commands(1, 3, 1)));
  REQUIRE_FALSE(write_entries(*node->storage, commands(4, 300, 1)));
  node->close_without_mark();
  std::string log = node->file(kLogPath);
  const std::size_t start = line_of(log, 4);
  std::fill_n(log.begin() + static_cast<std::ptrdiff_t>(start), 4096, '\0');
  node->disk.put(kLogPath, log);
  CHECK(node->reopen().last == log_id(3, 1));
  CHECK(node->file(kLogPath) == log.substr(0, start));
}

TEST_CASE("json storage: open warns if and only if it removes a torn write") {
  auto node = three_batches();
  const std::string log = node->file(kLogPath);
  const auto told = [&node](const std::string& contents) {
    node->disk.put(kLogPath, contents);
    (void)node->reopen();
    node->close_without_mark();
    return node->warning;
  };
  const auto tail = [](std::size_t offset, std::size_t bytes, int lines, const std::string& batch) {
    return kLogPath + ": removed a torn write at byte " + std::to_string(offset) + " (" + std::to_string(bytes) +
           " bytes, " + std::to_string(lines) + (lines == 1 ? " line, " : " lines, ") + batch +
           "). A crash during a write causes this. If this node did not crash, its disk has damaged the file.";
  };
  CHECK(told(log).empty());
  const std::size_t last = line_of(log, 4);
  CHECK(told(log.substr(0, last + 1)) == tail(last, 1, 1, "batch 3"));
  CHECK(told(log.substr(0, line_of(log, 5))) == tail(last, line_of(log, 5) - last, 1, "batch 3"));
  CHECK(told(log.substr(0, log.size() - 1)) == tail(last, log.size() - 1 - last, 3, "batch 3"));
  CHECK(told(log.substr(0, last)).empty());
  CHECK(told(log + "x\ny\nz") == tail(log.size(), 5, 3, "batch 4"));
  CHECK(told(log + std::string(10'000, '\0')) == tail(log.size(), 10'000, 1, "batch 4"));
  (void)node->reopen();
  CHECK(node->warning.empty());  // the first open has removed the torn write
}

TEST_CASE("json storage: open warns if it replaces the torn header of a new log") {
  auto node = Node::formatted();
  node->close_without_mark();
  const std::string log = node->file(kLogPath);
  node->disk.put(kLogPath, log.substr(0, 10));
  (void)node->reopen();
  CHECK_THAT(node->warning, StartsWith(kLogPath + ": removed a torn write at byte 0 (10 bytes, 1 line, the header). "));
  CHECK(node->file(kLogPath) == log);
}

TEST_CASE("json storage: zeros behind the last batch are a torn write") {
  auto node = three_batches();
  const std::string log = node->file(kLogPath);
  node->disk.put(kLogPath, log + std::string(10'000, '\0'));
  CHECK(node->reopen().last == log_id(6, 1));
  CHECK(node->file(kLogPath) == log);
}

TEST_CASE("json storage: any wrong byte before the last batch is refused") {
  auto node = three_batches();
  const std::string log = node->file(kLogPath);
  for (const std::size_t at : places_in(log, 0, line_of(log, 4))) {
    for (const char wrong : {'\0', '\n', static_cast<char>(log[at] ^ 1)}) {
      if (log[at] == wrong) continue;
      std::string damaged = log;
      damaged[at] = wrong;
      node->disk.put(kLogPath, damaged);
      INFO("byte " << at << " of " << log.size());
      expect_corrupt(*node, kLogPath, "line ");
    }
  }
}

TEST_CASE("json storage: an error names the damaged line and its place") {
  auto node = three_batches();
  std::string log = node->file(kLogPath);
  log[line_of(log, 3) + 20] = '#';
  node->disk.put(kLogPath, log);
  expect_corrupt(
      *node, kLogPath,
      "line 5 (byte " + std::to_string(line_of(log, 4)) + "): line 4 is damaged, but this line of batch 3 is intact");
}

TEST_CASE("json storage: missing, repeated and reordered lines are refused") {
  auto node = three_batches();
  const std::string log = node->file(kLogPath);
  const auto line = [&log](std::uint64_t index) {
    const auto at = line_of(log, index);
    return log.substr(at, log.find('\n', at) + 1 - at);
  };
  const std::string head = log.substr(0, line_of(log, 1));
  const auto refused = [&](const std::string& lines) {
    node->disk.put(kLogPath, head + lines);
    expect_corrupt(*node, kLogPath, "instead of");
  };
  refused(line(1) + line(3) + line(4) + line(5) + line(6));
  refused(line(1) + line(2) + line(4) + line(5) + line(6));
  refused(line(2) + line(1) + line(3));
  refused(line(1) + line(1) + line(2));
  refused(line(1) + line(2) + line(3) + line(3));
  refused(line(1) + line(2) + line(3) + line(5) + line(6));
  node->disk.put(kLogPath, head + line(1) + line(2) + line(3) + line(4) + line(5));
  CHECK(node->reopen().last == log_id(3, 1));
}

TEST_CASE("json storage: damage to the lines that a compaction copied is refused") {
  auto node = three_batches();
  (void)node->reopen();
  WriteBatch compaction;
  compaction.new_start = log_id(4, 1);
  REQUIRE_FALSE(publish(*node->storage, meta_of(4, 1, "s"), "s", compaction));
  node->close_without_mark();
  const std::string log = node->file(kLogPath);
  CHECK(log.find("\"index\":4") == std::string::npos);
  for (const std::size_t at : places_in(log, 0, log.size())) {
    std::string damaged = log;
    damaged[at] = static_cast<char>(damaged[at] ^ 1);
    node->disk.put(kLogPath, damaged);
    INFO("byte " << at << " of " << log.size());
    expect_corrupt(*node, kLogPath, "");
    node->disk.put(kLogPath, log.substr(0, at));
    expect_corrupt(*node, kLogPath, "");
  }
}

TEST_CASE("json storage: an empty or zeroed log is refused unless the node is new") {
  auto node = three_batches();
  const std::string log = node->file(kLogPath);
  SECTION("the header of a new node is written again") {
    auto fresh = Node::formatted();
    fresh->storage->close();
    const std::string header = fresh->file(kLogPath);
    for (const std::size_t size : places_in(header, 0, header.size())) {
      fresh->disk.put(kLogPath, header.substr(0, size));
      CHECK(fresh->reopen().last == LogId{});
      CHECK(fresh->file(kLogPath) == header);
      fresh->storage->close();
    }
    fresh->disk.put(kLogPath, std::string(header.size() + 1, '\0'));
    expect_corrupt(*fresh, kLogPath, "line 1 (byte 0) is damaged");
  }
  SECTION("zeros") {
    node->disk.put(kLogPath, std::string(log.size(), '\0'));
    expect_corrupt(*node, kLogPath, "line 1 (byte 0) is damaged");
  }
  SECTION("empty") {
    (void)node->reopen();
    WriteBatch batch;
    batch.hard_state = libraft::HardState{Term{1}, std::nullopt};
    REQUIRE_FALSE(node->storage->write(batch));
    node->close_without_mark();
    node->disk.put(kLogPath, "");
    expect_corrupt(*node, kLogPath, "the file is empty, but raft_state.json is not that of a new node");
  }
}

TEST_CASE("json storage: any wrong or missing byte in raft_state.json or snapshot.json is refused") {
  auto node = three_batches();
  (void)node->reopen();
  REQUIRE_FALSE(publish(*node->storage, meta_of(4, 1, "a\nb"), "a\nb", {}));
  node->close_without_mark();
  for (const std::string& path : {kStatePath, kSnapshotPath}) {
    const std::string text = node->file(path);
    for (std::size_t at = 0; at < text.size(); ++at) {
      for (const char wrong : {'\0', ' ', static_cast<char>(text[at] ^ 1)}) {
        if (text[at] == wrong) continue;
        std::string damaged = text;
        damaged[at] = wrong;
        node->disk.put(path, damaged);
        INFO(path << " byte " << at);
        expect_corrupt(*node, path, "");
      }
      node->disk.put(path, text.substr(0, at));
      expect_corrupt(*node, path, "");
    }
    node->disk.put(path, text + "\n");
    expect_corrupt(*node, path, "");
    node->disk.put(path, text);
  }
  CHECK(node->reopen().last == log_id(6, 1));
}

TEST_CASE("json storage: a missing file is refused if another file needs it") {
  auto node = three_batches();
  (void)node->reopen();
  WriteBatch compaction;
  compaction.new_start = log_id(4, 1);
  REQUIRE_FALSE(publish(*node->storage, meta_of(4, 1, "s"), "s", compaction));
  node->close_without_mark();
  SECTION("raft_state.json, with a log") {
    REQUIRE_FALSE(node->disk.remove(kSnapshotPath));
    REQUIRE_FALSE(node->disk.remove(kStatePath));
    expect_corrupt(*node, kStatePath, "the file is missing, but raft_log.jsonl contains data");
  }
  SECTION("raft_state.json, with a snapshot") {
    REQUIRE_FALSE(node->disk.remove(kLogPath));
    REQUIRE_FALSE(node->disk.remove(kStatePath));
    expect_corrupt(*node, kStatePath, "the file is missing, but snapshot.json exists");
  }
  SECTION("raft_log.jsonl") {
    REQUIRE_FALSE(node->disk.remove(kLogPath));
    expect_corrupt(*node, kLogPath, "the file is missing, but raft_state.json exists");
  }
  SECTION("snapshot.json") {
    REQUIRE_FALSE(node->disk.remove(kSnapshotPath));
    expect_corrupt(*node, kSnapshotPath, "the file is missing, but the log starts after entry 4");
  }
  SECTION("all files: a first start") {
    for (const auto& path : {kStatePath, kLogPath, kSnapshotPath}) REQUIRE_FALSE(node->disk.remove(path));
    node->storage = make_storage(node->disk);
    const auto opened = node->storage->open();
    REQUIRE(opened);
    CHECK_FALSE(*opened);
  }
}

TEST_CASE("json storage: snapshot.json may be missing if the log is complete") {
  auto node = three_batches();
  CHECK_FALSE(node->reopen().snapshot);
}

TEST_CASE("json storage: files from different times are refused") {
  auto node = three_batches();
  (void)node->reopen();
  const std::string old_state = node->file(kStatePath);
  const std::string old_log = node->file(kLogPath);
  WriteBatch compaction;
  compaction.new_start = log_id(4, 1);
  REQUIRE_FALSE(publish(*node->storage, meta_of(4, 1, "s"), "s", compaction));
  const std::string old_snapshot = node->file(kSnapshotPath);
  SECTION("a log that starts above the base") {
    node->close_without_mark();
    node->disk.put(kStatePath, old_state);
    expect_corrupt(*node, kLogPath, "the log starts after entry 4, but raft_state.json needs the entries after 0");
  }
  SECTION("a log that starts below the base, after an interrupted compaction") {
    node->close_without_mark();
    node->disk.put(kLogPath, old_log);
    const auto state = node->reopen();
    CHECK(state.start == log_id(4, 1));
    CHECK(node->all(state) == commands(5, 6, 1));
  }
  SECTION("a snapshot below the base") {
    compaction.new_start = log_id(5, 1);
    REQUIRE_FALSE(publish(*node->storage, meta_of(5, 1, "s"), "s", compaction));
    node->close_without_mark();
    node->disk.put(kSnapshotPath, old_snapshot);
    expect_corrupt(*node, kSnapshotPath,
                   "the snapshot ends at entry 4 (term 1), but the log starts after entry 5 (term 1)");
  }
}

TEST_CASE("json storage: files of another node or cluster are refused") {
  auto node = three_batches();
  (void)node->reopen();
  REQUIRE_FALSE(publish(*node->storage, meta_of(4, 1, "s"), "s", {}));
  node->close_without_mark();

  Node other;
  REQUIRE(other.storage->open());
  auto stranger = identity();
  stranger.cluster = libraft::ClusterId{0xC2};
  REQUIRE_FALSE(other.storage->format(stranger, genesis()));
  SECTION("a log") {
    other.disk.put(kLogPath, node->file(kLogPath));
  }
  SECTION("a snapshot") {
    other.disk.put(kSnapshotPath, node->file(kSnapshotPath));
  }
  CHECK(other.refusal().first == errc::identity_mismatch);
}

TEST_CASE("json storage: files with another format are refused with unsupported_version") {
  auto node = three_batches();
  (void)node->reopen();
  REQUIRE_FALSE(publish(*node->storage, meta_of(4, 1, "s"), "s", {}));
  node->close_without_mark();
  const std::string format = GENERATE("0", "11");
  const auto refused = [&](const std::string& path, const std::string& member, bool is_line) {
    const std::string text = node->file(path);
    const auto seal = text.find(is_line ? ",\"checksum\"" : ",\n  \"checksum\"");
    std::string object = text.substr(0, seal) + (is_line ? "}" : "\n}");
    object.replace(object.find(member + "2"), member.size() + 1, member + format);
    node->disk.put(path, is_line ? storage::sealed_line(object) : storage::sealed_text(object));
    const auto [error, detail] = node->refusal();
    CHECK(error == errc::unsupported_version);
    CHECK_THAT(detail, StartsWith(path) && contains_text("the file has format " + format +
                                                         ", but this release only reads formats 1 to 10"));
  };
  SECTION("raft_state.json") {
    refused(kStatePath, "\"format\": ", false);
  }
  SECTION("raft_log.jsonl") {
    refused(kLogPath, "\"format\":", true);
  }
  SECTION("snapshot.json") {
    refused(kSnapshotPath, "\"format\": ", false);
  }
}

TEST_CASE("json storage: an entry of an unknown kind is refused, not skipped") {
  auto node = three_batches();
  const std::string line = R"({"index":7,"term":1,"batch":4,"part":1,"parts":1,"kind":"session"})";
  node->disk.put(kLogPath, node->file(kLogPath) + storage::sealed_line(line));
  const auto [error, detail] = node->refusal();
  CHECK(error == errc::unknown_kind);
  CHECK_THAT(detail, contains_text("`kind` \"session\" is unknown to this release"));
}

TEST_CASE("json storage: a read detects damage that happened after open") {
  auto node = three_batches();
  (void)node->reopen();
  const std::string log = node->file(kLogPath);
  REQUIRE(node->disk.overwrite(kLogPath, line_of(log, 2) + 60, "#"));
  CHECK(node->storage->read(LogIndex{2}, LogIndex{3}, SIZE_MAX).error() == errc::corrupt_data);
  CHECK_THAT(node->storage->error_detail(), StartsWith(kLogPath + ": entry 2 (byte "));
  CHECK(node->storage->read(LogIndex{1}, LogIndex{1}, SIZE_MAX));
}

}  // namespace
}  // namespace libraft::readable::test
