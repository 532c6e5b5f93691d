// Runs all short programs of storage calls and checks every state that a crash can leave (see Recoveries).
//
// Each program tests its last step. The earlier steps were the last steps of shorter programs. After each file call of
// the last step, the test takes a copy of the disk and tries every subset of the pending changes.
#include <libraft/error.hpp>

#include <algorithm>
#include <array>
#include <exception>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "conformance/storage_programs.hpp"
#include "conformance/storage_recorder.hpp"
#include "conformance/storage_recoveries.hpp"
#include "conformance/storage_trial.hpp"
#include "disk/crash_subsets.hpp"

namespace libraft::testkit {
namespace {

constexpr std::size_t kSectorBytesMin = 512;

struct Counts {
  std::uint64_t programs = 0;
  std::uint64_t moments = 0;
  std::uint64_t states = 0;         ///< different states within a step
  std::uint64_t second_states = 0;  ///< after a second crash
  std::uint64_t kills = 0;          ///< with pending changes
  std::uint64_t failures = 0;       ///< injected failures
  std::uint64_t partly = 0;         ///< moments with too many pending changes to try all subsets
  std::uint64_t garbled = 0;        ///< sectors
  std::size_t pending_most = 0;
};

struct Base {
  std::string name;
  DiskImage image;
  StorageModel model;
};

/// A storage on a simulated disk, and a model of its expected state.
struct Running {
  Running(const FileStorageFactory& factory, const Base& base) : make(factory), model(base.model) {
    disk.restore(base.image);
    storage = make(files);
    require_success(storage->open().error(), "open()");
  }

  /// Performs a step. Applies it to the model if there was no error.
  std::error_code take(const ProgramStep& step) {
    if (step.command) {
      const auto error = perform(*storage, *step.command);
      if (!error) model.apply(*step.command);
      return error;
    }
    storage.reset();
    storage = make(files);
    const auto seen = open_and_observe(*storage);
    if (!seen) return seen.error();
    const std::string found = difference(model.expected(), *seen);
    require(found.empty(), "after reopening: " + found);
    return {};
  }

  const FileStorageFactory& make;
  FaultFileSystem disk;
  RecordingFiles files{disk};
  std::unique_ptr<Storage> storage;
  StorageModel model;
};

/// Returns the states that a crash during `step` may leave.
AllowedStates during(const StorageModel& before, const ProgramStep& step) {
  return AllowedStates(step.command ? before.prefixes(*step.command) : std::vector{before});
}

class CrashStates {
 public:
  CrashStates(const FileStorageFactory& make, const CrashStateBounds& bounds) : make_(make), bounds_(bounds) {}

  void run() {
    if (bounds_.garbled_sector_bytes % kSectorBytesMin != 0)
      return findings_.add(CrashProperty::prefix, "CrashStateBounds::garbled_sector_bytes must be a multiple of 512.");
    FaultFileSystem disk;
    has_memos_ = keeps_memos(*make_(disk));
    for (const ProgramBase& base : program_bases(genesis_)) {
      try {
        const Base made = prepared(base);
        program_.clear();
        explore(made, made.model);
      } catch (const CheckFailed& failed) {
        findings_.add(CrashProperty::prefix, "Starting from " + base.name + ", without any fault: " + failed.detail);
      }
    }
  }

  [[nodiscard]] const CrashFindings& findings() const { return findings_; }
  [[nodiscard]] std::string covered() const {
    return std::to_string(counts_.programs) + " programs, " + std::to_string(counts_.moments) + " moments, " +
           std::to_string(counts_.states) + " crash states and " + std::to_string(counts_.second_states) +
           " after a second crash, " + std::to_string(counts_.kills) + " kills, " + std::to_string(counts_.failures) +
           " failed calls; " + std::to_string(recoveries_.count()) + " different disks; at most " +
           std::to_string(counts_.pending_most) + " pending changes, with a selection of their subsets at " +
           std::to_string(counts_.partly) + " moments" +
           (counts_.garbled == 0 ? "" : "; " + std::to_string(counts_.garbled) + " garbled sectors");
  }

