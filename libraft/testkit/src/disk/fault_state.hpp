// FaultFileSystem::Impl: the state that a FaultFileSystem shares with its open files and locks.
#pragma once

#include "disk/fault_disk.hpp"

#include <libraft/error.hpp>
#include <libraft/testkit/fault_file_system.hpp>

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <system_error>

namespace libraft::testkit {

// `mutex` protects all members.
struct FaultFileSystem::Impl {
  static constexpr std::size_t kCallKinds = static_cast<std::size_t>(FileCall::sync) + 1;

  /// The effect of a call, and the error that it returns.
  struct Verdict {
    enum class Effect {
      whole,    ///< succeeds
      cut_off,  ///< loses power in the middle: its writes are pending, and it returns an error
      failed,   ///< an injected error: no effect, except for writes and syncs
      none,     ///< power was off before
    };
    Effect effect = Effect::whole;
    std::error_code error;

    [[nodiscard]] bool is_without_effect() const { return effect == Effect::none || effect == Effect::failed; }
  };

  mutable std::mutex mutex;
  DiskModel disk;
  std::set<std::string> locked;
  std::uint64_t epoch = 0;  ///< grows when all open files and locks become invalid
  bool power_off = false;
  std::uint64_t bytes_max = kUnlimited;
  bool is_quota = false;
  std::uint64_t block_bytes = 4096;

  std::uint64_t calls = 0;
  std::array<std::uint64_t, kCallKinds> calls_by_kind{};
  std::uint64_t bytes_written = 0;

  std::map<std::uint64_t, std::error_code> failures;  ///< by call number
  std::uint64_t power_off_call = 0;
  struct PowerOffAfter {
    FileCall kind;
    std::uint64_t calls;
  };
  std::optional<PowerOffAfter> power_off_after;
  struct KindFailure {
    FileCall kind;
    std::error_code error;
    std::uint64_t skip;
  };
  std::optional<KindFailure> kind_failure;

  struct WatchedByte {
    FileNumber file;
    std::uint64_t offset;
    bool was_read = false;
  };
  std::optional<WatchedByte> watched;

  Verdict enter(FileCall kind) {
    ++calls;
    ++calls_by_kind[static_cast<std::size_t>(kind)];
    if (power_off) return {Verdict::Effect::none, errc::io_error};
    if (power_off_after && power_off_after->kind == kind) {
      power_off_call = calls + power_off_after->calls;
      power_off_after.reset();
    }
    if (calls == power_off_call) {
      power_off = true;
      return {Verdict::Effect::cut_off, errc::io_error};
    }
    if (const auto failure = failures.find(calls); failure != failures.end()) {
      const std::error_code error = failure->second;
      failures.erase(failure);
      return {Verdict::Effect::failed, error};
    }
    if (kind_failure && kind_failure->kind == kind && kind_failure->skip-- == 0) {
      const std::error_code error = kind_failure->error;
      kind_failure.reset();
      return {Verdict::Effect::failed, error};
    }
    return {};
  }

  /// Invalidates all open files and locks, because their process died.
  void end_process() {
    ++epoch;
    locked.clear();
    power_off = false;
    power_off_call = 0;
    power_off_after.reset();
  }
};

}  // namespace libraft::testkit
