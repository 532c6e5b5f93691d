// Bugs that the simulator must find.
#include "checks/invariant_names.hpp"
#include "run/trial.hpp"
#include "storage/forwarding_files.hpp"
#include "support/catch.hpp"
#include "support/forwarding_storage.hpp"
#include "unit/testkit/whole_file_storage.hpp"

#include <libraft/storage/memory_storage.hpp>
#include <libraft/testkit/simulate.hpp>

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <stdexcept>
#include <string>
#include <utility>

using namespace libraft;
using namespace libraft::test;
using namespace libraft::testkit;

namespace {

/// A file whose sync does nothing.
struct LyingFile final : storage::ForwardingFile {
  using ForwardingFile::ForwardingFile;
  std::error_code sync() override { return {}; }
};

struct LyingFiles final : storage::ForwardingFileSystem {
  using ForwardingFileSystem::ForwardingFileSystem;
  std::unique_ptr<File> wrap(const std::string&, std::unique_ptr<File> file) override {
    return std::make_unique<LyingFile>(std::move(file));
  }
};

struct HasLyingFiles {
  LyingFiles files;
};

/// A storage on such files, which are made first and destroyed last.
class OnLyingFiles final : private HasLyingFiles, public test::ForwardingStorage {
 public:
  explicit OnLyingFiles(FileSystem& below)
      : HasLyingFiles{LyingFiles(below)}, ForwardingStorage(whole_file_storage(files)) {}
};

/// Appends commands to a text and returns its length. With `own`, the state differs between instances.
class Text final : public StateMachine {
 public:
  explicit Text(std::string own) : own_(std::move(own)) {}
  void apply(ApplyBatch& batch) override {
    for (AppliedCommand& command : batch) {
      text_ += std::string(command.command()) + own_ + "\n";
      command.reply(std::to_string(text_.size()));
    }
  }
  std::unique_ptr<SnapshotTask> begin_snapshot() override { return snapshot_of(Bytes(text_)); }
  std::error_code restore(SnapshotReader& snapshot) override {
    const auto text = read_all(snapshot, 1u << 24);
    if (!text) return text.error();
    text_ = text->view();
    return {};
  }
  Result<Bytes> query(std::string_view) override { return Bytes(std::to_string(text_.size())); }

 private:
  std::string own_;
  std::string text_;
};

Service text_service() {
  Service service;
  service.machine = [] { return std::make_unique<Text>(""); };
  service.command = [](Random&, std::uint64_t number) { return Bytes(std::to_string(number)); };
  service.query = [](Random&) { return std::string(); };
  service.storage.make = [](FileSystem& files, NodeId) { return whole_file_storage(files); };
  service.storage.survives_garbled_sectors = false;
  return service;
}

SimulateOptions short_runs() {
  SimulateOptions options;
  options.seeds = 20;
  options.jobs = 1;
  options.seconds = 10;
  options.shrink = false;
  options.violations_max = 1;
  return options;
}

std::set<std::string> broken_rules(const SimulateReport& report) {
  std::set<std::string> rules;
  for (const FailedRun& run : report.violations) rules.insert(run.invariant);
  return rules;
}

}  // namespace

TEST_CASE("the service of these tests has no violation without a flaw") {
  SimulateOptions options = short_runs();
  options.seeds = 5;
  const SimulateReport report = simulate(text_service(), options);
  INFO(to_text(report));
  CHECK(report.violations.empty());
}

TEST_CASE("a file system that skips syncs is flagged") {
  Service service = text_service();
  service.storage.make = [](FileSystem& files, NodeId) { return std::make_unique<OnLyingFiles>(files); };
  const SimulateReport report = simulate(service, short_runs());
  INFO(to_text(report));
  REQUIRE(report.violations.size() == 1);
  // Either a promise is sent too early, or data is missing later.
  const std::set<std::string> expected{"iD1", "iD2", "iD3", "iD4", "iD7", "iS9"};
  CHECK(expected.contains(*broken_rules(report).begin()));
}

TEST_CASE("a state machine that differs between nodes is flagged") {
  Service service = text_service();
  auto instances = std::make_shared<std::uint64_t>(0);
  service.machine = [instances] { return std::make_unique<Text>(std::string(++*instances % 3, '!')); };
  const SimulateReport report = simulate(service, short_runs());
  INFO(to_text(report));
  REQUIRE(report.violations.size() == 1);
  const std::set<std::string> expected{"iS7", "iR2"};
  CHECK(expected.contains(*broken_rules(report).begin()));
}

