// A host that is the only member of its groups.
#include <libraft/format.hpp>
#include <libraft/group_host.hpp>

#include <cstdlib>
#include <filesystem>
#include <format>
#include <iostream>

struct Shard final : libraft::StateMachine {
  void apply(libraft::ApplyBatch& batch) override { count += batch.size(); }
  std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override {
    return libraft::snapshot_of(libraft::Bytes(std::to_string(count)));
  }
  std::error_code restore(libraft::SnapshotReader& snapshot) override {
    count = std::stoull(std::string(libraft::read_all(snapshot, 100).value().view()));
    return {};
  }
  std::size_t count = 0;
};

int serve(const std::string& folder) {
  const libraft::NodeId id{1};
  const std::vector<libraft::Peer> members{{id, "127.0.0.1:0"}};
  libraft::HostSetup setup{.id = id, .folder = folder, .members = members};
  setup.make_state_machine = [](libraft::GroupId) { return std::make_unique<Shard>(); };
  const std::unique_ptr<libraft::GroupHost> host = libraft::start_host(setup).value();

  if (std::string reason; host->create({{1}, {2}, {3}}, {}, &reason)) {
    std::cerr << reason << '\n';
    return EXIT_FAILURE;
  }
  const std::shared_ptr<libraft::RaftNode> node = host->group({2});
  const libraft::Result<libraft::Applied> done = node->submit("add");
  return done && !host->remove({{3}}) && !host->stop() ? EXIT_SUCCESS : EXIT_FAILURE;
}

int place(const std::string& folder) {
  const libraft::NodeId id{1};
  const std::vector<libraft::Peer> members{{id, "127.0.0.1:0"}};
  // sample: placement
  libraft::HostSetup setup{.id = id, .folder = folder, .members = members, .cluster = {42}};
  setup.make_state_machine = [](libraft::GroupId) { return std::make_unique<Shard>(); };
  const auto host = libraft::start_host(setup).value();

  if (std::string reason; host->placement().create_groups({{1}, {2}, {3}}, {}, &reason)) {
    std::cerr << reason << '\n';
    return EXIT_FAILURE;
  }
  const libraft::Result<libraft::Applied> done = host->submit({2}, "add");
  // end of sample

  const libraft::RecoveryPlan plan = host->placement().plan_recovery().value();
  for (const libraft::GroupRecovery& each : plan.groups) {
    std::cout << std::format("group {}, host {}: {}\n", each.group, each.survivor, each.reason);
  }
  const libraft::Result<libraft::RecoveryPlan> recovered = host->placement().recover(plan);
  return done && recovered && !host->stop() ? EXIT_SUCCESS : EXIT_FAILURE;
}

int main() {
  std::string folder = std::filesystem::temp_directory_path() / "libraft-sample-XXXXXX";
  if (::mkdtemp(folder.data()) == nullptr) return EXIT_FAILURE;
  const int status = serve(folder + "/by-hand") == EXIT_SUCCESS ? place(folder + "/placed") : EXIT_FAILURE;
  std::filesystem::remove_all(folder);
  return status;
}
