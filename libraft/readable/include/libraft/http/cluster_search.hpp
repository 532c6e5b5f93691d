// ClusterSearch: lets an empty node find a running cluster through its admin endpoints, and ask to be added.
#pragma once

#include <libraft/export.hpp>
#include <libraft/http/member_list.hpp>
#include <libraft/logger.hpp>
#include <libraft/tls.hpp>
#include <libraft/types.hpp>

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace libraft::http {

/// @addtogroup readable
/// @{

/// The options of a ClusterSearch. Set `self`, and `peers` or `join`.
struct SearchOptions {
  NamedMember self = {};                ///< the node that searches
  std::vector<NamedMember> peers = {};  ///< the nodes to ask
  std::string join = {};                ///< the URL of a member of the cluster that this node wants to join
  std::string display_name = {};        ///< see NodeCard::display_name
  /// Another name that this node may have in the cluster. It counts only if the display name or the URL matches too.
  std::string other_name = {};
  /// If this is not empty, only these clusters can list this node. An id also matches after DataFolder::recover.
  std::vector<ClusterId> clusters = {};
  std::optional<TlsFiles> tls = {};  ///< the certificate that this node shows to URLs with https
};

/// The cluster of another node, as its admin endpoints describe it.
struct Sighting {
  std::string url;                 ///< the URL of that node
  ClusterId cluster;               ///< the id of its cluster
  bool has_log = false;            ///< false if that node is empty too, so that its id proves nothing
  bool has_leader = false;         ///< that node knows a leader
  std::string own_name;            ///< the name under which the cluster lists this node; empty if it does not
  bool has_own_url = false;        ///< the cluster lists this node with its present URL
  std::vector<std::string> names;  ///< the names of all members
};

/// Asks other nodes for their clusters, side by side, and remembers the latest answer of each.
///
/// A transport refuses the messages of another cluster, so an empty node cannot learn from them that its cluster has
/// another id, for example after a recovery. Search before you start such a node, and pass the id to
/// DataFolder::format. The other nodes must serve AdminPages with AdminOptions::names.
///
/// **Thread safety.** Any thread may call ask_to_join(). Call the other functions from one thread at a time. The
/// destructor waits for outstanding answers, each of which has a timeout.
class LIBRAFT_EXPORT ClusterSearch {
 public:
  explicit ClusterSearch(SearchOptions options);  ///< asks nobody yet
  ~ClusterSearch();
  ClusterSearch(const ClusterSearch&) = delete;
  ClusterSearch& operator=(const ClusterSearch&) = delete;

  /// Asks each node again, unless its last answer is still outstanding. Waits at most `patience` for the answers.
  void ask(std::chrono::milliseconds patience);
  /// Returns the sighting that an empty node of the cluster `own` should follow, or nullptr if no node with a log has
  /// answered. After a recovery, nodes of the old cluster may answer too. So it prefers a cluster that lists this node,
  /// and then one with a leader. The sighting is valid until the next ask().
  [[nodiscard]] const Sighting* best(ClusterId own) const;
  /// Returns the answer of SearchOptions::join, even if that node is only about to found its cluster, or nullptr.
  [[nodiscard]] const Sighting* of_join() const;

  /// Asks the cluster of SearchOptions::join to add `self`, until it agrees or `is_over` returns true. Blocks, and logs
  /// the reasons of refusals.
  void ask_to_join(const NamedMember& self, const std::function<bool()>& is_over, Logger& logger) const;

 private:
  struct Source;

  const SearchOptions options_;  // outlives the threads of `sources_`
  std::vector<Source> sources_;
};

/// @}

}  // namespace libraft::http
