// The status of a node in a cluster of three, for the tests of the pages.
#pragma once

#include "admin/labels.hpp"

#include <libraft/http/node_names.hpp>
#include <libraft/status.hpp>

#include <string>

namespace libraft::test {

/// The node n1 follows in term 5, and has applied nearly everything.
struct ClusterStatus {
  ClusterStatus() {
    for (const char* name : {"n1", "n2", "n3"}) {
      const NodeId id = http::node_id_of(name);
      names.add(id, name);
      status.configuration.voters.push_back({id, std::string(name) + ":7000"});
    }
    names.learn(http::node_id_of("n2"), "n2", "http://n2:8080");
    status.identity = {{0xc1}, {}, id("n1"), {}};
    status.state = NodeState::running;
    status.term = {5};
    status.versions = status.configuration.versions = {10};
    status.own_versions = {{10}, 10};
    status.commit = {70};
    status.applied = {69};
    status.log_start = {{50}, {3}};
    status.log_last = {{71}, {5}};
    status.snapshot = {{60}, {4}};
  }
  static NodeId id(const char* name) { return http::node_id_of(name); }
  /// Makes n1 the leader. The others have everything, and answered just now.
  void lead() {
    status.role = Role::leader;
    status.leader = status.identity.node;
    for (const char* name : {"n2", "n3"}) {
      status.progress.push_back({id(name),
                                 ProgressState::replicate,
                                 {71},
                                 {72},
                                 true,
                                 std::chrono::milliseconds(20),
                                 {},
                                 std::chrono::microseconds(350)});
      status.progress.back().availability = Availability::available;
    }
  }

  http::NodeNames names;
  admin::Labels labels{&names};
  Status status;
};

}  // namespace libraft::test
