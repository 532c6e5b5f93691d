// Runs a fixed history of commands again and again, with a fault at each file call in turn.
//
// After the fault, the disk crashes in several ways. Each time, the storage must recover all acknowledged data and a
// prefix of the command that was interrupted.
#include <libraft/error.hpp>
#include <libraft/testkit/fault_file_system.hpp>

#include <algorithm>
#include <memory>

#include "conformance/storage_trial.hpp"

namespace libraft::testkit {
namespace {

/// Seed 0 loses all unsynced changes, seed 1 none, and the others lose a part.
constexpr std::uint64_t kSeeds = 8;
constexpr std::uint64_t kCallsMax = 100'000;

/// All kinds of commands in difficult situations: across sectors, after a compaction, after an installed snapshot, and
/// on an empty log.
std::vector<StorageCommand> history(bool has_memos) {
  std::vector<StorageCommand> commands{
      Do().format(),
      Do().hard_state(1, NodeId{3}),
      Do().entries(1, 3, 1),
      Do().memo("first"),
      Do().hard_state(2, std::nullopt).entries(4, 5, 2),
      Do().hard_state(3, NodeId{1}).truncate(4).entries(4, 6, 3),
      Do().snapshot(3, 1, std::string(1500, 's')).start(3, 1),
      Do().entry(sample_entry(7, 3, std::string(1300, 'x'))).entries(8, 9, 3),
      Do().idle(),
      Do().truncate(8),
      Do().memo(std::string(700, 'm')),
      Do().snapshot(20, 4, "installed").hard_state(4, std::nullopt).truncate(4).start(20, 4),
      Do().entries(21, 22, 4),
      Do().snapshot(22, 4, "taken").start(21, 4).entries(23, 23, 4),
      Do().truncate(22).entries(22, 23, 5),
  };
  if (!has_memos) std::erase_if(commands, [](const StorageCommand& command) { return command.memo.has_value(); });
  return commands;
}

std::string call_text(std::uint64_t call) {
  return "call " + std::to_string(call);
}

/// Invariant: the disk has one of `states_`: the acknowledged state, or a state that the current command may have
/// reached.
class FaultRun {
 public:
  explicit FaultRun(const FileStorageFactory& make) : make_(make) {}

  [[nodiscard]] std::unique_ptr<Storage> storage() { return make_(disk); }

  enum class NoSpace { ends, is_retried };

  /// Runs the history until a command fails.
  void run_history(Storage& storage, NoSpace no_space = NoSpace::ends) {
    states_ = {StorageModel()};
    current_ = "opening";
    error_ = storage.open().error();
    if (error_) return;
    std::size_t number = 0;
    FaultFileSystem other;
    for (const StorageCommand& command : history(keeps_memos(*make_(other)))) {
      current_ = "step " + std::to_string(number++);
      const StorageModel before = states_.front();
      states_ = before.prefixes(command);
      error_ = perform(storage, command);
      if (error_ == errc::no_space && !command.is_format) {
        if (!command.snapshot) states_ = {before};  // the batch has no effect
        if (no_space == NoSpace::is_retried) retry(storage, before, command);
      }
      if (error_) return;
      states_ = {states_.back()};
    }
    current_ = "the end";
  }

  /// Runs the history with a power failure at `call`, and ends the process. Returns false if it makes fewer calls.
  bool cut_at(std::uint64_t call) {
    disk.power_off_at(call);
    const auto storage = make_(disk);
    run_history(*storage);
    const bool was_cut = disk.power_is_off();
    disk.clear_faults();
    disk.power_off();
    return was_cut;
  }

  enum class Recovered { is_durable, may_be_lost };

  /// Opens the storage and requires one of the allowed states, which must then be durable. After a failed sync and a
  /// restart without a crash it need not be durable, because the system still shows the lost data.
  void require_allowed(const std::string& when, Recovered recovered = Recovered::is_durable) {
    auto storage = make_(disk);
    const auto seen = open_and_observe(*storage);
    const std::string where = when + " (" + current_ + ")";
    require_success(seen.error(), where + ": opening and reading everything");
    require(is_allowed(*seen),
            where + ": " + difference(states_.front().expected(), *seen) + "(Compared with the acknowledged state.)");
    if (recovered == Recovered::may_be_lost) return;
    disk.power_off();  // before the destructor can write
    storage.reset();
    disk.crash(0);
    storage = make_(disk);
    const auto again = open_and_observe(*storage);
    require_success(again.error(), where + ": opening again after another crash");
    const std::string changed = difference(*seen, *again);
    require(changed.empty(), where + ": the state that open() returned was not durable. " + changed);
    require_usable(*storage, *again, where);
  }

  /// Repeats the recovery with a crash at each of its file calls.
  void require_recovery_survives_crashes(const std::string& when) {
    const DiskImage before = disk.image();
    for (std::uint64_t call = 1; call < kCallsMax; ++call) {
      disk.restore(before);
      disk.power_off_at(disk.calls() + call);
      auto storage = make_(disk);
      static_cast<void>(storage->open());
      const bool was_cut = disk.power_is_off();
      disk.clear_faults();
      disk.power_off();
      storage.reset();
      disk.crash(call);
      if (!was_cut) return;
      storage = make_(disk);
      const auto seen = open_and_observe(*storage);
      const std::string where = when + ", then a crash at " + call_text(call) + " of the recovery (" + current_ + ")";
      require_success(seen.error(), where + ": opening and reading all of it");
      require(is_allowed(*seen), where + ": " + difference(states_.front().expected(), *seen));
    }
  }