 private:
  /// The disks that were checked for a certain set of allowed states.
  using Seen = std::set<DiskDigest>;

  struct Context {
    const AllowedStates& allowed;
    CrashProperty property;
    std::string moment;
    Seen& seen;
    std::uint64_t& states;
    bool is_crashed_again;  ///< also test a second crash
  };

  [[nodiscard]] Base prepared(const ProgramBase& base) const {
    const FaultFileSystem empty;
    Running run(make_, Base{base.name, empty.image(), StorageModel(genesis_)});
    for (const StorageCommand& command : base.commands) require_success(run.take({"", command}), "preparing the base");
    run.storage.reset();
    return {base.name, run.disk.image(), run.model};
  }

  void explore(const Base& base, const StorageModel& model) {
    if (program_.size() == bounds_.operations_max) return;
    std::vector<ProgramStep> steps = next_steps(model);
    // Only as the second step, which saves time. Each other kind of step still comes before and after them.
    if (has_memos_ && model.is_formatted() && program_.size() == 1) {
      for (ProgramStep& step : mark_steps()) steps.push_back(std::move(step));
    }
    for (ProgramStep& step : steps) {
      program_.push_back(std::move(step));
      ++counts_.programs;
      StorageModel after = model;
      if (program_.back().command) after.apply(*program_.back().command);
      crash_in_last_step(base, after);
      if (program_.size() <= bounds_.failure_operations_max) {
        fail_in_last_step(base, errc::io_error, CrashProperty::io_error);
        fail_in_last_step(base, errc::no_space, CrashProperty::no_space);
      }
      explore(base, after);
      program_.pop_back();
    }
  }

  void crash_in_last_step(const Base& base, const StorageModel& after) {
    std::vector<DiskImage> moments;  // after each file call, also of the destructor of `run`
    const std::unique_ptr<Running> run = replayed(base);
    const ProgramStep& step = program_.back();
    const AllowedStates within = during(run->model, step);
    const AllowedStates done({after});
    run->files.changed = [&] { moments.push_back(run->disk.image()); };
    const std::error_code error = run->take(step);
    const std::vector<DiskImage> before_return = std::exchange(moments, {run->disk.image()});
    run->storage.reset();
    require_success(error, text_of(base));

    const bool is_crashed_again = program_.size() <= bounds_.second_crash_operations_max;
    const auto crash = [&](const std::vector<DiskImage>& images, const AllowedStates& allowed, const char* when) {
      Seen seen;
      for (std::size_t i = 0; i < images.size(); ++i) {
        const std::string moment =
            text_of(base) + "; a power failure " + when + " (moment " + std::to_string(i + 1) + ")";
        crash_at(images[i], {allowed, CrashProperty::prefix, moment, seen, counts_.states, is_crashed_again});
        kill_at(images[i], allowed, moment);
      }
    };
    crash(before_return, within, "during the last step");
    crash(moments, done, "after the last step");
  }

  void crash_at(const DiskImage& image, const Context& context) {
    FaultFileSystem disk;
    disk.restore(image);
    const std::vector<PendingChange> pending = disk.pending();
    const SectorChanges sectors(pending, bounds_.garbled_sector_bytes);
    counts_.pending_most = std::max(counts_.pending_most, sectors.changes().size());
    ++counts_.moments;
    const auto crash = [&](const std::vector<bool>& kept, const PendingChange* garbled) {
      disk.restore(image);
      if (garbled != nullptr) sectors.garble(disk, *garbled);
      disk.crash_keeping(sectors.spread(kept));
      if (!context.seen.insert(disk.digest()).second) return;
      ++context.states;
      std::optional<DiskImage> crashed;
      if (context.is_crashed_again) crashed = disk.image();
      const Where where = [&] {
        std::string text = context.moment + ", which keeps " + subset_text(sectors.changes(), kept);
        if (garbled == nullptr) return text;
        return text + " and garbles the sector at byte " + std::to_string(garbled->offset) + " of " + garbled->path;
      };
      recoveries_.judge(disk, context.allowed, context.property, where);
      if (crashed) crash_again(*crashed, context.allowed, where());
    };
    const std::size_t count = sectors.changes().size();
    const SubsetBounds bounds{bounds_.pending_max, bounds_.drawn};
    if (!for_each_subset(count, bounds, [&](const std::vector<bool>& kept) { crash(kept, nullptr); })) ++counts_.partly;
    if (bounds_.garbled_sector_bytes == 0) return;
    for (const PendingChange& change : sectors.changes()) {
      if (change.kind != PendingChange::Kind::sector) continue;
      ++counts_.garbled;
      for (const bool keeps_rest : {false, true}) crash(std::vector<bool>(count, keeps_rest), &change);
    }
  }

