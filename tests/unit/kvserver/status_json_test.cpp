#include "api/client_api.hpp"
#include "support/catch.hpp"

using libraft::http::node_id_of;

namespace {

struct StatusFixture {
  StatusFixture() {
    for (const char* name : {"node-8081", "node-8082"}) names.add(node_id_of(name), name);
    names.learn(node_id_of("node-8081"), "n1", "http://localhost:8081");
    names.learn(node_id_of("node-8082"), "n2", "http://localhost:18082");
    status.identity.node = node_id_of("node-8081");
    status.term = {5};
    status.commit = {70};
    status.applied = {69};
  }

  libraft::http::NodeNames names;
  libraft::Status status;
};

}  // namespace

TEST_CASE_METHOD(StatusFixture, "the health shows an unknown leader as an empty text") {
  CHECK(kvserver::health_json(status, names) == R"({"ok":true,"nodeId":"n1","state":"follower","term":5,"leaderId":"",)"
                                                R"("leader":"","commitIndex":70,"lastApplied":69})");
}

TEST_CASE_METHOD(StatusFixture, "a client is sent to the leader, but never back to the same node") {
  status.leader = node_id_of("node-8082");
  CHECK(
      kvserver::not_leader_json(status, names) ==
      R"({"ok":false,"error":"not_leader","message":"not leader","leaderId":"n2","leader":"http://localhost:18082"})");
  status.leader = status.identity.node;
  CHECK(kvserver::not_leader_json(status, names) ==
        R"({"ok":false,"error":"not_leader","message":"not leader","leaderId":"","leader":""})");
}
