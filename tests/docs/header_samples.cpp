// The code in the comments of the public headers. It is compiled, so that it stays correct, but never runs. samples.sh
// compares each part with the header of that name, which may break lines in other places than clang-format.
// clang-format off
#include "support/catch.hpp"

#include <libraft/admin/admin_pages.hpp>
#include <libraft/codec.hpp>
#include <libraft/core.hpp>
#include <libraft/group_host.hpp>
#include <libraft/libraft.hpp>
#include <libraft/http/http_server.hpp>
#include <libraft/http/json.hpp>
#include <libraft/http/node_names.hpp>
#include <libraft/problem.hpp>
#include <libraft/storage/json_storage.hpp>
#include <libraft/storage/memory_storage.hpp>
#include <libraft/storage/posix_file_system.hpp>
#include <libraft/storage/snapshot_file.hpp>
#include <libraft/storage/wal_storage.hpp>
#include <libraft/testkit/fault_file_system.hpp>
#include <libraft/testkit/linearizability.hpp>
#include <libraft/testkit/simulate.hpp>
#include <libraft/testkit/simulation.hpp>
#include <libraft/testkit/storage_conformance.hpp>
#include <libraft/testkit/transport_conformance.hpp>
#include <libraft/transport/http_transport.hpp>
#include <libraft/transport/local_transport.hpp>
#include <libraft/transport/tcp_transport.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <iostream>
#include <memory>
#include <optional>
#include <ranges>
#include <stdexcept>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

// Classes and functions of the user.

struct MyStorage : libraft::Storage {
  explicit MyStorage(std::string folder);
  MyStorage(libraft::FileSystem& files, std::string folder);
  libraft::Result<std::optional<libraft::RecoveredState>> open() override;
  std::error_code format(const libraft::Identity& identity, const libraft::Configuration& genesis) override;
  std::error_code write(const libraft::WriteBatch& batch) override;
  libraft::Result<std::vector<libraft::Entry>> read(libraft::LogIndex first, libraft::LogIndex last,
                                                    std::size_t bytes_max) override;
  libraft::Result<std::unique_ptr<libraft::SnapshotWriter>> create_snapshot(const libraft::SnapshotMeta& meta) override;
  std::error_code publish(std::unique_ptr<libraft::SnapshotWriter> snapshot, const libraft::WriteBatch& batch) override;
  libraft::Result<std::shared_ptr<libraft::SnapshotReader>> newest_snapshot() override;
  void close() noexcept override;
  std::uint32_t newest_cluster_version() const override;
};
struct MyStateMachine : libraft::StateMachine {
  void apply(libraft::ApplyBatch& batch) override;
  std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override;
  std::error_code restore(libraft::SnapshotReader& snapshot) override;
};
struct TemporaryFolder {
  [[nodiscard]] std::string path() const;
};
struct View {
  [[nodiscard]] std::error_code copy_to(const std::string& path) const;
};
struct Database {
  [[nodiscard]] std::shared_ptr<const View> view() const;
};
std::unique_ptr<libraft::Storage> my_storage(libraft::FileSystem& files, const std::string& folder);
std::unique_ptr<libraft::Transport> make_my_transport(libraft::NodeId self, const std::vector<libraft::Peer>& members);
std::string health();
void use(libraft::LogIndex index);
void send(std::string text);
void page_the_operator(libraft::NodeId member, const std::string& cause, std::string_view advice);
std::error_code refuse(const std::string& why);

// The library.

std::error_code codec(const libraft::Message& message) {
  // sample: codec.hpp
  std::string frame;
  libraft::encode(message, frame);
  libraft::Result<libraft::Message> same = libraft::decode_message(libraft::Bytes(std::move(frame)));
  // end of sample
  return same ? std::error_code{} : same.error();
}

void drive(libraft::Core& core, libraft::TimePoint now, const libraft::Event& event) {
  // sample: core.hpp
  libraft::Effects effects;
  core.step(now, event, effects);
  // Write, send and apply what `effects` contains.
  // end of sample
}

