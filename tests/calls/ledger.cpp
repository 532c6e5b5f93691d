#include "calls/ledger.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <stdexcept>
#include <thread>
#include <utility>

namespace libraft::test::calls {
namespace {

/// A thread of a busy machine may get a result this late.
constexpr std::chrono::seconds kLatenessMax{5};

std::uint64_t id_in(std::string_view command) {
  return std::stoull(std::string(command));
}

class LedgerMachine final : public StateMachine {
 public:
  LedgerMachine(std::shared_ptr<Ledger> ledger, GroupId group) : ledger_(std::move(ledger)), group_(group) {}

  void apply(ApplyBatch& batch) override {
    std::this_thread::sleep_until(ledger_->paused_until.load());
    for (AppliedCommand& command : batch) command.reply(ledger_->on_executed(group_, command));
  }
  Result<Bytes> query(std::string_view request) override {
    if (request == "throw") throw std::runtime_error("a bad query");
    return Bytes(request);
  }
  std::unique_ptr<SnapshotTask> begin_snapshot() override { return snapshot_of(Bytes("state")); }
  std::error_code restore(SnapshotReader&) override { return {}; }

 private:
  const std::shared_ptr<Ledger> ledger_;
  const GroupId group_;
};

}  // namespace

std::unique_ptr<StateMachine> machine_of(std::shared_ptr<Ledger> ledger, GroupId group) {
  return std::make_unique<LedgerMachine>(std::move(ledger), group);
}

std::uint64_t Ledger::begin(Call call) {
  const std::lock_guard lock(mutex_);
  const std::uint64_t id = call.id = calls_.size() + 1;
  call.acknowledged = groups_[call.group].acknowledged;
  call.begun_at = Clock::now();
  if (call.order) call.place = ++call.order->begun;
  if (call.place == 1) ++clients_;
  if (call.order && call.kind == Call::Kind::command) call.predecessor = std::exchange(call.order->last_command, id);
  calls_.emplace(id, std::move(call));
  ++open_;
  return id;
}

std::string Ledger::on_executed(GroupId group, const AppliedCommand& command) {
  const std::lock_guard lock(mutex_);
  Call& call = calls_.at(id_in(command.command()));
  const LogIndex index = command.id().index;
  if (call.group != group) report(call, "runs in another group");
  if (call.executed_at != LogIndex{} && call.executed_at != index) report(call, "is executed twice");
  call.executed_at = index;
  groups_[group].executed[index] = call.id;
  if (call.predecessor != 0) {
    const LogIndex before = calls_.at(call.predecessor).executed_at;
    if (before == LogIndex{} || before > index) report(call, "is executed before its predecessor");
  }
  return reply_to(call.id);
}

std::string Ledger::reply_to(std::uint64_t id) const {
  return std::to_string(id).append(reply_bytes_, ' ');
}

void Ledger::end(std::uint64_t id, std::error_code error, const Applied& result) {
  const std::lock_guard lock(mutex_);
  Call& call = calls_.at(id);
  if (call.order) judge_order(call, error, result.index);
  if (!judge_end(call, error)) return;
  if (call.kind == Call::Kind::command) {
    if (call.executed_at != result.index) report(call, "succeeds, but was not executed at that index");
    if (result.reply.view() != reply_to(id)) report(call, "gets another reply");
    LogIndex& acknowledged = groups_[call.group].acknowledged;
    acknowledged = std::max(acknowledged, result.index);
  } else if (result.reply.view() != std::to_string(id)) {
    report(call, "gets another answer");
  } else if (call.kind == Call::Kind::query && result.index < call.acknowledged) {
    report(call, "is not linearizable");
  }
}

void Ledger::end(std::uint64_t id, std::error_code error, const CommandBatch& batch) {
  const std::lock_guard lock(mutex_);
  Call& call = calls_.at(id);
  if (!judge_end(call, error)) return;
  const std::map<LogIndex, std::uint64_t>& executed = groups_[call.group].executed;
  const auto is_same = [](const auto& known, const CommittedCommand& given) {
    return known.first == given.id.index && known.second == id_in(given.command.view());
  };
  if (batch.next < call.from || !std::equal(executed.lower_bound(call.from), executed.lower_bound(batch.next),
                                            batch.commands.begin(), batch.commands.end(), is_same)) {
    report(call, "gets other commands than were executed");
  }
}

bool Ledger::judge_end(Call& call, std::error_code error) {
  std::exchange(call.has_ended, true) ? report(call, "ends twice") : static_cast<void>(--open_);
  if (Clock::now() > call.begun_at + call.timeout + kLatenessMax) report(call, "ends after its timeout");
  if (error == errc::reply_expired || error == errc::session_expired)
    report(call, "loses its reply: " + error.message());
  if (error == errc::interrupted && call.member == draining_) report(call, "is not drained");
  call.is_refused = error && error != condition::outcome_unknown;
  succeeded_ += error ? 0u : 1u;
  return !error;
}

void Ledger::judge_order(const Call& call, std::error_code error, LogIndex index) {
  Order& order = *call.order;
  if (call.place != ++order.ended) report(call, "ends out of order");
  if (!error && index < std::exchange(order.seen, std::max(order.seen, index))) report(call, "sees an older state");
  const bool is_early = error == errc::overloaded && Clock::now() < call.begun_at + call.timeout / 2;
  if (error && !order.has_failed && (is_early || !has_faults_)) report(call, "does not wait: " + error.message());
  order.has_failed = order.has_failed || error;
}

void Ledger::expect_drain_of(std::uint64_t member) {
  const std::lock_guard lock(mutex_);
  draining_ = member;
}

void Ledger::report(const std::string& violation) {
  const std::lock_guard lock(mutex_);
  violations_.push_back(violation);
}

void Ledger::report(const Call& call, const std::string& violation) {
  constexpr std::size_t kReportsMax = 5;
  if (violations_.size() >= kReportsMax) return;
  const char* const kind = call.kind == Call::Kind::command ? "command"
                           : call.kind == Call::Kind::feed  ? "read"
                                                            : "query";
  violations_.push_back(fmt::format("{} {} on member {} ({}) {}", kind, call.id, call.member, call.way, violation));
}

LogIndex Ledger::acknowledged(GroupId group) {
  const std::lock_guard lock(mutex_);
  return groups_[group].acknowledged;
}

std::uint64_t Ledger::spare_entries(GroupId group, LogIndex after, LogIndex last) {
  const std::lock_guard lock(mutex_);
  std::uint64_t count = 0;
  for (LogIndex index = next(after); index <= last; index = next(index))
    count += 1 - groups_[group].executed.count(index);
  return count;
}

std::uint64_t Ledger::succeeded() {
  const std::lock_guard lock(mutex_);
  return succeeded_;
}

std::uint64_t Ledger::clients() {
  const std::lock_guard lock(mutex_);
  return clients_;
}

std::vector<std::string> Ledger::violations() {
  const std::lock_guard lock(mutex_);
  for (const auto& [id, call] : calls_) {
    if (!call.has_ended) report(call, "never ends");
    if (call.is_refused && call.executed_at != LogIndex{}) report(call, "is refused, but executed");
  }
  return violations_;
}

}  // namespace libraft::test::calls
