// The samples of "Start from existing data" in docs/using/state_machine.md: a text becomes a cluster of three.
#include <libraft/libraft.hpp>
#include <libraft/storage/make_backup.hpp>
#include <libraft/storage/open_backup.hpp>
#include <libraft/storage/wal_storage.hpp>
#include <libraft/transport/local_transport.hpp>

#include <chrono>
#include <filesystem>
#include <memory>
#include <random>
#include <stdexcept>
#include <string>
#include <vector>

struct Ledger final : libraft::StateMachine {
  std::string text;

  void apply(libraft::ApplyBatch& batch) override {
    for (const auto& command : batch) text += command.command();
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

constexpr libraft::ClusterId kCluster{42};

void save_existing_data(const std::string& path) {
  // sample: make
  Ledger filled;
  filled.text = "the existing data";
  std::string reason;
  if (!libraft::make_backup(filled, path, {.state_machine_version = 0}, &reason)) throw std::runtime_error(reason);
  // end of sample
}

void prepare_first_node(const std::string& path, const libraft::Peer& first, const std::string& folder) {
  std::string reason;
  // sample: restore
  const libraft::Incarnation random{std::random_device()() | 1u};
  const libraft::RestoredNode node{{kCluster, {}, first.id, random}, first.address};
  const auto backup = libraft::open_backup(path).value();
  if (!libraft::restore_backup(*backup, *libraft::wal_storage(folder), node, &reason)) throw std::runtime_error(reason);
  // end of sample
}

bool all_have_the_data(const std::string& root) {
  const std::vector<libraft::Peer> peers{{{1}, "one"}, {{2}, "two"}, {{3}, "three"}};
  const libraft::Peer& first = peers.front();
  save_existing_data(root + "/backup");
  prepare_first_node(root + "/backup", first, root + "/one");

  const libraft::LocalNetwork network;
  std::vector<std::unique_ptr<libraft::RaftNode>> nodes;
  for (const libraft::Peer& self : peers) {
    libraft::NodeSetup setup{.id = self.id, .folder = root + "/" + self.address, .members = {self}};
    setup.make_transport = [&] { return network.endpoint(self.id); };
    // sample: start
    setup.adjust = [](libraft::NodeOptions& options) { options.cluster = kCluster; };
    setup.cluster_exists = true;
    if (self.id != first.id) setup.join = first;
    auto node = libraft::start_node(setup, std::make_unique<Ledger>()).value();
    // end of sample
    if (!node->wait_applied({1}, std::chrono::seconds(60)) || !node->wait_leader(std::chrono::seconds(60)))
      return false;
    if (node->query("").value().reply.view() != "the existing data") return false;
    nodes.push_back(std::move(node));
  }
  return true;
}

int main() {
  const auto root = std::filesystem::temp_directory_path() / ("ledger-" + std::to_string(std::random_device()()));
  std::filesystem::create_directory(root);
  const bool is_good = all_have_the_data(root.string());
  std::filesystem::remove_all(root);
  return is_good ? 0 : 1;
}