void report_problems(libraft::RaftNode* node) {
  // sample: problem.hpp
  for (const libraft::Problem& problem : libraft::problems_of(node->status(), node->metrics()))
    page_the_operator(problem.member, problem.cause, libraft::guide_to(problem.kind).advice);
  // end of sample
}

void sort_out(std::error_code error) {
  // sample: error.hpp
  if (error == libraft::condition::redirect) {
    // Send the request to the leader.
  } else if (error == libraft::condition::node_failed) {
    // Send the request to another node, and repair this one.
  } else if (error == libraft::condition::retry_safe) {
    // It was certainly not done. Retry after a moment, here or on another node.
  } else if (error == libraft::condition::outcome_unknown) {
    // It may have been done, or may still be done later. Repeat it only if a second execution does no harm.
  }
  // end of sample
}

bool run_node(libraft::NodeId id, const std::string& folder, const std::vector<libraft::Peer>& members) {
  using Bank = MyStateMachine;
  // sample: raft_node.hpp
  auto node = libraft::start_node({.id = id, .folder = folder, .members = members}, std::make_unique<Bank>()).value();
  libraft::Result<libraft::Applied> done = node->submit("transfer alice bob 5");
  libraft::Result<libraft::Applied> balance = node->query("bob", {.timeout = std::chrono::seconds(1)});
  // end of sample
  return done && balance;
}

struct BackupFile {
  void write(const char* bytes, std::size_t count);
};

void save_backup(libraft::RaftNode& node, BackupFile& file) {
  // sample: backup.hpp
  libraft::Backup backup = node.backup().value();
  std::vector<char> block(1 << 20);
  while (const std::size_t count = backup.read(block).value()) file.write(block.data(), count);
  // end of sample
}

void pipeline(libraft::RaftNode& node) {
  const auto on_result = [](std::error_code, const libraft::Applied&) {};
  // sample: ordered_client.hpp
  libraft::OrderedClient client = node.ordered_client();
  client.async_submit("open alice", on_result);
  client.async_submit("pay alice 5", on_result);
  client.async_query("alice", on_result);
  // end of sample
}

void expire_leases(libraft::RaftNode& node, libraft::Term term);
void lead(libraft::RaftNode& node) {
  // sample: raft_node.hpp 2
  const libraft::LeaderJob job = node.while_leading([&](const libraft::Leadership& leadership) {
    while (leadership.wait(std::chrono::seconds(1))) expire_leases(node, leadership.term());
  });
  // end of sample
}

void transfer(libraft::NodeId id, const std::string& folder, const std::vector<libraft::Peer>& members) {
  using Bank = MyStateMachine;
  // sample: start_node.hpp
  auto node = libraft::start_node({.id = id, .folder = folder, .members = members}, std::make_unique<Bank>()).value();
  auto done = node->submit("transfer alice bob 5");
  // end of sample
}

std::error_code shard(libraft::NodeId id, const std::string& folder, const std::vector<libraft::Peer>& members) {
  using Bank = MyStateMachine;
  // sample: group_host.hpp
  const auto make_bank = [](libraft::GroupId) { return std::make_unique<Bank>(); };
  auto host = libraft::start_host({id, folder, members, make_bank}).value();
  if (auto error = host->placement().create_groups({{1}, {2}, {3}})) return error;
  auto done = host->submit({2}, "transfer alice bob 5");
  // end of sample
  // sample: placement.hpp
  libraft::Placement& placement = host->placement();
  if (auto error = placement.create_groups({{1}, {2}, {3}})) return error;
  if (auto error = placement.add_host({{4}, "10.0.0.4:7000"})) return error;
  if (auto error = placement.rebalance()) return error;
  // end of sample
  return done.error();
}

std::error_code add_member(libraft::RaftNode& node) {
  // sample: raft_node.hpp 3
  const libraft::Status seen = node.status();
  libraft::Membership goal{seen.configuration.voters, seen.configuration.learners};
  goal.voters.push_back({{4}, "node-4:9081"});
  if (auto error = node.change_membership(goal, {.only_after = seen.configuration_at})) return error;
  // end of sample
  return {};
}

std::error_code submit(libraft::RaftNode& node, const libraft::Bytes& command) {
  // sample: result.hpp
  libraft::Result<libraft::Applied> done = node.submit(command);
  if (!done) return done.error();
  use(done->index);
  // end of sample
  return {};
}

