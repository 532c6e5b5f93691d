// A service of one node: exactly-once and ordered writes, a digest, and work that only the leader does.
#include <libraft/libraft.hpp>

#include <asio/use_future.hpp>

#include <cstdlib>
#include <filesystem>
#include <unordered_map>

using namespace std::chrono_literals;

struct Sum final : libraft::StateMachine {
  void apply(libraft::ApplyBatch& batch) override {
    for (auto& command : batch) command.reply(std::to_string(command.command() == "add" ? ++value : value));
  }
  std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override {
    return libraft::snapshot_of(libraft::Bytes(std::to_string(value)));
  }
  std::error_code restore(libraft::SnapshotReader& snapshot) override {
    value = std::stoi(std::string(libraft::read_all(snapshot, 100).value().view()));
    return {};
  }
  int value = 0;
};

// sample: digest
struct Accounts : libraft::StateMachine {
  void add(const std::string& name, std::uint64_t amount) {
    const auto [account, is_new] = balances.try_emplace(name, 0);
    if (!is_new) digest -= libraft::stable_hash(name, account->second);
    account->second += amount;
    digest += libraft::stable_hash(name, account->second);
  }
  std::optional<std::uint64_t> replica_digest() override { return digest; }

  std::unordered_map<std::string, std::uint64_t> balances;
  std::uint64_t digest = 0;  // restore() computes it anew
};
// end of sample

int serve(const std::string& folder) {
  const libraft::NodeId id{1};
  const std::vector<libraft::Peer> members{{id, "127.0.0.1:0"}};
  const auto node =
      libraft::start_node({.id = id, .folder = folder, .members = members}, std::make_unique<Sum>()).value();

  // sample: named
  const libraft::SubmitOptions options{
      .client = "billing-7",  // any text; it needs no registration
      .sequence = 1,          // counts the requests of this client
  };
  const auto first = node->submit("add", options).value();
  const auto again = node->submit("add", options).value();  // on any node, after any restart
  // end of sample

  // sample: ordered
  const libraft::OrderedClient client = node->ordered_client();  // or host->ordered_client(group)
  auto added = client.async_submit("add", asio::use_future);
  auto shown = client.async_submit("show", asio::use_future);  // runs after "add"
  // end of sample
  if (added.get().reply != shown.get().reply) return EXIT_FAILURE;

  // sample: leader
  const libraft::LeaderJob job = node->while_leading([&node](const libraft::Leadership& leadership) {
    while (leadership.wait(100ms)) static_cast<void>(node->propose("tick", {.only_in_term = leadership.term()}));
  });
  // end of sample
  const bool has_ticked = node->wait_applied({again.index.value + 4}, 10s).has_value();
  return has_ticked && first.reply == again.reply ? EXIT_SUCCESS : EXIT_FAILURE;
}

int main() {
  std::string folder = std::filesystem::temp_directory_path() / "libraft-sample-XXXXXX";
  if (::mkdtemp(folder.data()) == nullptr) return EXIT_FAILURE;
  const int status = serve(folder);
  std::filesystem::remove_all(folder);
  return status;
}
