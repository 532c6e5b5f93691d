// Runs a state machine in a simulated cluster with arbitrary bytes, across snapshots, their transfer and restarts.
#pragma once

#include <libraft/state_machine.hpp>
#include <libraft/storage/memory_storage.hpp>
#include <libraft/testkit/simulate.hpp>
#include <libraft/testkit/simulation.hpp>

#include <array>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace libraft::test {

inline void demand(bool holds, const std::string& otherwise) {
  if (!holds) throw std::runtime_error(otherwise);
}

inline std::string saved_state(StateMachine& machine) {
  struct Sink final : SnapshotSink {
    std::error_code write(std::string_view more) override {
      bytes += more;
      return {};
    }
    std::string bytes;
  } sink;
  demand(!machine.begin_snapshot()->save(sink, StopFlag()), "the state cannot be saved");
  return sink.bytes;
}

/// The parts of a well-formed command.
struct Fields {
  std::string key;  ///< one of a few, so that commands meet
  std::string value;
  std::uint64_t number = 0;  ///< about as high as the indexes of the log
};

struct Subject {
  /// Is called for each start of a node, and with the id zero for the reference.
  std::function<std::unique_ptr<StateMachine>(NodeId)> machine;
  std::function<std::string(const Fields&)> command;
  std::function<std::string(StateMachine&, NodeId)> state = [](StateMachine& it, NodeId) { return saved_state(it); };
  /// An unknown command fails the node on purpose, because a newer release may understand it.
  bool fails_at_unknown_command = false;
  bool has_stable_replies = true;
};

/// Notes the times of the commands, so that the reference can get the same ones.
struct TimeNoter final : StateMachine {
  TimeNoter(std::unique_ptr<StateMachine> inner, std::map<LogIndex, WallTime>& noted)
      : machine(std::move(inner)), times(noted) {}

  void apply(ApplyBatch& batch) override {
    for (const AppliedCommand& command : batch) times[command.id().index] = command.time();
    machine->apply(batch);
  }
  std::unique_ptr<SnapshotTask> begin_snapshot() override { return machine->begin_snapshot(); }
  std::error_code restore(SnapshotReader& snapshot) override { return machine->restore(snapshot); }
  [[nodiscard]] std::optional<LogIndex> durable_index() const override { return machine->durable_index(); }
  std::optional<std::uint64_t> replica_digest() override { return machine->replica_digest(); }
  DurableState* durable_state() override { return machine->durable_state(); }

  const std::unique_ptr<StateMachine> machine;
  std::map<LogIndex, WallTime>& times;
};

/// One run. It compares the nodes with a reference, which gets the same commands but never restores a snapshot.
class AnyBytesRun {
 public:
  AnyBytesRun(Subject subject, std::uint64_t seed)
      : subject_(std::move(subject)),
        random_(seed, 0),
        reference_(subject_.machine({})),
        cluster_(
            options_of(seed), [this](NodeId id) { return make_machine(id); }, memory_storages()) {
    for (std::string& key : keys_) key = any_bytes();
  }

  /// Throws at the first violation.
  void run() {
    restart_all();
    for (int round = 0; round < 2; ++round) {
      const NodeId late{cluster_.leader().value % kNodes.size() + 1};
      cluster_.crash(late);
      cluster_.run_for(std::chrono::seconds(3));  // the leader keeps no entries for a silent follower
      write(20);
      for (const NodeId id : kNodes) {
        if (id != late) take_snapshot(id);
      }
      cluster_.start(late);
      compare();
      demand(cluster_.metrics(late).snapshots_installed > 0, "no snapshot was sent");
      write(5);
      restart_all();
    }
    if (subject_.fails_at_unknown_command) send_unknown_command();
  }

 private:
  static constexpr std::array<NodeId, 3> kNodes{{{1}, {2}, {3}}};
  static constexpr std::chrono::seconds kTimeout{60};

  [[nodiscard]] testkit::SimulationOptions options_of(std::uint64_t seed) const {
    testkit::SimulationOptions options;
    options.seed = seed;
    options.core.trailing_entries = 0;
    options.adjust = [this](NodeId, NodeOptions& node) {
      node.stamps_commands = true;
      if (!subject_.has_stable_replies) node.on_different_replies = OnDivergence::ignore;
    };
    return options;
  }