TEST_CASE("two nodes with one id are flagged") {
  const Service service = text_service();
  SimulateOptions options = short_runs();
  options.nodes = 3;
  options.faults.emplace();
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    Settings settings = settings_of(seed, options);
    settings.simulation.adjust = [](NodeId id, NodeOptions& node) {
      if (id == NodeId{3}) node.id = {2};
    };
    const TrialResult result = Trial(service, settings, {}).run();
    REQUIRE(result.finding);
    INFO(with_invariant_name(result.finding->invariant) << ": " << result.finding->sentence);
    // Node 3 never answers, so the cluster is not even bootstrapped.
    CHECK(result.finding->invariant == "iL1");
    CHECK(result.finding->sentence.contains("It waits for node 3"));
  }
}

namespace {

/// Throws an exception in one of its functions.
class Thrower final : public StateMachine {
 public:
  enum class Where { apply, begin_snapshot };
  explicit Thrower(Where where) : where_(where) {}
  void apply(ApplyBatch& batch) override {
    if (where_ == Where::apply) throw std::runtime_error("out of ideas");
    text_.apply(batch);
  }
  std::unique_ptr<SnapshotTask> begin_snapshot() override {
    if (where_ == Where::begin_snapshot) throw std::runtime_error("out of paper");
    return text_.begin_snapshot();
  }
  std::error_code restore(SnapshotReader& snapshot) override { return text_.restore(snapshot); }
  Result<Bytes> query(std::string_view query) override { return text_.query(query); }

 private:
  Where where_;
  Text text_{""};
};

/// Returns the first violation, or an empty one.
FailedRun first_violation(const Service& service, const SimulateOptions& options) {
  const SimulateReport report = simulate(service, options);
  INFO(to_text(report));
  return report.violations.empty() ? FailedRun{} : report.violations.front();
}

}  // namespace

TEST_CASE("an exception from a state machine in a node breaks the rule core") {
  Service service = text_service();
  service.machine = [] { return std::make_unique<Thrower>(Thrower::Where::apply); };
  service.model = [] { return std::make_unique<Text>(""); };
  const FailedRun run = first_violation(service, short_runs());
  CHECK(run.invariant == "core");
  CHECK(run.sentence.find("out of ideas") != std::string::npos);
}

TEST_CASE("an exception from the service outside of a node is a violation with its seed") {
  Service service = text_service();
  SimulateOptions options = short_runs();
  options.first_seed = 3;
  options.jobs = 2;
  SECTION("from a snapshot at the end of the run") {
    service.machine = [] { return std::make_unique<Thrower>(Thrower::Where::begin_snapshot); };
    service.model = [] { return std::make_unique<Text>(""); };
    options.faults.emplace();
    const auto takes_snapshots = [](const CoreOptions& core) {
      return core.snapshot_after_entries != 0 || core.snapshot_after_bytes != 0;
    };
    while (takes_snapshots(settings_of(options.first_seed, options).simulation.core)) ++options.first_seed;
    options.seeds = 1;
  }
  SECTION("from the creation of a state machine") {
    service.machine = []() -> std::unique_ptr<StateMachine> { throw std::runtime_error("out of paper"); };
    service.model = [] { return std::make_unique<Text>(""); };
  }
  SECTION("from the creation of the model") {
    service.model = []() -> std::unique_ptr<StateMachine> { throw std::runtime_error("out of paper"); };
  }
  SECTION("from the creation of a command") {
    service.command = [](Random&, std::uint64_t) -> Bytes { throw std::runtime_error("out of paper"); };
  }
  const FailedRun run = first_violation(service, options);
  CHECK(run.invariant == "threw");
  CHECK(run.sentence.ends_with("the service threw: out of paper"));
  CHECK(run.seed >= 3);
  CHECK(run.replay.starts_with("SimulateOptions options; options.first_seed = " + std::to_string(run.seed)));

  options.first_seed = run.seed;
  const RunRecord record = testkit::record(service, options);
  REQUIRE(record.violation);
  CHECK(record.violation->invariant == "threw");
}

TEST_CASE("an exception of any type is a violation") {
  Service service = text_service();
  service.query = [](Random&) -> std::string { throw 42; };
  CHECK(first_violation(service, short_runs()).invariant == "threw");
}

