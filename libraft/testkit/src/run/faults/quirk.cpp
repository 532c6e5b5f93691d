#include "run/faults/quirk.hpp"

#include "checks/serving_check.hpp"

#include <string>
#include <utility>

namespace libraft::testkit {
namespace {

class QuirkyMachine final : public StateMachine {
 public:
  QuirkyMachine(std::unique_ptr<StateMachine> machine, NodeId id, Quirk& quirk, bool seems_durable)
      : machine_(std::move(machine)), id_(id), quirk_(quirk), seems_durable_(seems_durable) {}

  void apply(ApplyBatch& batch) override {
    machine_->apply(batch);
    if (quirk_.kind == Quirk::Kind::none) return;
    for (AppliedCommand& command : batch) {
      if (!quirk_.since) quirk_.since = command.id().index;
      if (quirk_.kind == Quirk::Kind::replies) command.reply("the quirk of node " + std::to_string(id_.value));
    }
  }
  std::optional<std::uint64_t> replica_digest() override {
    const std::optional<std::uint64_t> digest = machine_->replica_digest();
    return digest && quirk_.since && quirk_.kind == Quirk::Kind::digest ? std::optional(*digest + id_.value) : digest;
  }
  std::error_code restore(SnapshotReader& snapshot) override {
    if (quirk_.fails_restore) return injected_restore_error();
    quirk_ = {};
    return machine_->restore(snapshot);
  }
  std::unique_ptr<SnapshotTask> begin_snapshot() override { return machine_->begin_snapshot(); }
  Result<Bytes> query(std::string_view request) override { return machine_->query(request); }
  [[nodiscard]] std::optional<LogIndex> durable_index() const override {
    const std::optional<LogIndex> durable = machine_->durable_index();
    return !durable && seems_durable_ ? LogIndex{} : durable;
  }
  DurableState* durable_state() override { return machine_->durable_state(); }

 private:
  const std::unique_ptr<StateMachine> machine_;
  const NodeId id_;
  Quirk& quirk_;
  const bool seems_durable_;
};

}  // namespace

std::unique_ptr<StateMachine> with_quirk(std::unique_ptr<StateMachine> machine, NodeId id, Quirk& quirk,
                                         bool seems_durable) {
  return std::make_unique<QuirkyMachine>(std::move(machine), id, quirk, seems_durable);
}

}  // namespace libraft::testkit
