// recover_cluster: prepares a new cluster from the data of one node, after a majority of the voters was lost.
#pragma once

#include <libraft/export.hpp>
#include <libraft/result.hpp>
#include <libraft/storage.hpp>
#include <libraft/types.hpp>

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <system_error>

namespace libraft {

/// @addtogroup run_a_node
/// @{

/// Describes the new cluster for recover_cluster(). Fill in the first three fields.
struct RecoveredCluster {
  ClusterId cluster = {};        ///< choose a new id, so that nodes of the old cluster are refused when they return
  Incarnation incarnation = {};  ///< choose a random number other than zero; it identifies the new storage
  std::string address = {};      ///< the address of the node, in the form of its transport
  /// Lets recover_cluster() copy the intact beginning of a damaged log, if the storage can salvage it. Call
  /// inspect_survivor() first: it names the entries that this loses.
  bool accepts_damage = false;
  /// Decides the first index and term of the new cluster. The default is the system clock. Set it to repeat a result.
  std::optional<std::chrono::system_clock::time_point> now = {};
};

/// The part of the data of a node that recover_cluster() can keep.
struct Survivor {
  LogId last;              ///< the last entry that is kept; zero if there is none
  std::size_t voters = 0;  ///< the number of voters of the old cluster, as far as the node knew
  /// The entries after `last` that the node once had and cannot supply, up to `loss.last`. If `loss.is_suspected`, it
  /// may have had more. Any of them may have been acknowledged.
  LogLoss loss;
  std::string damage;  ///< names the damaged files; empty if there are none
};

/// Reads the data of a node, and returns what recover_cluster() would keep and lose.
///
/// The storage must be closed. After a success it stays open, so that no node can use it while you decide. If you pass
/// a `reason`, it says what happened after an error.
[[nodiscard]] LIBRAFT_EXPORT Result<Survivor> inspect_survivor(Storage& storage, std::string* reason = nullptr);

/// Copies the data of a node to an empty storage. If you start the node with this storage, it is the only voter of a
/// new cluster.
///
/// Use it only if a majority of the voters is lost for good. Acknowledged writes that the node had not received yet are
/// lost. So stop all survivors, and choose the one with the newest log. To compare them, call inspect_survivor()
/// for each. The newest log has the highest term in Survivor::last, and among equal terms the highest index.
///
/// Afterwards, start the node with the new storage and the new cluster id. Start all other nodes with empty storages
/// and without NodeOptions::bootstrap, and add them with RaftNode::async_change_membership(). The guide is
/// docs/operating/operations.md.
///
/// At its first start, the node applies the old entries and takes a snapshot. It continues far above each index and
/// term of the old cluster.
///
/// Both storages must be closed when you call this function. It opens them, and closes them at the end. The old data
/// stays unchanged. After an error, delete the new data. If you pass a `reason`, it then says what happened.
[[nodiscard]] LIBRAFT_EXPORT std::error_code recover_cluster(Storage& from, Storage& to,
                                                             const RecoveredCluster& cluster,
                                                             std::string* reason = nullptr);

/// @}

}  // namespace libraft
