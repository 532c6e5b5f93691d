// State machines that keep their state on a simulated disk.
#include "support/catch.hpp"

#include <libraft/file_system.hpp>
#include <libraft/storage/memory_storage.hpp>
#include <libraft/testkit/simulate.hpp>

#include <cstdint>
#include <memory>
#include <sstream>
#include <string>
#include <system_error>
#include <vector>

using namespace libraft;
using namespace libraft::testkit;

namespace {

enum class Keeping {
  atomic,          ///< correct
  now_and_then,    ///< correct: it stores only some batches, and so its durable index lags
  two_steps,       ///< wrong: stores the index, and then the state
  state_unsynced,  ///< wrong: syncs only the index
  ignores_errors,  ///< wrong: stores the state and then the index, even if the state was not stored
};

/// The state is a hash of all commands, so each later reply shows a lost or repeated command.
class StoredChain final : public StateMachine {
 public:
  StoredChain(FileSystem& files, Keeping keeping) : files_(files), keeping_(keeping) {
    demand(files_.create_directories("/chain"));
    std::istringstream(contents_of("/chain/index") + ' ' + contents_of("/chain/state")) >> stored_.value >> hash_;
  }

  void apply(ApplyBatch& batch) override {
    for (AppliedCommand& command : batch) {
      for (const char c : command.command()) hash_ = hash_ * 1000003 + static_cast<unsigned char>(c);
      command.reply(std::to_string(hash_));
    }
    if (keeping_ != Keeping::now_and_then || ++batches_ % 8 == 0) store(batch.last().index);
  }
  std::unique_ptr<SnapshotTask> begin_snapshot() override { return snapshot_of(Bytes(std::to_string(hash_))); }
  std::error_code restore(SnapshotReader& snapshot) override {
    const auto text = read_all(snapshot, 100);
    if (!text) return text.error();
    hash_ = std::stoull(std::string(text->view()));
    store(snapshot.meta().last.index);
    return {};
  }
  Result<Bytes> query(std::string_view) override { return Bytes(std::to_string(hash_)); }
  [[nodiscard]] std::optional<LogIndex> durable_index() const override { return stored_; }

 private:
  static void demand(std::error_code error) {
    if (error) throw std::system_error(error);
  }
  std::string contents_of(const std::string& path) {
    return files_.exists(path).value() ? read_file(files_, path, 100).value() : "";
  }
  void store(LogIndex index) {
    const std::string state = std::to_string(hash_);
    if (keeping_ == Keeping::ignores_errors) static_cast<void>(replace_file(files_, "/chain", "state", state));
    const bool is_atomic = keeping_ == Keeping::atomic || keeping_ == Keeping::now_and_then;
    demand(replace_file(files_, "/chain", "index", std::to_string(index.value) + (is_atomic ? ' ' + state : "")));
    if (keeping_ == Keeping::two_steps) demand(replace_file(files_, "/chain", "state", state));
    if (keeping_ == Keeping::state_unsynced) {
      demand(files_.open("/chain/state", OpenMode::create_or_truncate).value()->write_at(0, state));
    }
    stored_ = index;
  }

  FileSystem& files_;
  const Keeping keeping_;
  std::uint64_t hash_ = 0;
  std::uint64_t batches_ = 0;
  LogIndex stored_;
};

Service stored_chain_service(Keeping keeping) {
  Service service;
  service.durable_machine = [keeping](FileSystem& files) { return std::make_unique<StoredChain>(files, keeping); };
  service.command = [](Random&, std::uint64_t number) { return Bytes(std::to_string(number)); };
  service.query = [](Random&) { return std::string("hash"); };
  service.uses_submit = true;
  return service;
}

SimulateOptions chain_runs(std::uint64_t first_seed, std::uint64_t seeds, const std::vector<std::string>& faults) {
  SimulateOptions options;
  options.first_seed = first_seed;
  options.seeds = seeds;
  options.jobs = 1;
  options.nodes = 3;
  options.seconds = 10;
  options.faults = faults;
  options.shrink = false;
  options.violations_max = 1;
  return options;
}

const std::vector<std::string> kPowerFailures{"process.crash", "process.crash_in_write", "disk.lost_writes"};

}  // namespace

TEST_CASE("a correct durable state machine survives power failures") {
  const Keeping keeping = GENERATE(Keeping::atomic, Keeping::now_and_then);
  const SimulateReport report = simulate(stored_chain_service(keeping), chain_runs(1, 2, kPowerFailures));
  INFO(to_text(report));
  CHECK(report.violations.empty());
  CHECK(report.crashes > 0);
}

