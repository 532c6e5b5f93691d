#include "node/state/saved_state.hpp"

#include "base/digest.hpp"
#include "base/to_size.hpp"
#include "node/state/restoring.hpp"
#include "node/state/session_machine.hpp"
#include "node/state/snapshot_trailer.hpp"

#include <libraft/error.hpp>

#include <span>
#include <string>
#include <string_view>

namespace libraft::node {
namespace {

/// Passes the bytes on, and computes their size and digest for the snapshot's meta.
class MeasuringSink final : public SnapshotSink {
 public:
  MeasuringSink(SnapshotWriter& writer, const std::function<void(std::uint64_t)>& after_write)
      : writer_(writer), after_write_(after_write) {}

  std::error_code write(std::string_view bytes) override {
    // In pieces, so that the pauses between them also spread a state that comes in one piece.
    constexpr std::size_t kPieceBytes = 256u << 10;
    do {
      const std::string_view piece = bytes.substr(0, kPieceBytes);
      bytes.remove_prefix(piece.size());
      if (!error) error = writer_.write(piece);
      if (error) return error;
      const std::uint64_t steps = size / kStepBytes;
      size += piece.size();
      digest.update(piece);
      if (size / kStepBytes != steps && after_write_) after_write_(size);
    } while (!bytes.empty());
    return {};
  }

  std::error_code error;  ///< of the storage, not of the state machine
  std::uint64_t size = 0;
  base::Digest digest;

 private:
  static constexpr std::uint64_t kStepBytes = 16u << 10;  // a state may come in millions of small writes

  SnapshotWriter& writer_;
  const std::function<void(std::uint64_t)>& after_write_;
};

class StateInMemory final : public SnapshotSink, public SnapshotReader {
 public:
  std::error_code write(std::string_view bytes) override {
    bytes_ += bytes;
    return {};
  }
  void finish() {
    meta_.size = bytes_.size();
    meta_.digest = base::digest128(bytes_);
  }
  [[nodiscard]] const SnapshotMeta& meta() const override { return meta_; }
  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
    return offset < bytes_.size() ? bytes_.copy(into.data(), into.size(), base::to_size(offset)) : std::size_t{0};
  }

 private:
  std::string bytes_;
  SnapshotMeta meta_;
};

}  // namespace

SaveErrors save_state(SnapshotTask& task, const StopFlag& stop, SnapshotWriter& writer, SnapshotMeta& meta,
                      const std::function<void(std::uint64_t)>& after_write) {
  MeasuringSink sink(writer, after_write);
  const std::error_code error = task.save(sink, stop);
  if (sink.error) return {sink.error, {}};
  if (error) return {{}, error};
  meta.size = sink.size;
  meta.digest = sink.digest.value();
  return {writer.finish(meta), {}};
}

std::error_code save_placeholder(std::string_view sessions, SnapshotWriter& writer, SnapshotMeta& meta) {
  return save_state(*snapshot_of(Bytes(placeholder_with(sessions))), StopFlag(), writer, meta).storage;
}

std::error_code rewind_to_start(SessionMachine& machine, const StopFlag& stop) {
  if (machine.area() != nullptr) {
    auto begun = machine.begin_capture();
    const auto capture = begun ? finish_capture(*std::move(begun), {}, stop) : begun.error();
    return capture ? restore_from(**capture, machine, stop).error : capture.error();
  }
  StateInMemory state;
  std::unique_ptr<SnapshotTask> task = machine.begin_snapshot();
  if (!task) return errc::no_snapshot;
  if (const std::error_code error = task->save(state, stop)) return error;
  task.reset();  // it may pin the state that the restore replaces
  state.finish();
  return machine.restore(state);
}

}  // namespace libraft::node
