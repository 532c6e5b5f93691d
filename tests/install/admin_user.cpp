// Uses libraft::admin from an installed libraft.
#include <libraft/admin/admin_pages.hpp>
#include <libraft/storage/memory_storage.hpp>
#include <libraft/transport/local_transport.hpp>

#include <iostream>

#ifdef ASIO_NO_DEPRECATED
#error "libraft must leave this choice to its users"
#endif

struct NoState final : libraft::StateMachine {
  void apply(libraft::ApplyBatch&) override {}
  std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override { return libraft::snapshot_of({}); }
  std::error_code restore(libraft::SnapshotReader&) override { return {}; }
};

int main() {
  const libraft::LocalNetwork network;
  libraft::NodeOptions options;
  options.id = {1};
  libraft::Components components;
  components.transport = network.endpoint({1});
  components.storage = libraft::memory_storage();
  components.state_machine = std::make_unique<NoState>();
  const auto node = libraft::RaftNode::create(options, std::move(components)).value();
  const auto reply = libraft::AdminPages(*node).respond("GET", "/explain");
  std::cout << reply.body;
  return reply.status == 200 ? 0 : 1;
}
