// Disks that hang. The nodes of a process share their threads, and the protocol must go on with all of them.
#include <libraft/raft_node.hpp>
#include <libraft/transport/tcp_transport.hpp>

#include "node_fixture.hpp"
#include "support/catch.hpp"
#include "support/loopback.hpp"

#include <condition_variable>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

namespace libraft::test {
namespace {

/// Disks that can hang until the test ends.
class Disks {
 public:
  ~Disks() { heal(); }

  [[nodiscard]] std::unique_ptr<Storage> storage(NodeId id) {
    return std::make_unique<HookedStorage>([this, id] {
      std::unique_lock lock(mutex_);
      changed_.wait(lock, [&] { return !hung_.contains(id); });
      return std::error_code{};
    });
  }
  void hang(NodeId id) {
    const std::lock_guard lock(mutex_);
    hung_.insert(id);
  }
  void heal() {
    const std::lock_guard lock(mutex_);
    hung_.clear();
    changed_.notify_all();
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::set<NodeId> hung_;
};

enum class Wire { local, tcp };

std::string address_of(NodeId id) {
  return loopback_address() + ":" + std::to_string(7000 + id.value);
}

struct Cluster {
  Cluster(std::uint64_t size, Wire wire) {
    for (std::uint64_t id = 1; id <= size; ++id) {
      NodeOptions options = options_of(id, size);
      options.disk_stall_max = std::chrono::milliseconds(200);
      for (Peer& peer : options.bootstrap->voters) peer.address = address_of(peer.id);
      Components components;
      components.transport = wire == Wire::tcp ? tcp_transport({.listen = address_of({id})}) : network.endpoint({id});
      components.storage = disks.storage({id});
      components.state_machine = std::make_unique<Journal>();
      nodes.push_back(RaftNode::create(options, std::move(components)).value());
    }
    for (const auto& node : nodes) REQUIRE_FALSE(node->start());
  }
  ~Cluster() { disks.heal(); }  // before the nodes end

  [[nodiscard]] NodeId leader() const { return nodes.front()->wait_leader(kLong).value(); }

  Disks disks;
  LocalNetwork network;
  std::vector<std::unique_ptr<RaftNode>> nodes;
};

}  // namespace

TEST_CASE("followers whose disks hang do not stop a cluster") {
  Cluster cluster(5, GENERATE(Wire::local, Wire::tcp));
  propose_on_leader(cluster.nodes, "a");
  const NodeId leader = cluster.leader();
  std::vector<RaftNode*> hung;
  for (std::uint64_t id = 1; id <= 5 && hung.size() < 2; ++id) {
    if (NodeId{id} == leader) continue;
    cluster.disks.hang({id});
    hung.push_back(cluster.nodes[id - 1].get());
  }
  for (int i = 0; i < 20; ++i) propose_on_leader(cluster.nodes, "b");
  // Their protocol goes on as well: they know the leader, learn what is committed, and serve reads of what they have.
  for (RaftNode* const node : hung) {
    CHECK(node->wait_leader(kLong));
    ReadOptions local;
    local.consistency = Consistency::local;
    CHECK(node->read_index(local));
    CHECK(node->status().state == NodeState::running);
  }
  cluster.disks.heal();
  for (RaftNode* const node : hung) CHECK(node->wait_applied({20}, kLong));
}

TEST_CASE("a leader whose disk hangs makes room for another one") {
  Cluster cluster(3, GENERATE(Wire::local, Wire::tcp));
  propose_on_leader(cluster.nodes, "a");
  const NodeId old = cluster.leader();
  cluster.disks.hang(old);
  // The others can commit this, but the leader notices that its own disk does not answer.
  static_cast<void>(cluster.nodes[old.value - 1]->propose(Bytes("b")));
  RaftNode& other = *cluster.nodes[old.value % 3];
  while (other.leader() == old || !other.leader())
    static_cast<void>(other.wait_applied({1000}, std::chrono::milliseconds(10)));
  CHECK(other.leader() != old);
  propose_on_leader(cluster.nodes, "c");
  CHECK(cluster.nodes[old.value - 1]->status().state == NodeState::running);
}

}  // namespace libraft::test
