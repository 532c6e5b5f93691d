// Adds a node to a running cluster and removes another one. docs/using/membership.md explains it.
#include <libraft/libraft.hpp>
#include <libraft/storage/memory_storage.hpp>
#include <libraft/transport/local_transport.hpp>

#include <algorithm>
#include <chrono>
#include <iostream>
#include <memory>
#include <string>
#include <thread>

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
    const auto state = libraft::read_all(snapshot, 1000);
    if (state) text = state->view();
    return state.error();
  }
};

libraft::Components parts(const libraft::LocalNetwork& network, libraft::NodeId id) {
  libraft::Components components;
  components.transport = network.endpoint(id);
  components.storage = libraft::memory_storage();
  components.state_machine = std::make_unique<Text>();
  return components;
}

// sample: add
std::error_code add_voter(libraft::RaftNode& leader, const libraft::Peer& newcomer) {
  const libraft::Status now = leader.status();
  libraft::Membership goal{now.configuration.voters, now.configuration.learners};
  const auto is_newcomer = [&](const libraft::Peer& peer) { return peer.id == newcomer.id; };
  std::erase_if(goal.voters, is_newcomer);  // so that the call can be repeated
  std::erase_if(goal.learners, is_newcomer);
  goal.voters.push_back(newcomer);
  libraft::ChangeOptions options;
  options.only_after = now.configuration_at;  // refuse if somebody else has changed the members
  return leader.change_membership(goal, options);
}
// end of sample

// sample: remove
std::error_code remove_voter(libraft::RaftNode& leader, libraft::NodeId id) {
  const libraft::Status now = leader.status();
  libraft::Membership goal{now.configuration.voters, now.configuration.learners};
  std::erase_if(goal.voters, [id](const libraft::Peer& peer) { return peer.id == id; });
  libraft::ChangeOptions options;
  options.only_after = now.configuration_at;
  return leader.change_membership(goal, options);
}
// end of sample

std::unique_ptr<libraft::RaftNode> start(libraft::NodeOptions options, libraft::Components components) {
  auto node = libraft::RaftNode::create(std::move(options), std::move(components)).value();
  if (const auto error = node->start()) throw std::system_error(error);
  return node;
}

}  // namespace

int main() {
  const libraft::LocalNetwork network;
  libraft::NodeOptions first;
  first.cluster = {7};
  first.id = {1};
  first.bootstrap.emplace().voters = {{{1}, ""}};
  const auto one = start(first, parts(network, {1}));
  if (!one->wait_leader(10s) || !one->propose(libraft::Bytes("a"))) return 1;

  // sample: newcomer
  libraft::NodeOptions options;
  options.cluster = {7};  // the id of the running cluster
  options.id = {2};       // a new id, and no `bootstrap`
  const auto two = start(options, parts(network, {2}));
  // end of sample

  if (const auto error = add_voter(*one, {{2}, ""})) throw std::system_error(error);
  if (const auto error = remove_voter(*one, {1})) throw std::system_error(error);
  auto written = two->propose(libraft::Bytes("b"));
  while (!written && written.error() == libraft::condition::redirect) {  // node 1 has not handed over yet
    std::this_thread::sleep_for(10ms);
    written = two->propose(libraft::Bytes("b"));
  }
  const auto text = two->query("");
  if (!written || !text) return 1;
  std::cout << "node 2 is alone and has " << text->reply.view() << '\n';
  return text->reply.view() == "ab" ? 0 : 1;
}
