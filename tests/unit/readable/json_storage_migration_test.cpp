// The migration of folders in format 1: everything that such a folder can contain, and faults at each call.
#include "json_storage_fixture.hpp"
#include "support/slow_build.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

namespace libraft::readable::test {
namespace {

using libraft::test::contains_text;

// --- Files of format 1 -----------------------------------------------------------------------------------------------

const std::string kOldIdentity =
    R"("cluster":"00000000000000c1","group":0,"node":"n1","nodeId":"0000000000000001","incarnation":"000000000000abcd")";
const std::string kOldMembers =
    R"("configuration":{"index":0,"term":0,"voters":[{"name":"n1","id":"0000000000000001","address":)"
    R"("http://localhost:9081"},{"name":"n2","id":"0000000000000002","address":"http://localhost:9082"}],)"
    R"("outgoingVoters":[],"learners":[]})";

std::string old_state(std::uint64_t term, const LogId& base = {}) {
  return storage::sealed_text(fmt::format(
      R"({{"format":1,{},"currentTerm":{},"votedFor":"{}","votedForId":"{}","baseIndex":{},"baseTerm":{},{}{}}})",
      kOldIdentity, term, term == 0 ? "" : "n2", term == 0 ? "" : "0000000000000002", base.index.value, base.term.value,
      kOldMembers, "\n"));
}

std::string old_header(const LogId& base = {}, std::uint64_t batch = 0, std::size_t kept_bytes = 0) {
  return storage::sealed_line(fmt::format(R"({{"format":1,{},"baseIndex":{},"baseTerm":{},"batch":{},"keptBytes":{}}})",
                                          kOldIdentity, base.index.value, base.term.value, batch, kept_bytes));
}

std::string old_line(const LogId& id, const storage::BatchPlace& place, std::string_view content) {
  return storage::sealed_line(fmt::format(R"({{"index":{},"term":{},"batch":{},"part":{},"parts":{},{}}})",
                                          id.index.value, id.term.value, place.batch, place.part, place.parts,
                                          content));
}

std::string old_command(const LogId& id, const storage::BatchPlace& place) {
  return old_line(id, place, fmt::format(R"("kind":"command","data":"c{}")", id.index.value));
}

/// `members` are `encoding` and `data`.
std::string old_snapshot(const SnapshotMeta& meta, std::string_view members) {
  return storage::sealed_text(
      fmt::format(R"({{"format":1,"cluster":"00000000000000c1","group":0,"lastIndex":{},"lastTerm":{},{},"size":{},)"
                  R"("digest":"{:016x}{:016x}",{}{}}})",
                  meta.last.index.value, meta.last.term.value, kOldMembers, meta.size, meta.digest[1], meta.digest[0],
                  members, "\n"));
}

// --- Folders ---------------------------------------------------------------------------------------------------------

using Files = std::map<std::string, std::string>;

/// The files of a folder, and what a storage must find in them.
struct OldFolder {
  Files files;
  std::uint64_t term = 2;
  LogId start = {};
  std::vector<Entry> entries = {};
  std::optional<SnapshotMeta> snapshot = {};
  std::string snapshot_data = {};
};

OldFolder with_text_snapshot(OldFolder folder, const LogId& last) {
  folder.snapshot_data = "ключ\n\"two\"\n";
  folder.snapshot = meta_of(last.index.value, last.term.value, folder.snapshot_data);
  folder.files[kSnapshotPath] = old_snapshot(*folder.snapshot, R"("encoding":"lines","data":["ключ","\"two\"",""])");
  return folder;
}

/// Entries 1 to 4 of term 1.
std::string plain_log() {
  return old_header() + old_command(log_id(1, 1), {1, 1, 2}) + old_command(log_id(2, 1), {1, 2, 2}) +
         old_command(log_id(3, 1), {2, 1, 1}) + old_command(log_id(4, 1), {3, 1, 1});
}

/// A snapshot, kept lines that begin inside a batch and contain a cut, an appended batch, and a torn one.
OldFolder compacted_folder() {
  const std::string kept = old_command(log_id(3, 1), {1, 3, 4}) + old_command(log_id(4, 1), {1, 4, 4}) +
                           storage::truncate_line({2, 1, 2}, LogIndex{4}) + old_command(log_id(4, 2), {2, 2, 2});
  const std::string log = old_header(log_id(2, 1), 2, kept.size()) + kept + old_command(log_id(5, 2), {3, 1, 1}) +
                          old_command(log_id(6, 2), {4, 1, 2}) + R"({"index":7,"te)";
  return with_text_snapshot({.files = {{kStatePath, old_state(2, log_id(2, 1))}, {kLogPath, log}},
                             .start = log_id(2, 1),
                             .entries = {command(3, 1, "c3"), command(4, 2, "c4"), command(5, 2, "c5")}},
                            log_id(3, 1));
}

