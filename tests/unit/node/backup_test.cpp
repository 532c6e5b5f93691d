// Backups of running nodes, and clusters that start from them.
#include "support/catch.hpp"
#include "wal_world.hpp"

#include <libraft/backup.hpp>

#include <array>
#include <string>

using namespace libraft;
using namespace libraft::test;

namespace {

Future<Backup> back_up(WalWorld& world, Member& member, BackupOptions options = {}) {
  auto [done, outcome] = make_request<Backup>();
  member.node->backup(options, std::move(done));
  REQUIRE(world.run_until([&outcome = outcome] { return outcome->calls == 1; }));
  return outcome;
}

Result<std::string> bytes_of(Backup& backup) {
  std::string bytes;
  std::array<char, 7> block{};
  for (;;) {
    const auto count = backup.read(block);
    if (!count) return count.error();
    if (*count == 0) return bytes;
    bytes.append(block.data(), *count);
  }
}

struct BackupFile {
  explicit BackupFile(std::string_view bytes) : file(files.open("/backup", OpenMode::create).value()) {
    REQUIRE_FALSE(file->write_at(0, bytes));
  }
  testkit::FaultFileSystem files;
  std::unique_ptr<File> file;
};

}  // namespace

TEST_CASE("a backup of a follower has every acknowledged write, and founds a new cluster") {
  WalWorld world(3);
  Member& leader = world.start();
  Member& follower = world.follower_of(leader);
  world.network.disconnect(follower.id);
  world.write({"one", "two"});
  world.network.reconnect(follower.id);
  const auto made = back_up(world, follower);
  REQUIRE(made->is_done());
  world.write({"later"});
  world.take_snapshots();
  const std::string bytes = bytes_of(made->value).value();
  CHECK(bytes.size() == made->value.info().size);
  const BackupFile backup(bytes);
  CHECK(verify_backup(*backup.file).value().source == follower.status().identity);

  WalWorld next(1, [](NodeOptions& options) { options.cluster = {8}; });
  RestoredNode node;
  node.identity = {{8}, {}, {1}, {77}};
  const auto storage = wal_storage("/data", {.files = &next.disk(next[1])});
  REQUIRE(restore_backup(*backup.file, *storage, node));
  std::string reason;
  CHECK(restore_backup(*backup.file, *storage, node, &reason).error() == errc::already_formatted);
  CHECK(reason == "the storage is not empty");
  next.start();
  next.write({"three"});
  Member& second = next.start_newcomer(2);
  const auto change = next[1].change({1, 2});
  CHECK(next.run_until([&] { return change->is_done(); }));
  CHECK(second.machine->commands == std::vector<std::string>{"one", "two", "three"});
}

TEST_CASE("without a majority, only a local backup succeeds") {
  WalWorld world(3);
  Member& survivor = world.start();
  world.write({"one"});
  for (int i = 0; i < 2; ++i) world.follower_of(survivor).crash();
  world.pass(5s);
  CHECK(back_up(world, survivor)->error == errc::no_leader);
  BackupOptions local;
  local.consistency = Consistency::local;
  CHECK(back_up(world, survivor, local)->value.info().snapshot.last.index == survivor.status().applied);
}

TEST_CASE("each change of a backup is noticed, and restores nothing") {
  WalWorld world(1);
  Member& node = world.start();
  world.write({"one"});
  const std::string bytes = bytes_of(back_up(world, node)->value).value();
  std::vector<std::string> damaged{bytes + "x"};
  for (std::size_t at = 0; at < bytes.size(); ++at) {
    damaged.push_back(bytes.substr(0, at));
    damaged.emplace_back(bytes)[at] ^= 1;
  }
  RestoredNode restored;
  restored.identity = {{8}, {}, {1}, {77}};
  for (const std::string& each : damaged) {
    const BackupFile backup(each);
    testkit::FaultFileSystem files;
    std::string reason;
    const auto error =
        restore_backup(*backup.file, *wal_storage("/data", {.files = &files}), restored, &reason).error();
    CHECK(error == (each.starts_with("raft-bak") ? errc::corrupt_data : errc::malformed));
    CHECK_FALSE(reason.empty());
    CHECK(files.paths().empty());
  }
}

TEST_CASE("a backup of a damaged snapshot never ends") {
  WalWorld world(1);
  Member& node = world.start();
  world.write({"a-long-command"});
  const auto made = back_up(world, node);
  world.flip(node, "snapshot", "a-long-command");
  CHECK(bytes_of(made->value).error() == errc::corrupt_data);
}