TEST_CASE("on_run is called with each seed before its run") {
  SimulateOptions options = short_runs();
  std::set<std::uint64_t> begun;
  options.seeds = 3;
  options.first_seed = 7;
  options.on_run = [&](std::uint64_t seed) { begun.insert(seed); };
  static_cast<void>(simulate(text_service(), options));
  CHECK(begun == std::set<std::uint64_t>{7, 8, 9});
}

TEST_CASE("iT1: a run that differs when it is repeated is flagged") {
  Service service = text_service();
  SimulateOptions options = short_runs();
  options.first_seed = 50;
  options.seeds = 1;
  SECTION("state from another run changes a message") {
    auto commands = std::make_shared<std::uint64_t>(0);
    service.command = [commands](Random&, std::uint64_t) { return Bytes(std::to_string(++*commands)); };
  }
  SECTION("state from another run changes only the final states") {
    // All nodes of a run and the model agree.
    auto has_run = std::make_shared<bool>(false);
    service.memory = [has_run] {
      const std::shared_ptr<bool> run(has_run.get(), [has_run](bool* ended) { *ended = true; });
      return [run, inner = memory_storages()](NodeId id) { return inner(id); };
    };
    service.storage = {};
    service.machine = [has_run] { return std::make_unique<Text>(*has_run ? "!" : ""); };
    service.model = [has_run] { return std::make_unique<Text>(*has_run ? "!" : ""); };
    options.fixed_profile = true;  // too short for snapshots
    options.faults.emplace();
  }
  const FailedRun run = first_violation(service, options);
  CHECK(run.invariant == "iT1");
  CHECK(run.replay.starts_with("SimulateOptions options; options.first_seed = 50;"));
}

TEST_CASE("iL8: clients without any completed operation are flagged") {
  class Refuser final : public StateMachine {
   public:
    void apply(ApplyBatch&) override {}
    std::unique_ptr<SnapshotTask> begin_snapshot() override { return snapshot_of(Bytes()); }
    std::error_code restore(SnapshotReader&) override { return {}; }
    Result<Bytes> query(std::string_view) override { return errc::overloaded; }
  };
  Service service = text_service();
  service.machine = [] { return std::make_unique<Refuser>(); };
  SimulateOptions options = short_runs();
  options.seconds = 1;
  options.faults.emplace();
  Settings settings = settings_of(1, options);
  settings.clients.reads_ppm = 1000000;
  const TrialResult result = Trial(service, settings, {}).run();
  REQUIRE(result.finding);
  CHECK(result.finding->invariant == "iL8");
}

TEST_CASE("iL2: a request that never completes is flagged even if its client stopped waiting") {
  const Service service = text_service();
  SimulateOptions options = short_runs();
  options.nodes = 3;
  options.faults.emplace();
  Settings settings = settings_of(1, options);
  settings.clients.count = 1;
  settings.clients.patience = std::chrono::milliseconds(10);
  Verdicts verdicts;
  Cluster cluster(service, settings, verdicts);
  Agenda& agenda = cluster.agenda();
  Clients clients(cluster, {});
  clients.prefer({{1}});
  cluster.start({1});
  cluster.simulation().pause({1}, std::chrono::seconds(1000));  // it does nothing
  clients.begin();
  agenda.run_to(TimePoint(std::chrono::seconds(60)));
  CHECK(clients.requests_open() > 0);
  CHECK(clients.oldest_at({{1}}) < TimePoint(std::chrono::seconds(60)));
  CHECK(clients.oldest_at({{2}, {3}}) == kNever);
}

TEST_CASE("iX1: a second completion of a request is flagged") {
  const Service service = text_service();
  const Settings settings = settings_of(1, short_runs());
  Verdicts verdicts;
  Cluster cluster(service, settings, verdicts);
  Agenda& agenda = cluster.agenda();
  Clients clients(cluster, {});
  clients.begin();
  for (const NodeId id : cluster.ids()) cluster.start(id);
  agenda.run_to(TimePoint(std::chrono::seconds(5)));
  CHECK(clients.completed() > 0);
  CHECK(!verdicts.has_violation());
  clients.on_answer(1, {}, {});
  CHECK(verdicts.first().value().sentence == "operation 1 completed twice, or after its node had crashed");
}
