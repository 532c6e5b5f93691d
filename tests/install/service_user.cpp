// Uses the simulator and the admin endpoints of an installed libraft in one program.
#include <libraft/admin/admin_pages.hpp>
#include <libraft/storage/memory_storage.hpp>
#include <libraft/testkit/simulate.hpp>
#include <libraft/transport/local_transport.hpp>

#include <iostream>

namespace {

struct Echo final : libraft::StateMachine {
  void apply(libraft::ApplyBatch& batch) override {
    for (auto& command : batch) command.reply(std::string(command.command()));
  }
  std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override { return libraft::snapshot_of({}); }
  std::error_code restore(libraft::SnapshotReader& /*snapshot*/) override { return {}; }
};

}  // namespace

int main() try {
  libraft::testkit::Service service;
  service.machine = [] { return std::make_unique<Echo>(); };
  service.command = [](auto&, std::uint64_t number) { return libraft::Bytes(std::to_string(number)); };
  libraft::testkit::SimulateOptions search;
  search.seeds = 1;
  search.seconds = 2;
  const auto report = libraft::testkit::simulate(service, search);

  const libraft::LocalNetwork network;
  libraft::NodeOptions options;
  options.id = {1};
  libraft::Components components;
  components.transport = network.endpoint({1});
  components.storage = libraft::memory_storage();
  components.state_machine = service.machine();
  const auto node = libraft::RaftNode::create(options, std::move(components)).value();
  const auto reply = libraft::AdminPages(*node).respond("GET", "/explain");

  std::cout << libraft::testkit::to_text(report) << reply.body;
  return report.requests > 0 && report.violations.empty() && reply.status == 200 ? 0 : 1;
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
