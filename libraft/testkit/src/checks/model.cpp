#include "checks/model.hpp"

#include <utility>

namespace libraft::testkit {

std::vector<Execution> executions_of(const ApplyBatch& batch) {
  std::vector<Execution> all;
  for (const AppliedCommand& each : batch)
    all.push_back({each.id(), batch.state_machine_version(), each.bytes(), each.optional_time()});
  if (all.empty() || all.back().id != batch.last()) all.push_back({batch.last(), batch.state_machine_version()});
  return all;
}

Bytes execute(StateMachine& machine, const Execution& execution) {
  std::vector<AppliedCommand> commands;
  if (execution.command) commands.emplace_back(execution.id, *execution.command, execution.time);
  ApplyBatch batch(std::move(commands), execution.id, execution.version);
  machine.apply(batch);
  return execution.command ? batch.begin()->take_reply() : Bytes();
}

std::unique_ptr<Model> make_model(const Service& service) {
  if (service.key_value) return std::make_unique<KeyValueModel>(*service.key_value);
  return std::make_unique<ReplayModel>([&service](FileSystem& files) {
    return service.model ? service.model() : service.machine ? service.machine() : service.durable_machine(files);
  });
}

Bytes ReplayModel::add(Execution execution) {
  log_.push_back(std::move(execution));
  while (applied_ + 1 < log_.size()) execute(*machine_, log_[applied_++]);
  return execute(*machine_, log_[applied_++]);
}

Result<Bytes> ReplayModel::query(LogIndex index, std::string_view request) {
  if (has_passed(index)) {
    machine_.reset();
    machine_ = make_(files_.emplace());
    applied_ = 0;
  }
  while (applied_ < log_.size() && log_[applied_].id.index <= index) execute(*machine_, log_[applied_++]);
  return machine_->query(request);
}

Bytes KeyValueModel::apply(LogId id, const Bytes& command) {
  KeyValueChange change = language_.change_of(command.view());
  if (change.key.empty()) return language_.reply_to(change, nullptr);
  std::vector<Version>& versions = versions_[change.key];
  const std::string* before = versions.empty() || !versions.back().value ? nullptr : &*versions.back().value;
  Bytes reply = language_.reply_to(change, before);
  versions.push_back({id.index, std::move(change.value)});
  return reply;
}

Result<Bytes> KeyValueModel::query(LogIndex index, std::string_view request) {
  return language_.answer_to(value_at(language_.key_of(request), index));
}

const std::string* KeyValueModel::value_at(const std::string& key, LogIndex index) const {
  const auto versions = versions_.find(key);
  if (versions == versions_.end()) return nullptr;
  const auto later = std::partition_point(versions->second.begin(), versions->second.end(),
                                          [index](const Version& version) { return version.index <= index; });
  if (later == versions->second.begin()) return nullptr;
  const Version& version = *std::prev(later);
  return version.value ? &*version.value : nullptr;
}

}  // namespace libraft::testkit