  /// Only the process dies. Its unsynced writes can be read, but a later power failure may lose them.
  void kill_at(const DiskImage& image, const AllowedStates& allowed, const std::string& moment) {
    FaultFileSystem disk;
    disk.restore(image);
    if (disk.pending().empty()) return;  // the same as a power failure
    ++counts_.kills;
    const Where where = [&] { return moment + ", which only kills the process"; };
    recoveries_.judge_kill(disk, allowed, CrashProperty::prefix, where);
  }

  /// Tests a second crash, during the recovery from the first one and during the next write.
  void crash_again(const DiskImage& crashed, const AllowedStates& allowed, const std::string& moment) {
    FaultFileSystem probe;
    probe.restore(crashed);
    DiskDigest key = probe.digest();
    key[0] ^= allowed.digest()[0];
    if (!crashed_again_.insert(key).second || findings_.has(CrashProperty::crash_again)) return;

    RecordingFiles files(probe);
    std::vector<DiskImage> images;
    files.changed = [&] { images.push_back(probe.image()); };
    auto storage = make_(files);
    const auto seen = open_and_observe(*storage);
    const StorageModel* const model = seen ? allowed.find(digest_of(*seen)) : nullptr;
    if (model == nullptr) return;  // reported for the first crash
    const std::vector<DiskImage> in_recovery = std::exchange(images, {});
    const DiskImage recovered = probe.image();
    const StorageCommand command = another_write(*model);
    if (perform(*storage, command)) return;  // reported as CrashProperty::usable
    const std::vector<DiskImage> in_write = std::exchange(images, {});
    StorageModel after = *model;
    after.apply(command);

    const auto crash = [&](const std::vector<DiskImage>& at, const AllowedStates& states, const char* when) {
      const std::string second = moment + ", then a second power failure " + when;
      Seen places;
      for (const DiskImage& image : at)
        crash_at(image, {states, CrashProperty::crash_again, second, places, counts_.second_states, false});
    };
    crash(in_recovery, allowed, "during the recovery");
    crash({recovered}, AllowedStates({*model}), "after the recovery");
    crash(in_write, AllowedStates(model->prefixes(command)), "during a write after the recovery");
    crash({probe.image()}, AllowedStates({after}), "after a write after the recovery");
  }

  void fail_in_last_step(const Base& base, std::error_code error, CrashProperty property) {
    if (findings_.has(property)) return;
    try {
      for (std::uint64_t call = 1; fail_call(base, call, error, property); ++call) ++counts_.failures;
    } catch (const CheckFailed& failed) {
      findings_.add(property, text_of(base) + "; with the error \"" + error.message() +
                                  "\" in one of its file calls: " + failed.detail);
    }
  }

  /// Returns false if the last step makes fewer calls.
  bool fail_call(const Base& base, std::uint64_t call, std::error_code error, CrashProperty property) {
    const std::unique_ptr<Running> run = replayed(base);
    const ProgramStep& step = program_.back();
    const StorageModel before = run->model;
    const std::uint64_t at = run->disk.calls() + call;
    run->disk.fail_at(at, error);
    const std::error_code told = run->take(step);
    if (run->disk.calls() < at) return false;
    run->disk.clear_faults();

    const std::string moment = text_of(base) + "; with the error \"" + error.message() + "\" in file call " +
                               std::to_string(call) + " of the last step";
    if (told == errc::no_space && error != errc::no_space)
      findings_.add(property, moment + ": the storage returned no_space.");
    const bool nothing_stays =
        told == errc::no_space && step.command && !step.command->snapshot && !step.command->is_format;
    const AllowedStates allowed = !told           ? AllowedStates({run->model})
                                  : nothing_stays ? AllowedStates({before})
                                                  : during(before, step);
    judge_after_failure(run->disk.image(), allowed, property, moment);
    if (told == errc::no_space && step.command && !step.command->is_format) retry(*run, before, property, moment);
    return true;
  }

