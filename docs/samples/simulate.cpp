// Finds a bug in a state machine: the winner of an auction depends on the order of an unordered container.
#include <libraft/storage/memory_storage.hpp>
#include <libraft/testkit/simulate.hpp>

#include <cstdint>
#include <cstdlib>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>

using libraft::Bytes;
using libraft::testkit::Random;

// A command is "<bidder> <amount>", and the reply is the leading bidder. If two bids are equal, the first should win.
// Here, the winner depends on the order of iteration.
class Auction final : public libraft::StateMachine {
 public:
  void apply(libraft::ApplyBatch& batch) override {
    for (libraft::AppliedCommand& command : batch) {
      const std::string text(command.command());
      const auto space = text.find_first_of(" \n");
      bids_[text.substr(0, space)] = std::strtoull(text.substr(space + 1).c_str(), nullptr, 10) % 4;
      command.reply(leader());
    }
  }
  std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override {
    std::string text;
    for (const auto& [bidder, amount] : bids_) text += bidder + ' ' + std::to_string(amount) + '\n';
    return libraft::snapshot_of(Bytes(std::move(text)));
  }
  std::error_code restore(libraft::SnapshotReader& snapshot) override {
    const auto text = libraft::read_all(snapshot, 1u << 20);
    if (!text) return text.error();
    bids_.clear();
    std::string_view rest = text->view();
    for (auto end = rest.find('\n'); end != std::string_view::npos; end = rest.find('\n')) {
      const auto space = rest.find(' ');
      bids_[std::string(rest.substr(0, space))] = std::stoull(std::string(rest.substr(space + 1, end - space - 1)));
      rest.remove_prefix(end + 1);
    }
    return {};
  }
  libraft::Result<Bytes> query(std::string_view) override { return Bytes(leader()); }

 private:
  std::string leader() const {
    std::string best;
    for (const auto& [bidder, amount] : bids_) {  // the bug: a restored snapshot has another order
      if (best.empty() || amount > bids_.at(best)) best = bidder;
    }
    return best;
  }
  std::unordered_map<std::string, std::uint64_t> bids_;
};

// A client for Service::client. After each of its bids, the auction must have a leader.
// sample: client
class Bidder final : public libraft::testkit::ServiceClient {
 public:
  explicit Bidder(std::uint64_t id) : name_("bidder" + std::to_string(id)) {}
  Bytes command(Random&, std::uint64_t number) override { return Bytes(name_ + ' ' + std::to_string(number)); }
  std::string on_result(const libraft::testkit::ClientResult& result) override {
    return !result.error && result.applied.reply.empty() ? "nobody leads after a bid" : "";
  }

 private:
  std::string name_;
};
// end of sample

int main(int argc, char** argv) {
  // sample: run
  libraft::testkit::Service service;
  service.machine = [] { return std::make_unique<Auction>(); };
  service.command = [](Random& random, std::uint64_t number) {
    return Bytes("bidder" + std::to_string(random.below(20)) + ' ' + std::to_string(number));
  };
  service.query = [](Random&) { return std::string("who leads?"); };
  service.memory = libraft::memory_storages;
  return libraft::testkit::simulate_main(argc, argv, service);
  // end of sample
}
