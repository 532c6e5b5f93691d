// A group of the shared log follows the rules of Storage, and survives every crash that the simulated disk can cause.
#include <libraft/storage/shared_log.hpp>
#include <libraft/testkit/fault_file_system.hpp>
#include <libraft/testkit/storage_conformance.hpp>

#include "padded_bounds.hpp"
#include "storage/shared/shared_log.hpp"
#include "support/catch.hpp"
#include "support/effort.hpp"
#include "support/lazy_storage.hpp"

#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace libraft::test::shared_conformance {
namespace {

constexpr GroupId kTested{7};
constexpr GroupId kNeighbour{8};

enum class Company { alone, with_neighbour };

/// Opens the whole log with the storage, as the start of a process does. A neighbour writes before each write of the
/// tested group, so that the log begins new files and copies the records of both groups forward.
class GroupWithLog final : public ForwardingStorage {
 public:
  GroupWithLog(SharedLogOptions options, Company company, storage::shared::LogSettings settings = {})
      : ForwardingStorage(nullptr), options_(std::move(options)), settings_(settings), company_(company) {}
  ~GroupWithLog() override { close(); }

  Result<std::optional<RecoveredState>> open() override {
    if (const auto error = open_log()) return error;
    return wrapped().open();
  }
  Result<std::optional<RecoveredState>> open_lazily() override {
    if (const auto error = open_log()) return error;
    return wrapped().open_lazily();
  }
  void close() noexcept override {
    neighbour_.reset();
    wrap(nullptr);
    log_.reset();
  }
  std::error_code write(const WriteBatch& batch) override {
    disturb();
    return wrapped().write(batch);
  }
  std::error_code publish(std::unique_ptr<SnapshotWriter> snapshot, const WriteBatch& batch) override {
    disturb();
    return wrapped().publish(std::move(snapshot), batch);
  }
  [[nodiscard]] std::string error_detail() const override { return log_ ? wrapped().error_detail() : ""; }
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kNewestClusterVersion; }
  std::error_code write_memo(std::string_view memo) override { return wrapped().write_memo(memo); }
  std::error_code tend() override { return wrapped().tend(); }
  bool begin_write(const WriteBatch& batch, WriteListener& listener) override {
    return wrapped().begin_write(batch, listener);
  }
  bool begin_write_memo(std::string_view memo, WriteListener& listener) override {
    return wrapped().begin_write_memo(memo, listener);
  }

 private:
  /// Mostly zeros, because a sector that does not change adds no crash state.
  static Entry only_entry() {
    static const Bytes kCommand(std::string(2500, '\0') + "end");
    return {{{1}, {1}}, EntryKind::command, kCommand};
  }

  std::error_code open_log() {
    close();
    log_ = storage::shared::hosted_log("data", options_, settings_);
    const std::error_code error = log_->open();
    wrap(log_->storage(kTested));
    if (error) return error;
    // A salvage would hide that a crash has left a broken log.
    if (log_->error_detail().find("The log keeps what is intact") != std::string::npos) return errc::corrupt_data;
    return open_neighbour();
  }

  std::error_code open_neighbour() {
    if (company_ == Company::alone) return {};
    neighbour_ = log_->storage(kNeighbour);
    const auto found = neighbour_->open();
    has_neighbour_ = found && *found;
    if (!has_neighbour_ || (*found)->last == LogId{}) return found.error();
    const auto entries = neighbour_->read({1}, (*found)->last.index, SIZE_MAX);
    return entries && *entries != std::vector{only_entry()} ? make_error_code(errc::malformed) : entries.error();
  }

  /// A final error reaches the tested group too. After errc::no_space, that group must go on.
  void disturb() {
    if (!neighbour_) return;
    if (!has_neighbour_) has_neighbour_ = !neighbour_->format({{1}, kNeighbour, {1}, {1}}, {});
    const std::vector entries{only_entry()};
    if (has_neighbour_) static_cast<void>(neighbour_->write({std::nullopt, LogIndex{1}, std::nullopt, entries}));
  }

