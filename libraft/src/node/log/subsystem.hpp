// LogSubsystem: writes the log, and reads old entries and the chunks of snapshots.
#pragma once

#include "node/log/log_writer.hpp"
#include "node/log/storage_reader.hpp"
#include "node/subsystem.hpp"

#include <algorithm>

namespace libraft::node {

class LogSubsystem : public Subsystem {
 public:
  explicit LogSubsystem(const Services& node)
      : Subsystem(node),
        writer_(node.options, node.storage, node.runtime, {node.events, node.sender, node.reporter, node.lane}),
        reader_({node.options.core, node.options}, node.storage, node.runtime,
                {node.events, node.sender, node.reporter, node.status}) {}

  void on_step(Step& step) {
    Effects& effects = step.effects;
    if (effects.persist) {
      const PersistBatch& batch = *effects.persist;
      const bool compacts =
          batch.publish ? std::holds_alternative<SnapshotSaved>(step.event) : batch.new_start.has_value();
      writer_.write(*std::move(effects.persist), std::move(step.to_publish));
      // A storage that reports no free space may need some to publish, which would cost the snapshot.
      if (compacts && node_.free_bytes) writer_.note_compaction();
    }
    for (const ReadLog& read : effects.log_reads) reader_.read(read);
    for (const SendSnapshotChunk& chunk : effects.snapshot_sends) reader_.send(chunk);
  }
  void on_notice(Notice& notice) {
    if (const auto* send = std::get_if<SendCapture>(&notice)) reader_.send(send->chunk, send->capture);
    if (const auto* capture = std::get_if<CloseCapture>(&notice)) reader_.forget(capture->meta);
  }
  void on_time(TimePoint now) {
    writer_.on_time(now);
    const std::vector<PeerProgress> followers = node_.core.progress();
    reader_.on_time(now, std::any_of(followers.begin(), followers.end(), [](const PeerProgress& follower) {
                      return follower.state == ProgressState::snapshot && follower.is_active;
                    }));
  }
  /// After the messages, so that the disks of the others work at the same time as this one.
  void flush() { writer_.start(); }

  [[nodiscard]] TimePoint next_deadline() const { return std::min(writer_.next_deadline(), reader_.next_deadline()); }
  void measure(Activity& activity) const {
    activity.write = writer_.busy_since();
    activity.read = reader_.busy_since();
    activity.is_disk_full = writer_.is_waiting_for_space();
    Gauges gauges;
    writer_.read(gauges);
    activity.unwritten_bytes = gauges.write.bytes + gauges.unwritten.bytes;
  }
  void inspect(Gauges& gauges) const {
    writer_.read(gauges);
    reader_.read(gauges);
  }

  void close() {
    writer_.close();
    reader_.close();
  }
  void release() noexcept {
    writer_.release();
    reader_.release();
  }

 private:
  LogWriter writer_;
  StorageReader reader_;
};

}  // namespace libraft::node
