// The samples in docs/using/embedding.md: an address book, on a cluster of one node.
#include <libraft/libraft.hpp>
#include <libraft/storage/memory_storage.hpp>
#include <libraft/transport/local_transport.hpp>

#include <asio/bind_executor.hpp>
#include <asio/strand.hpp>
#include <asio/thread_pool.hpp>
#include <asio/use_future.hpp>

#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <format>
#include <future>
#include <iostream>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

using namespace std::chrono_literals;

namespace {

// sample: state machine
// A command is "name=address". A query is a name, and the answer is its address.
class AddressBook final : public libraft::StateMachine {
 public:
  void apply(libraft::ApplyBatch& batch) override {
    for (libraft::AppliedCommand& command : batch) {
      command.reply(store(command.command()) ? "ok" : "malformed");  // every node gives the same reply
    }
  }

  libraft::Result<libraft::Bytes> query(std::string_view name) override {
    const auto found = addresses_.find(std::string(name));
    return libraft::Bytes(found == addresses_.end() ? "" : found->second);
  }

  std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override {
    std::string state;
    for (const auto& [name, address] : addresses_) {
      // An address may contain any byte, so a record has its size in front instead of a separator behind it.
      const std::string record = name + '=' + address;
      state += std::to_string(record.size()) + ' ' + record;
    }
    return libraft::snapshot_of(libraft::Bytes(std::move(state)));
  }

  std::error_code restore(libraft::SnapshotReader& snapshot) override {
    addresses_.clear();
    for (libraft::SnapshotScanner from(snapshot); from.remaining() > 0;) {
      const auto size = from.number(' ');
      if (!size) return size.error();
      const auto record = from.bytes(*size);
      if (!record) return record.error();
      if (!store(*record)) return libraft::errc::corrupt_data;
    }
    return {};
  }

 private:
  bool store(std::string_view text) {
    const auto equals = text.find('=');
    if (equals == std::string_view::npos) return false;
    addresses_[std::string(text.substr(0, equals))] = text.substr(equals + 1);
    return true;
  }