TEST_CASE("a durable state machine is found if its index can outlast its state") {
  Service service = stored_chain_service(GENERATE(Keeping::two_steps, Keeping::state_unsynced));
  service.memory = memory_storages;
  const SimulateReport report = simulate(service, chain_runs(1, 20, kPowerFailures));
  INFO(to_text(report));
  REQUIRE(report.violations.size() == 1);
  CHECK((report.violations[0].invariant == "iS7" || report.violations[0].invariant == "iR2"));
  CHECK(simulate(service, chain_runs(report.violations[0].seed, 1, {})).violations.empty());
}

TEST_CASE("a correct durable state machine survives errors and lack of space on its disk") {
  Service service = stored_chain_service(Keeping::atomic);
  service.handles_disk_errors = true;
  const std::string fault = GENERATE("disk.state_error", "disk.state_no_space");
  const bool has_hosts = GENERATE(false, true);
  SimulateOptions options = chain_runs(1, 4, {fault});
  options.hosts = has_hosts;
  const SimulateReport report = simulate(service, options);
  INFO(to_text(report));
  CHECK(report.violations.empty());
  CHECK((has_hosts ? report.faults.contains(fault) : report.effects.contains("process.failed_by_state_disk")));
}

TEST_CASE("a state machine that ignores an error of its disk is found, if its service asks for such errors") {
  Service service = stored_chain_service(Keeping::ignores_errors);
  service.memory = memory_storages;
  service.handles_disk_errors = true;
  const SimulateReport report = simulate(service, chain_runs(1, 100, {"disk.state_error", "disk.state_no_space"}));
  INFO(to_text(report));
  REQUIRE(report.violations.size() == 1);
  CHECK((report.violations[0].invariant == "iS7" || report.violations[0].invariant == "iR2"));

  service.handles_disk_errors = false;
  const SimulateReport spared =
      simulate(service, chain_runs(report.violations[0].seed, 1, {"disk.state_error", "disk.state_no_space"}));
  CHECK(spared.violations.empty());
  CHECK(spared.faults.empty());
}

TEST_CASE("a durable state machine leaves a second cluster that has served no write") {
  bool was_recognized = false;
  for (std::uint64_t seed = 15; seed <= 100 && !was_recognized; ++seed) {
    SimulateOptions options = chain_runs(seed, 1, {"disk.wiped_founders"});
    options.nodes = 5;
    options.seconds = 1;
    const SimulateReport report = simulate(stored_chain_service(Keeping::atomic), options);
    INFO(to_text(report));
    CHECK(report.violations.empty());
    was_recognized = report.marks.at("second_cluster_recognized") > 0;
  }
  CHECK(was_recognized);
}

TEST_CASE("a node whose log lost entries behind its state machine returns once its state is deleted") {
  bool was_ahead = false;
  for (std::uint64_t seed = 32; seed <= 300 && !was_ahead; ++seed) {
    const RunRecord run =
        record(stored_chain_service(Keeping::atomic), chain_runs(seed, 1, {"disk.lost_tail", "disk.rot"}));
    CHECK(!run.violation);
    was_ahead = run.trace.find("the state machine is ahead of the log") != std::string::npos;
  }
  CHECK(was_ahead);
}

TEST_CASE("the disk of a state machine shares the fate of its node and of its storage") {
  const NodeId id{1};
  std::unique_ptr<Simulation> cluster;
  const auto machine = [&](NodeId node) {
    return std::make_unique<StoredChain>(cluster->state_machine_disk(node), Keeping::atomic);
  };
  SimulationOptions options;
  options.nodes = 1;
  cluster = std::make_unique<Simulation>(options, machine, wal_storages());
  FaultFileSystem& files = cluster->state_machine_disk(id);
  cluster->start(id);
  cluster->run_for(std::chrono::seconds(5));
  const auto stored = files.contents("/chain/index");
  REQUIRE(stored);

  files.power_off_after(FileCall::write_at, 1);
  cluster->propose(id, Bytes("x"), {}, [](std::error_code, const Applied&) { FAIL("the node has no power"); });
  cluster->run_for(std::chrono::seconds(1));
  CHECK(!cluster->is_up(id));
  CHECK(files.contents("/chain/index") == stored);

  REQUIRE(cluster->swap_disk(id));
  CHECK(files.paths().empty());
  REQUIRE(cluster->swap_disk(id));
  CHECK(files.contents("/chain/index") == stored);

  SECTION("a replaced disk") {
    REQUIRE(cluster->replace_disk(id));
  }
  SECTION("a deleted folder") {
    cluster->start(id);
    REQUIRE(cluster->delete_folder(id));
    cluster->crash(id);
  }
  CHECK(files.paths().empty());
}

TEST_CASE("a service has one kind of state machine") {
  Service service = stored_chain_service(Keeping::atomic);
  CHECK(validate(service, {}).empty());
  service.machine = [] { return nullptr; };
  CHECK(validate(service, {}) == "Set only one of Service::machine and Service::durable_machine.");
}