  const SharedLogOptions options_;
  const storage::shared::LogSettings settings_;
  const Company company_;
  std::unique_ptr<SharedLog> log_;
  std::unique_ptr<Storage> neighbour_;
  bool has_neighbour_ = false;
};

/// Small files, so that the log often begins a new one. The suites count the file calls, so they need no thread.
testkit::FileStorageFactory small_log(Company company) {
  return [company](FileSystem& files) {
    return std::make_unique<GroupWithLog>(SharedLogOptions{.files = &files, .segment_bytes = 4096}, company,
                                          storage::shared::LogSettings{.has_thread = false});
  };
}

/// The neighbour makes the log begin files, which then get summaries.
testkit::FileStorageFactory lazy_log(Company company) {
  return [company](FileSystem& files) { return std::make_unique<LazyStorage>(small_log(company)(files)); };
}

testkit::CrashStateBounds bounds_with_neighbour() {
  testkit::CrashStateBounds bounds = bounds_by_pages();
  const bool is_thorough = is_full_run() && !kIsSlowBuild;
  bounds.operations_max = is_thorough ? 2 : 1;
  bounds.second_crash_operations_max = is_thorough ? 1 : 0;
  bounds.failure_operations_max = 1;
  return bounds;
}

void require_passed(const testkit::ConformanceCheck& check) {
  INFO(check.name << ": " << check.detail);
  CHECK(check.passed);
}

}  // namespace

TEST_CASE("a group of the shared log follows the rules with the thread of the log") {
  const auto medium = [] {
    const auto disk = std::make_shared<testkit::FaultFileSystem>();
    testkit::StorageMedium made;
    made.make = [disk] {
      return std::make_unique<GroupWithLog>(SharedLogOptions{.files = disk.get(), .segment_bytes = 4096},
                                            Company::with_neighbour);
    };
    made.cut_power = [disk] { disk->power_off(); };
    made.restore_power = [disk](std::uint64_t seed) { disk->crash(seed); };
    made.set_full = [disk](bool full) {
      disk->set_bytes_max(full ? disk->bytes_used() : testkit::FaultFileSystem::kUnlimited);
    };
    return made;
  };
  testkit::run_storage_conformance(medium, require_passed);
}

TEST_CASE("a group of the shared log follows the rules on a disk that fails") {
  testkit::run_file_storage_conformance(small_log(is_sampled() ? Company::alone : Company::with_neighbour),
                                        require_passed);
}

TEST_CASE("a group of the shared log recovers from every state that a crash can leave") {
  testkit::run_crash_state_conformance(small_log(Company::alone), bounds_by_sectors(), require_passed);
}

TEST_CASE("a group of the shared log recovers from crashes while another group writes") {
  testkit::run_crash_state_conformance(small_log(Company::with_neighbour), bounds_with_neighbour(), require_passed);
}

TEST_CASE("the shared log keeps all acknowledged data if a crash garbles a sector that is being written") {
  testkit::run_crash_state_conformance(small_log(Company::alone), bounds_by_pages(), require_passed);
}

TEST_CASE("a lazily opened group of the shared log follows the rules on a disk that fails") {
  testkit::run_file_storage_conformance(lazy_log(is_sampled() ? Company::alone : Company::with_neighbour),
                                        require_passed);
}

TEST_CASE("a lazily opened group of the shared log recovers from crashes") {
  // A summary is never synced, so it multiplies the states of each later crash.
  testkit::CrashStateBounds bounds = bounds_with_neighbour();
  bounds.operations_max = 1;
  bounds.second_crash_operations_max = 0;
  testkit::run_crash_state_conformance(lazy_log(kIsSlowBuild ? Company::alone : Company::with_neighbour), bounds,
                                       require_passed);
}

}  // namespace libraft::test::shared_conformance
