// StorageTrial: a storage under test and a model of its expected state. All rules for storages use it.
#pragma once

#include <libraft/testkit/storage_conformance.hpp>

#include <memory>
#include <string>
#include <vector>

#include "conformance/storage_model.hpp"

namespace libraft::testkit {

/// Thrown by a failed check.
struct CheckFailed {
  std::string detail;
};

inline void require(bool holds, const std::string& otherwise) {
  if (!holds) throw CheckFailed{otherwise};
}
void require_success(std::error_code error, const std::string& call);
void require_error(std::error_code seen, std::error_code expected, const std::string& call);

/// Invariant: after begin(), `storage` has the state of `model`.
class StorageTrial {
 public:
  explicit StorageTrial(StorageMedium medium);

  /// Opens and formats the storage.
  void begin();
  /// Carries out `command` on the storage and on the model. It must succeed.
  void run(const StorageCommand& command, const std::string& what);
  void append(std::uint64_t first, std::uint64_t last, std::uint64_t term);
  /// Compares the storage with the model, before and after reopening it.
  void verify(const std::string& when);
  void verify_open(const std::string& when);
  /// Simulates a power failure and compares the storage with the model. Needs a medium that can crash.
  void verify_after_crash(std::uint64_t seed, const std::string& when);
  /// Opens another instance and compares it with the model.
  void reopen(const std::string& when);
  /// Opens this instance, reads everything and compares it with the model.
  void verify_closed(const std::string& when);

  StorageMedium medium;
  std::unique_ptr<Storage> storage;
  StorageModel model;
};

enum class Start { formatted, closed };

/// A rule and its check.
struct StorageRule {
  const char* name;
  void (*run)(StorageTrial&);
  Start start = Start::formatted;  ///< of the storage, when `run` begins
};

std::vector<StorageRule> storage_basic_rules();
std::vector<StorageRule> storage_log_rules();
std::vector<StorageRule> storage_snapshot_rules();
/// For Storage::begin_write and Storage::begin_write_memo. They use the abilities that the medium has.
std::vector<StorageRule> storage_begun_write_rules();
/// For media that can be full.
std::vector<StorageRule> storage_space_rules();
/// For media that can crash.
std::vector<StorageRule> storage_crash_rules();

/// Calls `check` and reports its result. An exception is a failure.
void report_check(const std::string& name, const ConformanceReport& report, const std::function<void()>& check);

}  // namespace libraft::testkit