  std::map<std::string, std::string> addresses_;
};
// end of sample

// sample: observer
class ConsoleObserver final : public libraft::Observer {
 public:
  void on_event(const libraft::NodeEvent& event) noexcept override {
    if (const auto* changed = std::get_if<libraft::LeaderChanged>(&event)) {
      const std::string leader = changed->leader ? std::format("node {}", *changed->leader) : "nobody";
      std::cout << std::format("term {}: {} leads\n", changed->term, leader);
    }
  }
};
// end of sample

// sample: outcomes
enum class Outcome { done, not_done, unknown };

Outcome set_address(libraft::RaftNode& node, const std::string& name, const std::string& address) {
  const libraft::Result<libraft::Applied> applied = node.submit(name + '=' + address);
  if (applied) return Outcome::done;  // applied->reply is the reply of the state machine
  return applied.error() == libraft::condition::outcome_unknown ? Outcome::unknown : Outcome::not_done;
}
// end of sample

bool propose(libraft::RaftNode& node) {
  // sample: propose
  const libraft::Result<libraft::Applied> applied = node.propose("bob=b:1");
  if (!applied && applied.error() == libraft::condition::redirect) {
    if (const auto leader = node.leader()) std::cerr << std::format("Send this command to node {}\n", *leader);
  }
  // end of sample
  return applied.has_value();
}

// sample: read
std::string address_of(libraft::RaftNode& node, std::string_view name) {
  const auto answer = node.query(name);  // linearizable
  return answer ? std::string(answer->reply.view()) : std::format("error: {}", answer.failure());
}

std::string local_address_of(libraft::RaftNode& node, std::string_view name) {
  return node.query(name, {.consistency = libraft::Consistency::local})
      .transform([](const libraft::Applied& answer) { return std::string(answer.reply.view()); })
      .value_or("unknown");
}
// end of sample

bool is_seen_here(libraft::RaftNode& here, const libraft::Applied& written_elsewhere) {
  return here.wait_applied(written_elsewhere.index, 3s).has_value();
}

void asynchronous(libraft::RaftNode& node, asio::thread_pool& pool) {
  std::future<libraft::Applied> later = node.async_submit("carol=c:1", asio::use_future);
  std::cout << std::format("entry {}\n", later.get().index);  // get() throws std::system_error on an error

  // sample: callback
  auto strand = asio::make_strand(pool.get_executor());
  node.async_submit("dave=d:1", asio::bind_executor(strand, [](std::error_code error, const libraft::Applied& applied) {
                      if (error) std::cout << "no confirmation: " << error.message() << '\n';
                      if (!error) std::cout << std::format("entry {}\n", applied.index);
                    }));
  pool.join();  // waits until the handler has run
  // end of sample
}

void print_status(const libraft::RaftNode& node) {
  const libraft::Status status = node.status();
  std::cout << std::format("{}, {} in term {}, committed {}, applied {}\n", status.state, status.role, status.term,
                           status.commit, status.applied);
  if (status.failure) std::cout << std::format("failed: {}\n", *status.failure);
}

bool use_own_components() {
  // sample: create
  libraft::NodeOptions options{
      .cluster = {42},  // the node ignores messages from other clusters
      .id = {1},
      .bootstrap = libraft::Configuration{.voters = {{{1}, "node-1:7000"}}},  // the first members
  };

  const libraft::LocalNetwork network;
  libraft::Components components{
      .transport = network.endpoint(options.id),
      .storage = libraft::memory_storage(),
      .state_machine = std::make_unique<AddressBook>(),
  };

  asio::thread_pool pool(4);
  const auto executors = libraft::Executors::all_on(pool.get_executor());
  const auto node = libraft::RaftNode::create(std::move(options), std::move(components), executors).value();
  if (const std::error_code error = node->start()) throw std::system_error(error);  // Status::failure says more
  // end of sample
  return node->wait_leader(10s) && propose(*node) && !node->stop();
}

int serve(const std::string& folder) {
  asio::thread_pool pool(2);
  const libraft::NodeId id{1};
  const std::vector<libraft::Peer> members{{id, "127.0.0.1:0"}};
  // sample: start
  libraft::NodeSetup setup{.id = id, .folder = folder, .members = members};
  setup.adjust = [](libraft::NodeOptions& options) { options.cluster = {42}; };  // each cluster has its own id
  // end of sample
  setup.observer = std::make_shared<ConsoleObserver>();
  // sample: start
  auto started = libraft::start_node(setup, std::make_unique<AddressBook>());
  if (!started) {
    std::cerr << "can't start: " << started.reason() << '\n';
    return EXIT_FAILURE;
  }
  const std::unique_ptr<libraft::RaftNode> node = std::move(started).value();
  // end of sample

  bool is_right = node->wait_leader(10s) && set_address(*node, "alice", "a:1") == Outcome::done;
  is_right = is_right && address_of(*node, "alice") == "a:1" && local_address_of(*node, "alice") == "a:1";
  asynchronous(*node, pool);
  is_right = is_right && address_of(*node, "dave") == "d:1";
  const auto written = node->submit("erin=e:1");
  is_right = is_right && written && is_seen_here(*node, *written);
  print_status(*node);

  const std::error_code error = node->stop({
      .transfer_timeout = 500ms,  // for handing leadership over
      .drain_timeout = 500ms,     // for completing requests in flight
  });
  if (error) std::cerr << error.message() << '\n';
  return is_right ? EXIT_SUCCESS : EXIT_FAILURE;
}

}  // namespace

int main() {
  std::string folder = std::filesystem::temp_directory_path() / "libraft-sample-XXXXXX";
  if (::mkdtemp(folder.data()) == nullptr) return EXIT_FAILURE;
  const int status = serve(folder);
  std::filesystem::remove_all(folder);
  return use_own_components() ? status : EXIT_FAILURE;
}
