// A shared log on a simulated disk, and a model of what each of its groups should contain.
#pragma once

#include <libraft/error.hpp>
#include <libraft/storage/shared_log.hpp>
#include <libraft/testkit/fault_file_system.hpp>

#include "conformance/storage_model.hpp"
#include "storage/shared/shared_log.hpp"
#include "support/catch.hpp"
#include "support/lazy_storage.hpp"

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace libraft::test::shared_logs {

using testkit::Do;

/// Invariant: without a fault, each group of the open log has the state of its model.
struct Groups {
  explicit Groups(std::uint64_t segment_bytes = 4096) {
    options.files = &disk;
    options.segment_bytes = segment_bytes;
  }

  [[nodiscard]] std::error_code try_open() {
    close();
    log = storage::shared::hosted_log("data", options, settings);
    return log->open();
  }
  void open() {
    const std::error_code error = try_open();
    INFO(log->error_detail());
    REQUIRE(!error);
    // A salvage would hide that a crash or a rewrite has left a broken log.
    if (!may_be_damaged) REQUIRE(log->error_detail().find("The log keeps what is intact") == std::string::npos);
  }
  void close() {
    storages.clear();
    log.reset();
  }
  void crash(std::uint64_t seed) {
    disk.power_off();
    close();
    disk.clear_faults();
    disk.crash(seed);
  }

  /// Returns the open storage of a group.
  Storage& operator[](std::uint64_t group) {
    std::unique_ptr<Storage>& storage = storages[group];
    if (!storage) {
      storage = log->storage(GroupId{group});
      if (are_lazy) storage = std::make_unique<LazyStorage>(std::move(storage));
      static_cast<void>(storage->open());  // after an error, the next call fails
    }
    return *storage;
  }
  [[nodiscard]] std::error_code attempt(std::uint64_t group, const testkit::StorageCommand& command) {
    const std::error_code error = perform((*this)[group], command);
    if (!error) models[group].apply(command);
    return error;
  }
  void run(std::uint64_t group, const testkit::StorageCommand& command) {
    const std::error_code error = attempt(group, command);
    if (error) FAIL(error.message() << ": " << (*this)[group].error_detail());
  }
  [[nodiscard]] std::error_code remove(std::uint64_t group) {
    storages.erase(group);
    const std::error_code error = log->remove(GroupId{group});
    if (!error) models.erase(group);
    return error;
  }

  /// Returns a command that replaces the only entry of a group, and so makes garbage.
  static testkit::StorageCommand churn(std::size_t bytes = 1500) {
    return Do().truncate(1).entry(testkit::sample_entry(1, 1, std::string(bytes, 'c')));
  }
  /// Lets `group` write until the files that exist now are deleted.
  void outlive_files(std::uint64_t group) {
    const std::string newest = segments().back();
    for (int i = 0; i < 1000 && segments().front() <= newest; ++i) run(group, churn());
    REQUIRE(segments().front() > newest);
  }

  [[nodiscard]] Result<testkit::Observation> observe(std::uint64_t group) {
    return testkit::open_and_observe((*this)[group]);
  }
  /// Compares the open log with the models.
  void verify() {
    std::vector<GroupId> expected;
    for (const auto& [group, model] : models) {
      const auto seen = observe(group);
      if (!seen) FAIL("group " << group << ": " << (*this)[group].error_detail());
      const std::string found = difference(model.expected(), *seen);
      if (!found.empty()) FAIL("group " << group << ": " << found);
      if (model.is_formatted()) expected.push_back(GroupId{group});
    }
    REQUIRE(log->groups() == expected);
  }
  void verify_after_crash(std::uint64_t seed = 0) {
    verify();
    crash(seed);
    open();
    verify();
  }

  [[nodiscard]] std::vector<std::string> paths_with(const std::string& ending) const {
    std::vector<std::string> paths = disk.paths();
    std::erase_if(paths, [&ending](const std::string& path) { return !path.ends_with(ending); });
    return paths;
  }
  [[nodiscard]] std::vector<std::string> segments() const { return paths_with(".wal"); }
  /// Changes the first byte of `text` in the first file that contains it, and returns its path.
  std::string damage(const std::string& text) {
    for (const std::string& path : disk.paths()) {
      const std::size_t at = disk.contents(path)->find(text);
      if (at != std::string::npos && disk.overwrite(path, at, "#")) return path;
    }
    FAIL("no file contains " << text);
    return {};
  }

  testkit::FaultFileSystem disk;
  SharedLogOptions options;
  storage::shared::LogSettings settings{.has_thread = false};
  bool may_be_damaged = false;
  bool are_lazy = false;  ///< the storages call Storage::open_lazily
  std::unique_ptr<SharedLog> log;
  std::map<std::uint64_t, std::unique_ptr<Storage>> storages;
  std::map<std::uint64_t, testkit::StorageModel> models;
};

inline bool mentions(const std::string& text, const std::string& part) {
  return text.find(part) != std::string::npos;
}

}  // namespace libraft::test::shared_logs