  std::unique_ptr<StateMachine> make_machine(NodeId id) {
    auto machine = subject_.machine(id);
    machines_[id] = machine.get();
    return std::make_unique<TimeNoter>(std::move(machine), times_);
  }

  /// Prefers short texts, and the bytes that formats give a meaning.
  std::string any_bytes() {
    using namespace std::string_view_literals;
    constexpr auto kSpecial = "\0\n\r\t =\"'\\-09\xff"sv;
    std::string bytes;
    for (auto left = random_.below(random_.below(8) == 0 ? 2000 : 8); left > 0; --left) {
      bytes += random_.below(2) == 0 ? kSpecial[random_.below(kSpecial.size())] : static_cast<char>(random_.draw());
    }
    return bytes;
  }

  void wait_until(const std::function<bool()>& condition, const std::string& otherwise) {
    const bool holds = cluster_.run_until(condition, kTimeout);
    for (const NodeId id : kNodes) {
      if (const auto failure = cluster_.status(id).failure)
        throw std::runtime_error("a node failed: " + failure->reason);
    }
    demand(holds, otherwise);
  }

  void write(int count) {
    for (; count > 0; --count) {
      const Fields fields{keys_[random_.below(keys_.size())], any_bytes(), random_.below(60)};
      const bool is_raw = !subject_.fails_at_unknown_command && random_.below(3) == 0;
      const Bytes command(is_raw ? fields.value : subject_.command(fields));
      applied_.reset();
      cluster_.submit(cluster_.leader(), command, {}, [this](std::error_code error, Applied applied) {
        if (!error) applied_ = std::move(applied);
      });
      wait_until([this] { return applied_.has_value(); }, "a command was not confirmed");
      last_ = {applied_->index, cluster_.status(cluster_.leader()).term};
      ApplyBatch batch({{last_, command, times_.at(last_.index)}}, last_);
      reference_->apply(batch);
      demand(!subject_.has_stable_replies || batch.begin()->take_reply() == applied_->reply, "a reply differs");
    }
  }

  void take_snapshot(NodeId id) {
    wait_until([&] { return cluster_.status(id).applied >= last_.index; }, "a node does not catch up");
    is_saved_ = false;
    cluster_.take_snapshot(id, kTimeout, [this](std::error_code error, LogId) { is_saved_ = !error; });
    wait_until([this] { return is_saved_; }, "a snapshot was not taken");
  }

  void restart_all() {
    for (const NodeId id : kNodes) cluster_.crash(id);
    cluster_.start_all();
    wait_until([this] { return cluster_.leader() != NodeId{}; }, "no node leads");
    compare();
  }

  void compare() {
    cluster_.run_for(std::chrono::seconds(1));
    for (const NodeId id : kNodes) {
      wait_until([&] { return cluster_.status(id).applied >= last_.index; }, "a node does not catch up");
      StateMachine& machine = *machines_.at(id);
      demand(subject_.state(machine, id) == subject_.state(*reference_, {}), "a state differs");
      demand(machine.replica_digest() == reference_->replica_digest(), "a digest differs");
      if (!subject_.has_stable_replies) continue;
      for (const std::string& key : keys_) {
        const auto answer = machine.query(key), expected = reference_->query(key);
        demand(answer.error() == expected.error() && (!answer || *answer == *expected), "an answer differs");
      }
    }
  }

  void send_unknown_command() {
    const NodeId leader = cluster_.leader();
    cluster_.submit(leader, Bytes(any_bytes()), {}, [](std::error_code, const Applied&) {});
    const auto has_failed = [&] {
      const auto failure = cluster_.status(leader).failure;
      return failure && failure->error == errc::state_machine_failed;
    };
    demand(cluster_.run_until(has_failed, kTimeout), "an unknown command does not fail the node");
  }

  Subject subject_;
  testkit::Random random_;
  std::array<std::string, 8> keys_;
  std::unique_ptr<StateMachine> reference_;
  std::map<NodeId, StateMachine*> machines_;  // of the latest starts
  std::map<LogIndex, WallTime> times_;
  std::optional<Applied> applied_;
  bool is_saved_ = false;
  LogId last_;  // of the latest command
  testkit::Simulation cluster_;
};

}  // namespace libraft::test
