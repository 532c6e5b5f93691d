// Each write of the log has its own pages, so a power failure that garbles them costs no acknowledged entry.
#include "json_storage_fixture.hpp"
#include "support/counter.hpp"
#include "support/slow_build.hpp"

#include <libraft/http/json.hpp>
#include <libraft/testkit/simulate.hpp>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <sstream>
#include <string>
#include <vector>

namespace libraft::readable::test {
namespace {

/// Garbles each whole block in which a write is pending, and then cuts the power.
void garble_pending_blocks(FaultFileSystem& disk) {
  const std::uint64_t block = disk.block_bytes(kFolder);
  for (const testkit::PendingChange& change : disk.pending()) {
    if (change.kind != testkit::PendingChange::Kind::sector) continue;
    const std::uint64_t begin = change.offset - change.offset % block;
    const std::uint64_t size = disk.contents(change.path).value_or("").size();
    if (begin < size) disk.overwrite(change.path, begin, std::string(std::min(block, size - begin), '\xa5'));
  }
  disk.crash_keeping(std::vector<bool>(disk.pending().size(), true));
}

/// Leaves the entries 1 to 40, one in each batch, as after a crash.
std::unique_ptr<Node> forty_writes() {
  auto node = Node::formatted();
  for (std::uint64_t index = 1; index <= 40; ++index) {
    REQUIRE_FALSE(write_entries(*node->storage, commands(index, index, 1)));
  }
  node->close_without_mark();
  return node;
}

TEST_CASE("json storage: each write ends with a page, reports its padding, and leaves lines of valid JSON") {
  const auto [reported, page] = GENERATE(table<std::uint64_t, std::size_t>({{512, 4096}, {8192, 8192}, {9000, 16384}}));
  Node node;
  node.disk.set_block_bytes(reported);
  REQUIRE(node.storage->open());
  REQUIRE_FALSE(node.storage->format(identity(), genesis()));
  CHECK(node.file(kLogPath).size() == page);

  REQUIRE_FALSE(write_entries(*node.storage, commands(1, 1, 1)));
  const std::size_t line_bytes = storage::entry_line({1, 1, 1}, command(1, 1, "c1"), {}).size();
  CHECK(node.storage->last_padding_bytes() == page - line_bytes);
  REQUIRE_FALSE(write_entries(*node.storage, {command(2, 1, std::string(page - line_bytes + 2, 'x'))}));
  CHECK(node.storage->last_padding_bytes() == 0);
  REQUIRE_FALSE(write_entries(*node.storage, commands(3, 5, 1)));
  CHECK(node.file(kLogPath).size() == 4 * page);
  REQUIRE_FALSE(publish(*node.storage, meta_of(3, 1, "s"), "s", {{}, {}, log_id(3, 1), {}}));
  CHECK(node.storage->last_padding_bytes() == 0);
  CHECK(node.file(kLogPath).size() % page == 0);

  std::istringstream lines(node.file(kLogPath));
  std::string why;
  for (std::string line; std::getline(lines, line);) CHECK(json::parse(line, why));
  CHECK(node.all(node.reopen()) == commands(4, 5, 1));
}

TEST_CASE("json storage: garbled blocks at any call of a start and of the next write cost no acknowledged entry") {
  const auto node = forty_writes();
  const std::string kind = GENERATE("padded", "unpadded", "with smaller blocks");
  const std::string torn = GENERATE("", R"({"index":41,"te)");
  const bool installs = GENERATE(false, true);
  const std::string log = node->file(kLogPath);
  node->disk.put(kLogPath, (kind == "unpadded" ? unpadded(log) : log) + torn);
  const auto before = node->disk.image();
  for (std::uint64_t call = 1, is_cut = 1; is_cut != 0; ++call) {
    CAPTURE(kind, torn, installs, call);
    node->storage = nullptr;
    node->disk.restore(before);
    node->disk.set_block_bytes(kind == "with smaller blocks" ? 8192 : 4096);
    node->disk.power_off_at(node->disk.calls() + call);
    node->storage = make_storage(node->disk);
    const auto write = [&] {
      if (!installs) return write_entries(*node->storage, commands(41, 41, 1));
      return publish(*node->storage, meta_of(2, 1, "s"), "s", {{}, LogIndex{40}, log_id(2, 1), {}});
    };
    is_cut = !node->storage->open() || write() ? 1 : 0;
    node->disk.clear_faults();
    node->disk.power_off();
    node->storage = nullptr;
    garble_pending_blocks(node->disk);

    const RecoveredState state = node->reopen();
    const std::uint64_t last = state.last.index.value;
    CHECK((last == (installs ? 39 : 41) || (is_cut != 0 && last == 40)));
    CHECK(node->all(state) == commands(state.start.index.value + 1, last, 1));
    CHECK(state.loss.last == LogId{});
  }
}

TEST_CASE("json storage: a log without padding opens on a full disk, and its first append waits for room") {
  const auto node = forty_writes();
  const std::string log = unpadded(node->file(kLogPath));
  node->disk.put(kLogPath, log);
  node->disk.set_bytes_max(node->disk.bytes_used() + 2000);
  CHECK(node->all(node->reopen()) == commands(1, 40, 1));
  CHECK(write_entries(*node->storage, commands(41, 41, 1)) == errc::no_space);
  CHECK(node->file(kLogPath) == log);
  node->disk.set_bytes_max(FaultFileSystem::kUnlimited);
  REQUIRE_FALSE(write_entries(*node->storage, commands(41, 41, 1)));
  CHECK(node->storage->read(LogIndex{1}, LogIndex{41}, SIZE_MAX).value() == commands(1, 41, 1));
  CHECK(node->all(node->reopen()) == commands(1, 41, 1));
}

TEST_CASE("json storage: simulated clusters lose nothing when power failures garble blocks") {
  testkit::Service service;
  service.machine = [] { return std::make_unique<libraft::test::Counter>(); };
  service.command = [](testkit::Random&, std::uint64_t number) { return Bytes(std::to_string(number)); };
  service.query = [](testkit::Random&) { return std::string(); };
  service.storage = {.make = [](FileSystem& files, NodeId) { return make_storage(files); },
                     .survives_garbled_sectors = true,
                     .survives_garbled_blocks = true};
  testkit::SimulateOptions options;
  options.seeds = libraft::test::is_sampled() ? 3 : libraft::test::is_full_run() ? 100 : 10;
  options.jobs = 1;
  options.seconds = 40;
  options.shrink = false;
  options.faults = {"disk.garbled_sector", "process.crash", "network.partition"};
  // LIBRAFT_JSON_SEEDS runs a longer search, in which the seeds choose among all faults.
  if (const char* const seeds = std::getenv("LIBRAFT_JSON_SEEDS")) {
    options.seeds = std::stoull(seeds);
    options.faults.reset();
  }
  const testkit::SimulateReport report = testkit::simulate(service, options);
  INFO(to_text(report) << counts_of(report));
  CHECK(report.violations.empty());
  CHECK(report.faults.contains("disk.garbled_sector"));
}

}  // namespace
}  // namespace libraft::readable::test
