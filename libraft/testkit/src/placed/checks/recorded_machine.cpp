#include "placed/checks/recorded_machine.hpp"

#include "base/little_endian.hpp"
#include "checks/serving_check.hpp"

#include <libraft/error.hpp>

#include <iterator>
#include <span>
#include <utility>
#include <vector>

namespace libraft::testkit::placed {
namespace {

constexpr std::string_view kWriteTag = "\x01wri";
constexpr std::string_view kStateTag = "\x01sta";
constexpr std::size_t kTagBytes = kWriteTag.size() + sizeof(std::uint64_t);
constexpr const char* kTagFile = "/simulated_state";

std::string tag_of(std::string_view kind, std::uint64_t number) {
  std::string tag(kind);
  tag.resize(kTagBytes);
  base::put_number(tag.data() + kind.size(), number);
  return tag;
}

std::optional<std::uint64_t> number_in(std::string_view bytes, std::string_view kind) {
  const std::size_t at = bytes.find(kind);
  if (at == std::string_view::npos || bytes.size() - at < kTagBytes) return std::nullopt;
  return base::get_number(bytes, at + kind.size());
}

Bytes untagged(std::string_view command) {
  return Bytes(std::string(command.substr(kTagBytes)));
}

struct TaggedTask final : SnapshotTask {
  TaggedTask(StateId of, std::unique_ptr<SnapshotTask> given) : state(of), task(std::move(given)) {}
  std::error_code save(SnapshotSink& sink, const StopFlag& stop) override {
    const std::error_code error = sink.write(tag_of(kStateTag, state));
    return error ? error : task->save(sink, stop);
  }
  const StateId state;
  const std::unique_ptr<SnapshotTask> task;
};

class UntaggedReader final : public SnapshotReader {
 public:
  explicit UntaggedReader(SnapshotReader& reader) : reader_(reader), meta_(reader.meta()) { meta_.size -= kTagBytes; }
  [[nodiscard]] const SnapshotMeta& meta() const override { return meta_; }
  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
    return reader_.read_at(offset + kTagBytes, into);
  }

 private:
  SnapshotReader& reader_;
  SnapshotMeta meta_;
};

struct UntaggingModel final : Model {
  explicit UntaggingModel(std::unique_ptr<Model> given) : model(std::move(given)) {}
  Bytes apply(LogId id, const Bytes& command) override { return model->apply(id, untagged(command.view())); }
  void use_version(std::uint32_t version, LogId since) override { model->use_version(version, since); }
  void use_time(WallTime time) override { model->use_time(time); }
  bool has_passed(LogIndex index) const override { return model->has_passed(index); }
  Result<Bytes> query(LogIndex index, std::string_view request) override { return model->query(index, request); }
  const std::unique_ptr<Model> model;
};

}  // namespace

StateId state_at(const StatesByIndex& states, LogIndex index) {
  const auto later = states.upper_bound(index);
  return later == states.begin() ? 0 : std::prev(later)->second;
}

Bytes tagged_command(std::uint64_t write, const Bytes& command) {
  return Bytes(tag_of(kWriteTag, write).append(command.view()));
}

std::optional<std::uint64_t> write_in(std::string_view entry) {
  return number_in(entry, kWriteTag);
}

std::optional<StateId> state_in(std::string_view snapshot) {
  return number_in(snapshot, kStateTag);
}

std::unique_ptr<Model> for_tagged_commands(std::unique_ptr<Model> model) {
  return std::make_unique<UntaggingModel>(std::move(model));
}

RecordedMachine::RecordedMachine(std::unique_ptr<StateMachine> machine, StateDisk* disk, Advance advance)
    : machine_(std::move(machine)), disk_(disk), advance_(std::move(advance)) {
  if (disk_ != nullptr) state_ = state_at(disk_->states, machine_->durable_index().value_or(LogIndex{}));
}

void RecordedMachine::enter(StateId state, LogIndex at) {
  state_ = state;
  if (disk_ != nullptr) disk_->states[at] = state;
}

void RecordedMachine::apply(ApplyBatch& batch) {
  std::vector<AppliedCommand> commands;
  for (const AppliedCommand& command : batch) {
    commands.emplace_back(command.id(), untagged(command.command()), command.optional_time());
    enter(advance_(state_, write_in(command.command()).value_or(0), command.id()), command.id().index);
  }
  enter(state_, batch.last().index);
  ApplyBatch inner(std::move(commands), batch.last(), batch.state_machine_version());
  machine_->apply(inner);
  auto answered = inner.begin();
  for (AppliedCommand& command : batch) command.reply((answered++)->take_reply());
}

std::unique_ptr<SnapshotTask> RecordedMachine::begin_snapshot() {
  std::unique_ptr<SnapshotTask> task = machine_->begin_snapshot();
  return task ? std::make_unique<TaggedTask>(state_, std::move(task)) : nullptr;
}

std::error_code RecordedMachine::restore(SnapshotReader& snapshot) {
  if (fails_restores_) return injected_restore_error();
  std::string tag(kTagBytes, '\0');
  for (std::size_t at = 0; at < kTagBytes;) {
    const Result<std::size_t> count = snapshot.read_at(at, std::span(tag).subspan(at));
    if (!count || *count == 0) return count ? errc::corrupt_data : count.error();
    at += *count;
  }
  const std::optional<StateId> state = state_in(tag);
  if (!state) return errc::corrupt_data;
  UntaggedReader reader(snapshot);
  const std::error_code error = machine_->restore(reader);
  if (!error) enter(*state, snapshot.meta().last.index);
  return error;
}

std::error_code RecordedMachine::capture_files(const std::string& folder) {
  if (const auto error = machine_->durable_state()->capture_files(folder)) return error;
  const auto file = transfer_folder().files->open(folder + kTagFile, OpenMode::create);
  return file ? (*file)->write_at(0, tag_of(kStateTag, state_)) : file.error();
}

std::error_code RecordedMachine::restore_files(const std::string& folder, const SnapshotMeta& snapshot) {
  if (fails_restores_) return injected_restore_error();
  const std::shared_ptr<FileSystem> files = transfer_folder().files;
  const Result<std::string> tag = read_file(*files, folder + kTagFile, kTagBytes);
  std::error_code error = tag ? files->remove(folder + kTagFile) : tag.error();
  if (!error) error = machine_->durable_state()->restore_files(folder, snapshot);
  if (!error) enter(state_in(*tag).value_or(0), snapshot.last.index);
  return error;
}

}  // namespace libraft::testkit::placed