void use(std::string_view key, std::string_view value);
void scan(const libraft::CopyOnWriteMap& map) {
  // sample: copy_on_write_map.hpp
  for (const auto& [key, value] : std::ranges::subrange(map.lower_bound("a"), map.lower_bound("b"))) use(key, value);
  // end of sample
}

// sample: state_machine.hpp
struct Counter : libraft::StateMachine {
  std::uint64_t value = 0;

  void apply(libraft::ApplyBatch& batch) override {
    for (auto& command : batch) {
      ++value;
      command.reply(std::to_string(value));
    }
  }
  std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override {
    return libraft::snapshot_of(libraft::Bytes(std::to_string(value)));
  }
  std::error_code restore(libraft::SnapshotReader& snapshot) override {
    auto bytes = libraft::read_all(snapshot, 100);
    if (!bytes) return bytes.error();
    value = std::stoull(std::string(bytes->view()));
    return {};
  }
};
// end of sample

void keep_disk() {
  // sample: memory_storage.hpp
  auto disk = std::make_shared<libraft::MemoryDisk>();
  auto before = libraft::memory_storage(disk);
  // ... run a node on it, and stop the node ...
  auto after = libraft::memory_storage(disk);  // finds what the first node wrote
  // end of sample
}

void use_files() {
  // sample: posix_file_system.hpp
  auto files = libraft::posix_file_system();
  MyStorage storage(*files, "/var/lib/my-service/node-1");
  // end of sample
}

class WithDatabase : public MyStateMachine {
  // sample: snapshot_file.hpp
  std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override {
    return libraft::snapshot_of_file("state.copy", [view = database_.view()](const std::string& path) {
      return view->copy_to(path);
    });
  }
  // end of sample
  Database database_;
};

void choose(libraft::Components& components, const libraft::TlsFiles& tls) {
  // sample: wal_storage.hpp
  components.storage = libraft::wal_storage("/var/lib/orders/raft");
  // end of sample
  // sample: json_storage.hpp
  components.storage = libraft::json_storage("data/node-1");
  // end of sample
  // sample: tcp_transport.hpp
  components.transport = libraft::tcp_transport({.listen = "10.0.0.1:7000", .tls = tls});
  // end of sample
  // sample: http_transport.hpp
  components.transport = libraft::http_transport({.listen = "127.0.0.1:7000"});
  // end of sample
}

void connect(libraft::Components& components) {
  // sample: local_transport.hpp
  libraft::LocalNetwork network;
  components.transport = network.endpoint(libraft::NodeId{1});
  // ... start three nodes ...
  network.disconnect(libraft::NodeId{1});  // if node 1 was the leader, the others elect a new one
  // end of sample
}

// The pages for administrators, names, JSON and HTTP.

int answer(libraft::RaftNode& node, std::string_view method, std::string_view path, std::string_view query,
           std::string_view body) {
  // sample: admin_pages.hpp
  libraft::AdminPages pages(node);
  // In a handler of your server:
  const libraft::http::HttpReply reply = pages.respond(method, path, query, body);
  // end of sample
  return reply.status;
}

using namespace libraft::http;

std::error_code serve() {
  // sample: http_server.hpp
  HttpServer server({.port = 8080});
  server.route("GET", "/health", [&](const HttpRequest&) { return json_reply(200, health()); });
  if (const std::error_code error = server.start()) return error;  // std::errc::address_in_use: the port is in use
  // end of sample
  return {};
}

std::error_code read_and_write(const std::string& text) {
  // sample: json.hpp
  std::string error;
  const auto body = json::parse(text, error);
  if (!body) return refuse(error);  // "not JSON: Missing a comma ... (byte 17)"
  const json::Value* key = body->find("key");

  json::Writer out;
  out.begin_object().member("ok", true).member("term", 5u).end_object();
  send(out.take().value());
  // end of sample
  return key != nullptr ? std::error_code{} : refuse("there is no key");
}

