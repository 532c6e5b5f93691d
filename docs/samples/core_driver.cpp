// Runs the Raft protocol by hand: three nodes in one thread, with a simulated clock and network.
#include <libraft/core.hpp>
#include <libraft/storage/memory_storage.hpp>

#include <algorithm>
#include <deque>
#include <iostream>
#include <string>
#include <utility>

using Network = std::deque<libraft::Message>;

libraft::CoreOptions core_options() {
  return {.snapshot_after_bytes = 0};  // this driver takes no snapshots
}

// sample: driver
class Driver {
 public:
  Driver(const libraft::Identity& self, const libraft::Configuration& members, Network& network)
      : self_(self), network_(network), core_(core_options(), recover(members)) {}

  // Passes an event to the core, and then the events that result from carrying out its effects.
  void handle(libraft::TimePoint now, libraft::Event event) {
    events_.push_back(std::move(event));
    while (!events_.empty()) {
      core_.step(now, events_.front(), effects_);
      events_.pop_front();
      carry_out();
    }
  }

  const libraft::Core& core() const { return core_; }
  const std::string& applied() const { return applied_; }

 private:
  libraft::CoreStart recover(const libraft::Configuration& members) {
    auto recovered = storage_->open().value();
    if (!recovered) {  // the storage is empty: this is a new node
      check(storage_->format(self_, members));
      recovered = storage_->open().value();
    }
    libraft::CoreStart start;
    start.recovered = *std::move(recovered);
    start.seed = self_.node.value;  // different on each node, so that elections do not collide
    return start;
  }

  void carry_out() {
    if (const auto& write = effects_.persist) {
      check(storage_->write({.hard_state = write->hard_state,
                             .truncate_from = write->truncate_from,
                             .new_start = write->new_start,
                             .entries = write->entries.view()}));
      events_.push_back(libraft::Persisted{write->id});
    }
    // The write above has returned, so every message may leave now.
    for (auto& outgoing : effects_.messages) {
      libraft::Routing& route = outgoing.message.route;  // it has the ids of both nodes
      route.cluster = self_.cluster;
      route.group = self_.group;
      route.from_incarnation = self_.incarnation;
      network_.push_back(std::move(outgoing.message));
    }
    for (const auto& read : effects_.log_reads) {
      auto entries = storage_->read(read.first, read.last, read.bytes_max);
      libraft::LogRead answer{read.id, entries.error(), {}};
      if (entries) answer.entries = libraft::Entries(*std::move(entries));
      events_.push_back(std::move(answer));
    }
    for (const auto& entries : effects_.apply) {
      for (const auto& entry : entries) {
        if (entry.kind == libraft::EntryKind::command) applied_ += entry.data.view();
      }
      events_.push_back(libraft::EntriesApplied{entries.back().id.index});
    }
  }

  static void check(std::error_code error) {
    if (error) throw std::system_error(error);  // after a failed write, this node must not continue
  }

  libraft::Identity self_;
  Network& network_;
  std::unique_ptr<libraft::Storage> storage_ = libraft::memory_storage();
  libraft::Core core_;
  libraft::Effects effects_;
  std::deque<libraft::Event> events_;
  std::string applied_;
};
// end of sample

int main() {
  libraft::Configuration members;
  members.voters = {{{1}, ""}, {{2}, ""}, {{3}, ""}};
  Network network;
  std::deque<Driver> nodes;
  for (std::uint64_t id = 1; id <= 3; ++id) {
    nodes.emplace_back(libraft::Identity{{1}, {}, {id}, {id}}, members, network);
  }

  libraft::TimePoint now;
  bool is_proposed = false;
  const auto is_done = [](const Driver& node) { return node.applied() == "hello"; };
  while (!std::all_of(nodes.begin(), nodes.end(), is_done)) {
    // Move the clock to the next deadline.
    now = libraft::kNever;
    for (const Driver& node : nodes) now = std::min(now, node.core().next_deadline());
    for (Driver& node : nodes) node.handle(now, libraft::TimeAdvanced{});

    // Deliver all messages, including the replies.
    while (!network.empty()) {
      libraft::Message message = std::move(network.front());
      network.pop_front();
      nodes[message.route.to.value - 1].handle(now, libraft::MessageReceived{std::move(message)});
    }

    for (Driver& node : nodes) {
      if (node.core().status().role == libraft::Role::leader && !std::exchange(is_proposed, true)) {
        node.handle(now, libraft::Propose{{libraft::Bytes("hello")}, {}});
      }
    }
  }
  std::cout << "all three nodes applied the command\n";
  return 0;
}
