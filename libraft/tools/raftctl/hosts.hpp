// Asks hosts of many groups for their summaries.
#pragma once

#include "cluster.hpp"
#include "progress.hpp"

#include <libraft/types.hpp>

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

namespace raftctl {

/// A host, and its page /raft/groups.
struct HostView {
  std::string id;
  std::string url;
  Answer answer;
  json::Value summary = {};   ///< null if the answer is none
  std::string mismatch = {};  ///< a sentence if another host answers at `url`; this one then counts as silent

  [[nodiscard]] bool answers() const { return summary.find("groups") != nullptr; }
  /// Returns true if `typed` is the id of the host, or the number of a host whose id is a name.
  [[nodiscard]] bool is_named(const std::string& typed) const;
  [[nodiscard]] bool is_contradicted() const { return is_set_in(summary, "contradicted"); }
  [[nodiscard]] ClusterIdentity cluster() const { return {text_in(summary, "cluster"), text_in(summary, "founder")}; }
};

/// An endpoint answers, but none is a host of many groups.
struct NeedsHosts : Failure {
  using Failure::Failure;
};

/// Asks all URLs at the same time, because each host that is down costs some seconds. Each host lists at most `limit`
/// unhealthy groups.
[[nodiscard]] std::vector<HostView> look_at_hosts(const Cluster& cluster, const std::vector<std::string>& urls,
                                                  std::uint64_t limit);
/// The hosts of a cluster.
struct Hosts {
  std::vector<HostView> present;         ///< those that answer, and those that a group or the user names
  std::vector<HostView> unknown;         ///< silent hosts that only the setup of a host names; they may have left
  std::vector<HostView> strangers = {};  ///< the others name them, but their groups belong to another cluster
};

/// Follows the members of the groups from the `endpoints` on, of which one must answer. Throws NeedsHosts or Failure
/// otherwise. If the endpoints include strangers, the cluster is that of most of them.
[[nodiscard]] Hosts find_hosts(const Cluster& cluster, const std::vector<HostView>& endpoints, std::uint64_t limit);
/// The same, from the endpoints of the cluster on.
[[nodiscard]] Hosts find_hosts(const Cluster& cluster, std::uint64_t limit = 0);
/// Returns the views of the endpoints if one of them is a host and no group is named, and otherwise nothing.
[[nodiscard]] std::vector<HostView> endpoints_of_all_groups(const Cluster& cluster);
/// Returns the work of those hosts that answer.
[[nodiscard]] Works works_of_hosts(const Cluster& cluster, const std::vector<HostView>& hosts);
/// Returns the hosts if the endpoints are hosts and no group is named, and otherwise nothing. Throws as find_hosts().
[[nodiscard]] std::vector<HostView> hosts_for_all_groups(const Cluster& cluster);
/// Returns the ids of the hosts that the endpoints know, silent ones too. It asks no other host.
[[nodiscard]] std::vector<std::string> host_ids(const Cluster& cluster);
/// Returns the URLs of all hosts that answer. It is empty if no endpoint is a host.
[[nodiscard]] std::vector<std::string> urls_of_hosts(const Cluster& cluster);
/// Returns the present hosts that answer, the endpoints first.
[[nodiscard]] std::vector<HostView> hosts_to_ask(const Cluster& cluster, const Hosts& hosts);
/// Returns a line for each of Hosts::strangers, for each host that reports a stranger or is contradicted, and for each
/// URL that leads to another host.
[[nodiscard]] std::string remarks_on_strangers(const Hosts& hosts);
/// Returns a line for each host that has set replicas aside.
[[nodiscard]] std::string remarks_on_set_aside(const Hosts& hosts);
/// Returns the hosts that answer, strangers too, in the order of their ids.
[[nodiscard]] std::vector<HostView> answering_hosts(const Hosts& hosts);
/// Returns a line for each of Hosts::unknown.
[[nodiscard]] std::string remarks_on_unknown(const Hosts& hosts);
void write_unknown(json::Writer& out, const Hosts& hosts);
/// Calls `take` for each element of /raft/replicas.
void list_replicas(const Cluster& cluster, const HostView& host, const std::function<void(const json::Value&)>& take);
/// Returns the page /raft/placement of a host. It is null if the host does not answer.
[[nodiscard]] inline json::Value placement_of(const Cluster& cluster, const std::string& url) {
  return cluster.page(url, "/raft/placement");
}
/// Returns the groups in a field of that page.
[[nodiscard]] std::vector<libraft::GroupId> groups_in(const json::Value& placement, std::string_view name);
/// Returns the groups of a list that the user has typed. Throws Failure if it is wrong or empty.
[[nodiscard]] std::vector<libraft::GroupId> typed_groups(const std::string& typed);
/// Returns true if the user has typed the word `all`.
[[nodiscard]] bool means_all(const std::string& typed);
/// Throws Failure if two hosts belong to different clusters. Each group has a founder of its own.
void require_one_cluster(const std::vector<HostView>& hosts);
/// Throws Failure if another host than `id` has answered.
void require_id(const HostView& host, const std::string& id);

}  // namespace raftctl
