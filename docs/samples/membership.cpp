// Adds nodes to a running cluster and removes one. docs/using/membership.md explains it.
#include <libraft/libraft.hpp>
#include <libraft/storage/memory_storage.hpp>
#include <libraft/transport/local_transport.hpp>

#include <algorithm>
#include <chrono>
#include <iostream>
#include <memory>
#include <string>

using namespace std::chrono_literals;

namespace {

struct Text final : libraft::StateMachine {
  std::string text;

  void apply(libraft::ApplyBatch& batch) override {
    for (auto& command : batch) text += command.command();
  }
  libraft::Result<libraft::Bytes> query(std::string_view) override { return libraft::Bytes(text); }
  std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override {
    return libraft::snapshot_of(libraft::Bytes(text));
  }
  std::error_code restore(libraft::SnapshotReader& snapshot) override {
    const auto state = libraft::read_all(snapshot, 1u << 30);
    if (state) text = state->view();
    return state.error();
  }
};

// sample: add
std::error_code add_voter(libraft::RaftNode& leader, const libraft::Peer& newcomer) {
  const libraft::Status now = leader.status();
  libraft::Membership goal{now.configuration.voters, now.configuration.learners};
  const auto is_newcomer = [&](const libraft::Peer& peer) { return peer.id == newcomer.id; };
  std::erase_if(goal.voters, is_newcomer);  // so that the call can be repeated
  std::erase_if(goal.learners, is_newcomer);
  goal.voters.push_back(newcomer);
  // Refuse the change if somebody else has changed the members.
  return leader.change_membership(goal, {.only_after = now.configuration_at});
}
// end of sample

std::error_code remove_voter(libraft::RaftNode& leader, libraft::NodeId id) {
  const libraft::Status now = leader.status();
  libraft::Membership goal{now.configuration.voters, now.configuration.learners};
  std::erase_if(goal.voters, [id](const libraft::Peer& peer) { return peer.id == id; });
  return leader.change_membership(goal, {.only_after = now.configuration_at});
}

// Runs the node in this process. LocalNetwork ignores the addresses.
std::unique_ptr<libraft::RaftNode> start(libraft::NodeSetup setup, const libraft::LocalNetwork& network) {
  setup.make_storage = [] { return libraft::memory_storage(); };
  setup.make_transport = [&network, id = setup.id] { return network.endpoint(id); };
  return libraft::start_node(std::move(setup), std::make_unique<Text>()).value();
}

}  // namespace

int main() {
  const libraft::LocalNetwork network;
  const auto one = start({.id = {1}, .members = {{{1}, "10.0.0.1:7000"}}}, network);
  if (!one->wait_leader(10s) || !one->submit("a")) return 1;

  libraft::NodeSetup waiting{.id = {2}, .folder = "data", .members = {{{2}, "10.0.0.2:7000"}}};
  waiting.adjust = [](libraft::NodeOptions& options) { options.bootstrap.reset(); };
  const auto two = start(waiting, network);
  if (const auto error = add_voter(*one, waiting.members.front())) throw std::system_error(error);
  if (const auto error = remove_voter(*one, {1})) throw std::system_error(error);
  const libraft::Applied written = two->submit("b").value();

  // sample: join
  libraft::NodeSetup joining{.id = {3}, .folder = "data", .members = {{{3}, "10.0.0.3:7000"}}};
  joining.join = libraft::Peer{{2}, "10.0.0.2:7000"};  // any member
  // end of sample
  const auto three = start(joining, network);
  if (!three->wait_applied(written.index, 10s)) return 1;
  const libraft::Applied text = three->query("").value();
  std::cout << "node 3 has joined, and has " << text.reply.view() << '\n';
  return text.reply.view() == "ab" ? 0 : 1;
}
