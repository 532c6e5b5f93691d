// ReplicaStore: the storages of the replicas of a host. The groups of users share its logs.
//
// The placement group has a wal_storage of its own. So it takes none of the budget.
#pragma once

#include "host/data/log_folders.hpp"
#include "host/failures.hpp"
#include "host/process.hpp"

#include <libraft/export.hpp>
#include <libraft/group_host.hpp>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::hosting {

/// Thread-safe between open() and close(), as long as one thread at a time works on each group.
class LIBRAFT_EXPORT ReplicaStore {
 public:
  ReplicaStore(const HostSetup& setup, Process& process) : setup_(setup), process_(process) {}

  /// `options` name a file system.
  [[nodiscard]] Expected<> open(const SharedLogOptions& options);
  void close() { logs_.reset(); }

  [[nodiscard]] FileSystem& files() const { return *files_; }
  [[nodiscard]] const std::shared_ptr<LogFolders>& logs() const { return logs_; }
  [[nodiscard]] std::string placement_folder() const { return setup_.folder + "/placement"; }
  /// Returns a wal_storage with small files, unless it will get about `bytes`.
  [[nodiscard]] std::unique_ptr<Storage> wal(std::string folder, std::uint64_t bytes = 0) const;

  // These take the placement group too. Its replica has the incarnation zero here.
  [[nodiscard]] std::unique_ptr<Storage> storage(GroupId group) const;
  /// Mostly has one element or none; see LogFolders::repeated().
  [[nodiscard]] std::vector<Incarnation> replicas_of(GroupId group) const;
  /// A crash may leave a part of the placement group.
  [[nodiscard]] Expected<> remove(GroupId group, Incarnation replica) const;
  /// Copies `from` into the empty storage of `group`, with this host as its only voter and with the incarnation
  /// `founder`.
  [[nodiscard]] Expected<> recover(Storage& from, Storage& to, Incarnation founder) const;

 private:
  [[nodiscard]] Expected<> finish_old_recoveries() const;

  const HostSetup& setup_;
  Process& process_;
  FileSystem* files_ = nullptr;
  std::uint64_t segment_bytes_ = 0;
  std::shared_ptr<LogFolders> logs_;
};

/// Returns the address of this host in HostSetup::members.
[[nodiscard]] std::string own_address(const HostSetup& setup);
LIBRAFT_EXPORT void log(const HostSetup& setup, LogLevel level, std::string_view line);

}  // namespace libraft::hosting