void name_nodes() {
  // sample: node_names.hpp
  auto names = std::make_shared<libraft::http::NodeNames>();
  for (const char* name : {"orders-1", "orders-2", "orders-3"}) names->add(node_id_of(name), name);
  // end of sample
}

// The testkit.

void report_to_catch(const libraft::testkit::StorageFactory& factory) {
  // sample: conformance.hpp
  libraft::testkit::run_storage_conformance(factory, [](const libraft::testkit::ConformanceCheck& check) {
    INFO(check.name << ": " << check.detail);
    CHECK(check.passed);
  });
  // end of sample
}

using namespace libraft;
using namespace libraft::testkit;

void lose_power() {
  // sample: fault_file_system.hpp
  FaultFileSystem disk;
  {
    MyStorage storage(disk, "/data");
    // ... write something; disk.calls() counts the calls ...
  }
  disk.power_off_at(17);  // the 17th call and all later ones fail
  {
    MyStorage storage(disk, "/data");
    // ... write until it fails ...
  }
  disk.crash(42);  // the power returns; some changes that were not durable are lost
  MyStorage storage(disk, "/data");  // must find everything that it promised to keep
  // end of sample
}

void check_history(const std::string& text) {
  // sample: linearizability.hpp
  std::vector<HistoryOperation> history;
  if (const std::string error = parse_history(text, history); !error.empty()) throw std::runtime_error(error);
  const LinearizabilityReport report = check_linearizability(history);
  if (report.verdict == Linearizability::violated) std::cerr << report.explanation << '\n';
  // end of sample
}

int simulate_service() {
  // sample: simulate.hpp
  Service service;
  service.machine = [] { return std::make_unique<MyStateMachine>(); };
  service.command = [](Random&, std::uint64_t number) { return Bytes("add " + std::to_string(number)); };
  service.query = [](Random&) { return std::string("sum"); };

  SimulateOptions options;
  options.seeds = 1000;
  const SimulateReport report = simulate(service, options);
  std::cout << to_text(report);
  return exit_code(report);
  // end of sample
}

void simulate_scenario(const SimulationOptions& options) {
  // sample: simulation.hpp
  Simulation cluster(options, [](NodeId) { return std::make_unique<MyStateMachine>(); }, memory_storages());
  cluster.start_all();
  cluster.run_for(std::chrono::seconds(10));
  cluster.propose(cluster.leader(), Bytes("x"), {}, [](std::error_code error, const Applied&) {
    std::cout << "proposed: " << error.message() << '\n';
  });
  cluster.crash(NodeId{1});
  // end of sample
}

void simulate_disks(const SimulationOptions& options, const Simulation::StateMachineFactory& machines) {
  // sample: simulation.hpp 2
  DiskStorage storage;
  storage.make = [](FileSystem& files, NodeId) { return my_storage(files, "/data"); };
  Simulation cluster(options, machines, storage);
  cluster.crash_at_file_call(NodeId{2}, 3);  // the power fails during a write
  // end of sample
}

void check_storage(const ConformanceReport& report) {
  // sample: storage_conformance.hpp
  run_storage_conformance([] {
    auto folder = std::make_shared<TemporaryFolder>();
    StorageMedium medium;
    medium.make = [folder] { return std::make_unique<MyStorage>(folder->path()); };
    return medium;
  }, report);
  // end of sample
  // sample: storage_conformance.hpp 2
  run_file_storage_conformance(
      [](FileSystem& files) { return std::make_unique<MyStorage>(files, "data"); }, report);
  // end of sample
  // sample: storage_conformance.hpp 3
  run_crash_state_conformance(
      [](FileSystem& files) { return std::make_unique<MyStorage>(files, "data"); }, CrashStateBounds{}, report);
  // end of sample
}

void check_transport(const ConformanceReport& report) {
  // sample: transport_conformance.hpp
  TransportConformanceSetup setup;
  setup.members = {{NodeId{1}, "127.0.0.1:7001"}, {NodeId{2}, "127.0.0.1:7002"}, {NodeId{3}, "127.0.0.1:7003"}};
  setup.endpoint = [](NodeId self, const std::vector<Peer>& members) { return make_my_transport(self, members); };
  run_transport_conformance(setup, report);
  // end of sample
}