  /// Checks the state after a restart and after a crash.
  void judge_after_failure(const DiskImage& left, const AllowedStates& allowed, CrashProperty property,
                           const std::string& moment) {
    Seen seen;
    crash_at(left, {allowed, property, moment + ", then a power failure", seen, counts_.states, false});

    FaultFileSystem disk;  // without a crash, the data of a failed sync can still be read
    disk.restore(left);
    const auto storage = make_(disk);
    const auto found = open_and_observe(*storage);
    if (!found) {
      findings_.add(property, moment + ", then a restart: opening failed: " + found.error().message());
    } else if (allowed.find(digest_of(*found)) == nullptr) {
      findings_.add(property, moment + ", then a restart: " + difference(allowed.first().expected(), *found));
    }
  }

  void retry(Running& run, const StorageModel& before, CrashProperty property, const std::string& moment) {
    const ProgramStep& step = program_.back();
    run.model = before;
    std::error_code error = perform(*run.storage, *step.command);
    // The snapshot may have been published before its batch ran out of space.
    if (error == errc::snapshot_stale) error = run.storage->write(step.command->batch());
    if (error) return findings_.add(property, moment + ", then a retry: " + error.message());
    run.model.apply(*step.command);
    Seen seen;
    crash_at(run.disk.image(), {AllowedStates({run.model}), property, moment + ", then a retry and a power failure",
                                seen, counts_.states, false});
  }

  /// Performs all steps except the last one.
  std::unique_ptr<Running> replayed(const Base& base) const {
    auto run = std::make_unique<Running>(make_, base);
    for (std::size_t i = 0; i + 1 < program_.size(); ++i) require_success(run->take(program_[i]), text_of(base));
    return run;
  }

  [[nodiscard]] std::string text_of(const Base& base) const {
    std::string text = "Starting from " + base.name + ": ";
    for (std::size_t i = 0; i < program_.size(); ++i) text += (i == 0 ? "" : "; ") + program_[i].name;
    return text;
  }

  const FileStorageFactory& make_;
  const CrashStateBounds bounds_;
  Configuration genesis_ = sample_configuration();
  bool has_memos_ = false;
  CrashFindings findings_;
  Recoveries recoveries_{make_, findings_};
  std::vector<ProgramStep> program_;
  Seen crashed_again_;
  Counts counts_;
};

/// In the order of CrashProperty.
constexpr std::array kNames{
    "after any power failure, the storage recovers all acknowledged data and a prefix of the rest",
    "a second recovery gives the same state and the same bytes, and the state is durable",
    "the recovered storage accepts a write and keeps it",
    "a second power failure, during the recovery or the next write, does no further harm",
    "an I/O error at any call of a program loses no acknowledged data",
    "on a full disk, a write that returned no_space at any call of a program has no effect",
};
static_assert(kNames.size() == kCrashProperties);

}  // namespace

void run_crash_state_conformance(const FileStorageFactory& make, const CrashStateBounds& bounds,
                                 const ConformanceReport& report) {
  CrashStates states(make, bounds);
  std::string thrown;
  try {
    states.run();
  } catch (const std::exception& error) {
    thrown = std::string("It threw an exception: ") + error.what();
  }
  for (std::size_t i = 0; i < kNames.size(); ++i) {
    const auto property = static_cast<CrashProperty>(i);
    ConformanceCheck check{kNames[i], false, states.findings().of(property), {}};
    if (check.detail.empty()) check.detail = thrown;
    check.passed = check.detail.empty();
    if (property == CrashProperty::prefix) check.covered = states.covered();
    report(check);
  }
}

}  // namespace libraft::testkit
