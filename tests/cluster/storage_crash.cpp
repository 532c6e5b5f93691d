// Kills a process that writes to the durable storage, again and again, and verifies after each kill that nothing
// acknowledged is lost.
//
//     storage_crash FOLDER ROUNDS [SEED]             kill -9 at a random moment
//     storage_crash FOLDER ROUNDS SEED DEVICE        power failures: DEVICE is an ext4 file system mounted at FOLDER
//
// Exit status: 0 if everything acknowledged survived, 1 if not, 2 for wrong arguments.
#include <libraft/storage/wal_storage.hpp>
#include <libraft/testkit/simulate.hpp>

#include <fcntl.h>
#include <linux/types.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "conformance/storage_programs.hpp"

namespace {

using libraft::testkit::Random;
using libraft::testkit::StorageCommand;
using libraft::testkit::StorageModel;

/// Small files, so that the log often begins a new one.
constexpr std::uint64_t kSegmentBytes = 16u << 10;

struct Arguments {
  std::string folder;
  std::uint64_t rounds = 0;
  std::uint64_t seed = 1;
  std::string device;  ///< empty: only the process is killed
};

/// Shared by the parent and the child, so that it survives the child.
struct Progress {
  std::atomic<bool> is_open{false};
  std::atomic<std::uint64_t> acknowledged{0};
  std::atomic<bool> has_failed{false};
};

[[noreturn]] void fail(const std::string& what) {
  throw std::runtime_error(what + (errno != 0 ? std::string(": ") + std::strerror(errno) : ""));
}

/// The same for the same model and the same state of `random`, so that the parent knows what the child does.
StorageCommand draw_command(const StorageModel& model, Random& random) {
  while (true) {
    auto steps = libraft::testkit::next_steps(model);
    auto& step = steps[random.below(steps.size())];
    if (step.command) return *std::move(step.command);
  }
}

std::unique_ptr<libraft::Storage> make_storage(const Arguments& arguments) {
  return libraft::wal_storage(arguments.folder + "/wal", {.segment_bytes = kSegmentBytes});
}

[[noreturn]] void write_until_killed(const Arguments& arguments, StorageModel model, Random random,
                                     Progress& progress) {
  const auto storage = make_storage(arguments);
  const auto opened = storage->open();
  progress.is_open = true;
  while (opened) {
    const StorageCommand command = draw_command(model, random);
    if (libraft::testkit::perform(*storage, command)) break;
    ++progress.acknowledged;
    model.apply(command);
  }
  // After a power failure, every write fails. The parent then still kills this process.
  if (arguments.device.empty()) std::fprintf(stderr, "storage_crash: %s\n", storage->error_detail().c_str());
  progress.has_failed = true;
  ::pause();
  std::_Exit(1);
}

/// Drops everything that was not synced.
void cut_power(const std::string& folder) {
  constexpr unsigned long kShutdown = _IOR('X', 125, __u32);
  __u32 without_journal = 2;
  const int directory = ::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (directory < 0 || ::ioctl(directory, kShutdown, &without_journal) != 0) fail("cannot shut the file system down");
  ::close(directory);
}

void mount_again(const Arguments& arguments) {
  if (::umount(arguments.folder.c_str()) != 0) fail("cannot unmount " + arguments.folder);
  if (::mount(arguments.device.c_str(), arguments.folder.c_str(), "ext4", 0, "") != 0) {
    fail("cannot mount " + arguments.device);
  }
}

/// How many writes the child had reported.
struct Acknowledged {
  std::uint64_t before_crash = 0;
  /// While the power fails, the kernel may call a sync successful although its transaction is lost. Writes that were
  /// reported in this moment may be missing.
  std::uint64_t at_end = 0;
};

/// Returns the state that the storage has after the crash.
StorageModel verify(const Arguments& arguments, StorageModel model, Random random, const Acknowledged& writes) {
  std::vector<StorageModel> allowed;
  for (std::uint64_t i = 0; i <= writes.at_end; ++i) {
    const StorageCommand command = draw_command(model, random);
    if (i >= writes.before_crash) {
      const auto states = model.prefixes(command);
      allowed.insert(allowed.end(), states.begin(), states.end());
    }
    if (i < writes.at_end) model.apply(command);
  }
  const auto storage = make_storage(arguments);
  const auto seen = libraft::testkit::open_and_observe(*storage);
  errno = 0;
  if (!seen) fail("the storage cannot be opened: " + storage->error_detail());
  const auto found = std::find_if(allowed.begin(), allowed.end(),
                                  [&](const StorageModel& state) { return state.expected() == *seen; });
  if (found == allowed.end()) fail("acknowledged data is lost: " + difference(model.expected(), *seen));
  return *found;
}

std::uint64_t run(const Arguments& arguments) {
  void* const shared = ::mmap(nullptr, sizeof(Progress), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (shared == MAP_FAILED) fail("no shared memory");
  auto& progress = *new (shared) Progress;
  StorageModel model;
  std::uint64_t acknowledged = 0;
  for (std::uint64_t round = 1; round <= arguments.rounds; ++round) {
    Random moment(arguments.seed, 2 * round);
    const Random commands(arguments.seed, 2 * round + 1);
    progress.acknowledged = 0;
    progress.has_failed = false;
    progress.is_open = false;
    const pid_t child = ::fork();
    if (child < 0) fail("cannot start a process");
    if (child == 0) write_until_killed(arguments, model, commands, progress);
    // Some kills interrupt the recovery, most interrupt writes.
    const bool interrupts_recovery = moment.below(8) == 0;
    while (!interrupts_recovery && !progress.is_open) std::this_thread::yield();
    std::this_thread::sleep_for(std::chrono::microseconds(moment.log_between(10, 10'000)));
    const bool has_failed = progress.has_failed;  // before the power failed
    Acknowledged writes{progress.acknowledged, 0};
    if (!arguments.device.empty()) cut_power(arguments.folder);
    ::kill(child, SIGKILL);
    ::waitpid(child, nullptr, 0);
    writes.at_end = progress.acknowledged;
    if (arguments.device.empty()) writes.before_crash = writes.at_end;  // the kernel keeps everything
    if (!arguments.device.empty()) mount_again(arguments);
    errno = 0;
    if (has_failed) fail("a write failed in round " + std::to_string(round));
    acknowledged += writes.before_crash;
    try {
      model = verify(arguments, model, commands, writes);
    } catch (const std::exception& error) {
      throw std::runtime_error("round " + std::to_string(round) + ": " + error.what());
    }
  }
  return acknowledged;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 3 || argc > 5) {
    std::fprintf(stderr, "Usage: storage_crash FOLDER ROUNDS [SEED [DEVICE]]\n");
    return 2;
  }
  Arguments arguments;
  arguments.folder = argv[1];
  arguments.rounds = std::strtoull(argv[2], nullptr, 10);
  if (argc > 3) arguments.seed = std::strtoull(argv[3], nullptr, 10);
  if (argc > 4) arguments.device = argv[4];
  try {
    const std::uint64_t acknowledged = run(arguments);
    std::printf("%llu %s, %llu acknowledged writes, none lost\n", static_cast<unsigned long long>(arguments.rounds),
                arguments.device.empty() ? "kills" : "power failures", static_cast<unsigned long long>(acknowledged));
    return 0;
  } catch (const std::exception& error) {
    std::fprintf(stderr, "storage_crash: seed %llu: %s\n", static_cast<unsigned long long>(arguments.seed),
                 error.what());
    return 1;
  }
}
