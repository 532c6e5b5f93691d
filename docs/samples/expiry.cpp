// A lease that expires by the time of commands: in the simulator with wrong clocks, and on an idle node.
#include <libraft/libraft.hpp>
#include <libraft/storage/memory_storage.hpp>
#include <libraft/testkit/simulate.hpp>

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

using namespace std::chrono_literals;

struct Lease final : libraft::StateMachine {
  // sample: apply
  void apply(libraft::ApplyBatch& batch) override {
    for (auto& command : batch) {  // "acquire NAME", or "tick"
      if (command.time() >= until) holder.clear();
      if (command.command().starts_with("acquire ")) {
        const std::string_view name = command.command().substr(8);
        if (holder.empty()) holder = name;
        if (holder == name) until = command.time() + 2s;
      }
      command.reply(holder);
    }
  }

  std::string holder;  // both belong into the snapshot
  libraft::WallTime until;
  // end of sample

  libraft::Result<libraft::Bytes> query(std::string_view) override {
    return libraft::Bytes(holder);  // without a look at `until` or a clock
  }

  std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override {
    return libraft::snapshot_of(libraft::Bytes(std::to_string(until.time_since_epoch().count()) + ' ' + holder));
  }
  std::error_code restore(libraft::SnapshotReader& snapshot) override {
    const auto saved = libraft::read_all(snapshot, 2u << 20);
    if (!saved) return saved.error();
    const std::string text(saved->view());
    until = libraft::WallTime(libraft::WallTime::duration(std::stoll(text)));
    holder = text.substr(text.find(' ') + 1);
    return {};
  }
};

bool passes_simulation() {
  libraft::testkit::Service service;
  service.machine = [] { return std::make_unique<Lease>(); };
  service.command = [](libraft::testkit::Random& random, std::uint64_t number) {
    return libraft::Bytes((random.below(2) == 0 ? "acquire " : "tick ") + std::to_string(number));
  };
  service.query = [](libraft::testkit::Random&) { return std::string("who holds it?"); };
  service.stamps_commands = libraft::testkit::Stamps::always;
  service.memory = libraft::memory_storages;
  const std::vector<std::string> faults{"clock.wall", "process.crash", "request.transfer"};
  const auto report = libraft::testkit::simulate(service, {.seeds = 5, .jobs = 1, .faults = faults, .seconds = 20});
  for (const auto& run : report.violations) std::cerr << run.invariant << ": " << run.sentence << '\n';
  return report.violations.empty() && report.requests > 0;
}

bool expires_while_idle(const std::string& folder) {
  libraft::NodeSetup setup{.id = {1}, .folder = folder, .members = {{{1}, "127.0.0.1:0"}}};
  setup.adjust = [](libraft::NodeOptions& options) { options.stamps_commands = true; };
  const auto node = libraft::start_node(setup, std::make_unique<Lease>()).value();

  // sample: tick
  const libraft::LeaderJob job = node->while_leading([&node](const libraft::Leadership& leadership) {
    while (leadership.wait(500ms)) {
      const auto holder = node->query("", {.consistency = libraft::Consistency::local});
      if (holder && !holder->reply.empty()) static_cast<void>(node->submit("tick"));
    }
  });
  // end of sample

  libraft::Applied seen = node->submit("acquire ada").value();
  if (seen.reply.view() != "ada") return false;
  for (int ticks = 0; ticks < 20 && !seen.reply.empty(); ++ticks) {
    if (!node->wait_applied({seen.index.value + 1}, 10s)) return false;
    seen = node->query("").value();
  }
  return seen.reply.empty();
}

int main() {
  std::string folder = std::filesystem::temp_directory_path() / "libraft-sample-XXXXXX";
  if (::mkdtemp(folder.data()) == nullptr) return EXIT_FAILURE;
  const bool has_expired = expires_while_idle(folder);
  std::filesystem::remove_all(folder);
  return has_expired && passes_simulation() ? EXIT_SUCCESS : EXIT_FAILURE;
}