  [[nodiscard]] std::error_code error() const { return error_; }
  [[nodiscard]] const std::string& current() const { return current_; }

  FaultFileSystem disk;

 private:
  [[nodiscard]] bool is_allowed(const Observation& seen) const {
    return std::any_of(states_.begin(), states_.end(),
                       [&](const StorageModel& state) { return state.expected() == seen; });
  }

  void retry(Storage& storage, const StorageModel& before, const StorageCommand& command) {
    const LogIndex beyond = next(before.last().index);
    require_error(storage.read(beyond, beyond, 1).error(), errc::unavailable,
                  current_ + ": reading beyond the end after no_space");
    states_ = before.prefixes(command);
    error_ = perform(storage, command);
    // The snapshot may have been published before its batch ran out of space.
    if (error_ == errc::snapshot_stale) error_ = storage.write(command.batch());
    require_success(error_, current_ + ": retrying the command after no_space");
  }

  /// Checks that the recovered storage accepts a write and keeps it.
  void require_usable(Storage& storage, const Observation& now, const std::string& where) {
    if (!now.recovered) {
      require_success(perform(storage, Do().format()), where + ": format() after a crash during the first one");
      return;
    }
    const LogIndex index = next(now.recovered->last.index);
    const Entry entry = sample_entry(index.value, 9, "after recovery");
    require_success(perform(storage, Do().entry(entry)), where + ": appending after the recovery");
    const auto read = storage.read(index, index, SIZE_MAX);
    require_success(read.error(), where + ": reading the entry that was appended after the recovery");
    require(*read == std::vector<Entry>{entry},
            where + ": the entry that was appended after the recovery was altered.");
  }

  const FileStorageFactory& make_;
  std::vector<StorageModel> states_;  ///< not empty while the history runs
  std::string current_;
  std::error_code error_;
};

void crash_at_each_call(const FileStorageFactory& make) {
  for (std::uint64_t call = 1; call < kCallsMax; ++call) {
    FaultRun run(make);
    const bool was_cut = run.cut_at(call);
    if (!was_cut) require_success(run.error(), "running the history without a fault, at " + run.current());
    const DiskImage left = run.disk.image();
    for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
      const std::string when = "a crash at " + call_text(call) + ", seed " + std::to_string(seed);
      run.disk.restore(left);
      run.disk.crash(seed + (seed > 1 ? 16 * call : 0));
      const DiskImage crashed = run.disk.image();
      run.require_allowed(when);
      if (seed == 2) {
        run.disk.restore(crashed);
        run.require_recovery_survives_crashes(when);
      }
    }
    if (!was_cut) return;
  }
}

void kill_at_each_call(const FileStorageFactory& make) {
  for (std::uint64_t call = 1; call < kCallsMax; ++call) {
    FaultRun run(make);
    const bool was_cut = run.cut_at(call);
    run.disk.kill();
    run.require_allowed("a kill at " + call_text(call));
    if (!was_cut) return;
  }
}

/// Checks the state after a failed call, with and without a crash.
void require_allowed_after(FaultRun& run, const std::string& fault) {
  const DiskImage left = run.disk.image();
  run.disk.restore(left);
  run.require_allowed("after " + fault + " and a restart", FaultRun::Recovered::may_be_lost);
  for (std::uint64_t seed = 0; seed < 4; ++seed) {
    run.disk.restore(left);
    run.disk.crash(seed);
    run.require_allowed("after " + fault + " and a crash, seed " + std::to_string(seed));
  }
}

void fail_each_call(const FileStorageFactory& make, std::error_code error, FaultRun::NoSpace no_space) {
  for (std::uint64_t call = 1; call < kCallsMax; ++call) {
    const std::string fault = std::string("\"").append(error.message()) + "\" at " + call_text(call);
    FaultRun run(make);
    run.disk.fail_at(call, error);
    auto storage = run.storage();
    run.run_history(*storage, no_space);
    const bool has_failed = run.disk.calls() >= call;
    require(error == errc::no_space || run.error() != errc::no_space, fault + " was reported as no_space.");
    storage.reset();
    run.disk.clear_faults();
    require_allowed_after(run, fault);
    if (!has_failed) return;
  }
}

StorageMedium faulty_medium(const FileStorageFactory& make) {
  const auto disk = std::make_shared<FaultFileSystem>();
  StorageMedium medium;
  medium.make = [make, disk] { return make(*disk); };
  medium.cut_power = [disk] { disk->power_off(); };
  medium.restore_power = [disk](std::uint64_t seed) { disk->crash(seed); };
  medium.set_full = [disk](bool full) {
    if (full) return disk->set_full();
    disk->set_bytes_max(FaultFileSystem::kUnlimited);
  };
  return medium;
}

}  // namespace

void run_file_storage_conformance(const FileStorageFactory& make, const ConformanceReport& report) {
  run_storage_conformance([&] { return faulty_medium(make); }, report);
  using enum FaultRun::NoSpace;
  report_check("a power failure at any call keeps all acknowledged data and a prefix of the current batch", report,
               [&] { crash_at_each_call(make); });
  report_check("so does a kill at any call, and the state that open() then returns is durable", report,
               [&] { kill_at_each_call(make); });
  report_check("an I/O error at any call is reported, and no acknowledged data is lost", report,
               [&] { fail_each_call(make, errc::io_error, ends); });
  report_check("a full disk at any call loses no data, and a write that returned no_space has no effect", report,
               [&] { fail_each_call(make, errc::no_space, ends); });
  report_check("a write that returned no_space at any call can be retried", report,
               [&] { fail_each_call(make, errc::no_space, is_retried); });
}

}  // namespace libraft::testkit