std::map<std::string, OldFolder> old_folders() {
  std::map<std::string, OldFolder> all;
  const auto files = [](std::string state, std::string log) {
    return Files{{kStatePath, std::move(state)}, {kLogPath, std::move(log)}};
  };
  all["a first start without a header"] = {.files = files(old_state(0), ""), .term = 0};
  all["a first start with a torn header"] = {.files = files(old_state(0), old_header().substr(0, 50)), .term = 0};
  all["a vote and no entries"] = {.files = files(old_state(2), old_header())};
  all["each kind of line"] = {
      .files = files(old_state(2),
                     old_header() + old_line(log_id(1, 1), {1, 1, 5}, R"("kind":"noop","data":"")") +
                         old_line(log_id(2, 1), {1, 2, 5}, R"("kind":"command","data":"")") +
                         old_line(log_id(3, 1), {1, 3, 5}, R"("kind":"command","data":"//4=","encoding":"base64")") +
                         old_line(log_id(4, 1), {1, 4, 5}, R"("kind":"command","data":"\"data\":\n\u0000")") +
                         old_command(log_id(5, 1), {1, 5, 5}) + storage::truncate_line({2, 1, 1}, LogIndex{5})),
      .entries = {noop(1, 1), command(2, 1, ""), command(3, 1, "\xff\xfe"),
                  command(4, 1, std::string("\"data\":\n\0", 9))}};
  all["a last batch that lost its first page"] = {
      .files = files(old_state(2), plain_log() + std::string(99, '\0') + "\n" + old_command(log_id(6, 1), {4, 2, 2})),
      .entries = commands(1, 4, 1)};
  all["a compacted log"] = compacted_folder();

  OldFolder& first_step = all["a compaction that ended after the snapshot"];
  first_step =
      with_text_snapshot({.files = files(old_state(2), plain_log()), .entries = commands(1, 4, 1)}, log_id(3, 1));
  first_step.files[kLogPath + ".tmp"] = old_header(log_id(3, 1), 3, 500);
  first_step.files[kStatePath + ".tmp"] = "{";
  first_step.files[kSnapshotPath + ".7.tmp"] = "{";
  all["a compaction that ended after the state"] = with_text_snapshot(
      {.files = files(old_state(2, log_id(3, 1)), plain_log()), .start = log_id(3, 1), .entries = commands(4, 4, 1)},
      log_id(3, 1));
  all["an installation that ended after the snapshot"] =
      with_text_snapshot({.files = files(old_state(2), plain_log()), .entries = commands(1, 4, 1)}, log_id(9, 2));

  OldFolder& installed = all["an installation that ended after the state"];
  installed.files = files(old_state(2, log_id(9, 2)), plain_log() + storage::truncate_line({4, 1, 1}, LogIndex{1}));
  installed.start = log_id(9, 2);
  installed.snapshot_data = "\xff\xfe";
  installed.snapshot = meta_of(9, 2, installed.snapshot_data);
  installed.files[kSnapshotPath] = old_snapshot(*installed.snapshot, R"("encoding":"base64","data":["//4="])");
  return all;
}

void put_files(FaultFileSystem& disk, const Files& files) {
  REQUIRE_FALSE(disk.create_directories(kFolder));
  for (const auto& [path, content] : files) disk.put(path, content);
}

Files files_on(const FaultFileSystem& disk) {
  Files files;
  for (const std::string& path : disk.paths()) files[path] = disk.contents(path).value_or("");
  for (const std::string& path : {kFolder + "/lock", kMarkPathA, kMarkPathB}) files.erase(path);
  return files;
}

void expect_content(Node& node, const OldFolder& folder) {
  const RecoveredState state = node.reopen();
  CHECK(state.identity == identity());
  CHECK(state.hard_state == (folder.term == 0 ? HardState{} : HardState{Term{folder.term}, NodeId{2}}));
  CHECK(state.start == folder.start);
  CHECK(state.last == (folder.entries.empty() ? folder.start : folder.entries.back().id));
  CHECK(state.configurations == std::vector<ConfigurationAt>{{{}, genesis()}});
  CHECK(state.snapshot == folder.snapshot);
  CHECK(node.all(state) == folder.entries);
  if (folder.snapshot) CHECK(snapshot_data(*node.storage) == folder.snapshot_data);
}

/// Checks that the folder opens with its whole content, has format 2 then, and keeps a write through a power failure.
void expect_migration(Node& node, OldFolder folder) {
  expect_content(node, folder);
  const Files files = files_on(node.disk);
  CHECK(files.size() == (folder.snapshot ? 3 : 2));
  for (const auto& [path, content] : files) {
    CHECK(content.starts_with(path == kLogPath ? "{\"format\":2," : "{\n  \"format\": 2,"));
  }
  const LogIndex last = folder.entries.empty() ? folder.start.index : folder.entries.back().id.index;
  folder.entries.push_back(command(last.value + 1, 2, "after"));
  REQUIRE_FALSE(write_entries(*node.storage, {folder.entries.back()}));
  node.disk.crash(0);
  expect_content(node, folder);
}

/// Cuts the power at each call of a start, and calls `check` on each resulting state of the disk that is not in `seen`.
template <class Check>
void for_each_crash_state(Node& node, std::set<testkit::DiskDigest>& seen, const Check& check) {
  // Each name may be kept or lost by itself. The sectors of a file that is not synced are covered by some subsets.
  constexpr std::size_t kChangesMax = 4;
  const auto before = node.disk.image();
  for (std::uint64_t call = 1;; ++call) {
    node.storage = nullptr;
    node.disk.restore(before);
    node.disk.power_off_at(node.disk.calls() + call);
    const bool is_open = static_cast<bool>(make_storage(node.disk)->open());
    node.disk.clear_faults();
    const auto interrupted = node.disk.image();
    const auto pending = node.disk.pending();
    std::vector<std::size_t> bits;  // of `subset`, for each pending change
    bits.reserve(pending.size());
    std::size_t names = 0;
    for (std::size_t i = 0; i < pending.size(); ++i) {
      bits.push_back(pending[i].kind == testkit::PendingChange::Kind::name ? names++ : i % kChangesMax);
    }
    const std::size_t width = bits.empty() ? 0 : *std::max_element(bits.begin(), bits.end()) + 1;
    for (std::uint64_t subset = 0; subset < (std::uint64_t{1} << width); ++subset) {
      INFO("call " << call << ", subset " << subset);
      std::vector<bool> kept(bits.size());
      for (std::size_t i = 0; i < bits.size(); ++i) kept[i] = ((subset >> bits[i]) & 1u) != 0;
      node.storage = nullptr;
      node.disk.restore(interrupted);
      node.disk.crash_keeping(kept);
      if (seen.insert(node.disk.digest()).second) check();
    }
    if (is_open) return;
  }
}

// --- Tests -----------------------------------------------------------------------------------------------------------

TEST_CASE("json storage: each folder of format 1 opens whole and has format 2 afterwards") {
  for (const auto& [name, folder] : old_folders()) {
    INFO(name);
    Node node;
    put_files(node.disk, folder.files);
    expect_migration(node, folder);
  }
}

TEST_CASE("json storage: a migration is reported once, together with the torn write that it removes") {
  Node node;
  put_files(node.disk, compacted_folder().files);
  (void)node.reopen();
  CHECK(
      node.warning.starts_with("/data/n1: migrated the files from format 1 to format 2. /data/n1/raft_log.jsonl: "
                               "removed a torn write at byte "));
  (void)node.reopen();
  CHECK(node.warning.empty());
}

TEST_CASE("json storage: a migration keeps the names of nodes that the program does not know") {
  FaultFileSystem disk;
  put_files(disk, compacted_folder().files);
  REQUIRE(json_storage(kFolder, {.files = &disk})->open());
  CHECK_THAT(files_on(disk)[kStatePath], contains_text(R"("votedFor": "n2")") && contains_text(R"("name": "n2")"));
}

TEST_CASE("json storage: a log of format 1 with several MiB is migrated whole") {
  OldFolder folder{.files = {{kStatePath, old_state(2)}, {kLogPath, old_header()}}};
  for (std::uint64_t index = 1; index <= 30; ++index) {
    const std::string data(100'000, static_cast<char>('A' + index % 26));
    folder.files[kLogPath] += old_line(log_id(index, 1), {index, 1, 1}, R"("kind":"command","data":")" + data + "\"");
    folder.entries.push_back(command(index, 1, data));
  }
  Node node;
  put_files(node.disk, folder.files);
  expect_migration(node, folder);
}

TEST_CASE("json storage: a migration survives a power failure at any call, and another one when it is repeated") {
  for (const auto& named : old_folders()) {
    INFO(named.first);
    Node node;
    put_files(node.disk, named.second.files);
    std::set<testkit::DiskDigest> after_one;
    std::set<testkit::DiskDigest> after_two;
    const auto check = [&] { expect_migration(node, named.second); };
    const bool fails_again = !libraft::test::is_sampled() || named.first == "a compacted log";
    for_each_crash_state(node, after_one,
                         [&] { fails_again ? for_each_crash_state(node, after_two, check) : check(); });
    CHECK(after_one.size() > 5);
  }
}

TEST_CASE("json storage: after an error at any call of a migration, the next start completes it") {
  const OldFolder folder = compacted_folder();
  const errc error = GENERATE(errc::io_error, errc::no_space);
  for (std::uint64_t call = 1;; ++call) {
    INFO("call " << call);
    Node node;
    put_files(node.disk, folder.files);
    const std::uint64_t failing = node.disk.calls() + call;
    node.disk.fail_at(failing, error);
    const auto opened = node.storage->open();
    if (node.disk.calls() < failing) break;
    REQUIRE_FALSE(opened);
    CHECK(node.storage->error_detail().starts_with(kFolder));
    // Without a power failure in between, so changes that a failed sync has lost are still visible.
    expect_migration(node, folder);
  }
}

TEST_CASE("json storage: if the disk is too full for a migration, the files stay as they are") {
  const OldFolder folder = compacted_folder();
  Node node;
  put_files(node.disk, folder.files);
  const std::uint64_t used = node.disk.bytes_used();
  std::uint64_t free_bytes = 0;
  for (;; free_bytes += 50) {
    node.disk.set_bytes_max(used + free_bytes);
    const auto opened = node.storage->open();
    if (opened) break;
    REQUIRE(opened.error() == errc::no_space);
    CHECK_THAT(node.storage->error_detail(), contains_text("the disk is too full to migrate the files from format 1"));
    REQUIRE(files_on(node.disk) == folder.files);
  }
  CHECK(free_bytes >= node.disk.bytes_used());
  node.disk.set_bytes_max(FaultFileSystem::kUnlimited);
  expect_migration(node, folder);
}

std::error_code refusal_of(const Files& files) {
  Node node;
  put_files(node.disk, files);
  const auto [error, detail] = node.refusal();
  CHECK(detail.starts_with(kFolder + "/"));
  CHECK(files_on(node.disk) == files);
  return error;
}

TEST_CASE("json storage: a folder of format 1 with any damaged byte before its last batch is refused and unchanged") {
  Files files = compacted_folder().files;
  files[kLogPath + ".tmp"] = "stays";
  for (const std::string& path : {kStatePath, kSnapshotPath, kLogPath}) {
    // The line feed before the last batch joins two lines if it is damaged, which looks like a torn write.
    const std::size_t end = path == kLogPath ? files[path].find(R"({"index":6)") - 1 : files[path].size();
    for (std::size_t at = 0; at < end; ++at) {
      INFO(path << ", byte " << at);
      Files damaged = files;
      damaged[path][at] = '~';
      CHECK(refusal_of(damaged) == errc::corrupt_data);
    }
  }
}

TEST_CASE("json storage: a folder of format 1 whose files do not fit together is refused and unchanged") {
  Files files = compacted_folder().files;
  errc expected = errc::corrupt_data;
  SECTION("a file is missing") {
    files.erase(GENERATE(kStatePath, kLogPath, kSnapshotPath));
  }
  SECTION("the log is empty") {
    files[kLogPath].clear();
  }
  SECTION("the state is older than the log") {
    files[kStatePath] = old_state(1);
  }
  SECTION("the log is that of another disk") {
    std::string header = old_header();
    header.replace(header.find("abcd"), 4, "dcba");
    files[kLogPath] = storage::sealed_line(header.substr(0, header.find(",\"checksum\"")) + "}");
    expected = errc::identity_mismatch;
  }
  SECTION("an entry has a kind that format 1 lacks") {
    files[kLogPath] = plain_log() + old_line(log_id(5, 1), {4, 1, 1}, R"("kind":"configuration","data":"")");
    expected = errc::unknown_kind;
  }
  SECTION("an entry has no data") {
    files[kLogPath] = plain_log() + old_line(log_id(5, 1), {4, 1, 1}, R"("kind":"command","command":"c5")");
  }
  CHECK(refusal_of(files) == expected);
}

TEST_CASE("json storage: a file of format 1 that is put back into a migrated folder is refused") {
  const Files old = compacted_folder().files;
  Node node;
  put_files(node.disk, old);
  (void)node.reopen();
  const std::string path = GENERATE(kLogPath, kSnapshotPath);
  node.disk.put(path, old.at(path));
  const auto [error, detail] = node.refusal();
  CHECK(error == errc::corrupt_data);
  CHECK(detail == path + ": the file has format 1, but raft_state.json has format 2");
}

}  // namespace
}  // namespace libraft::readable::test
