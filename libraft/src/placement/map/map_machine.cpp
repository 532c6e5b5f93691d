#include "placement/map/map_machine.hpp"

#include "placement/map/map_codec.hpp"

#include <limits>
#include <system_error>
#include <utility>

namespace libraft::placement {
namespace {

/// Encodes the map on the background lane.
struct MapSnapshot final : SnapshotTask {
  explicit MapSnapshot(ClusterMap captured) : map(std::move(captured)) {}
  std::error_code save(SnapshotSink& sink, const StopFlag& /*stop*/) override {
    return sink.write(encode_map(map).view());
  }
  const ClusterMap map;
};

class MapMachine final : public StateMachine {
 public:
  explicit MapMachine(std::shared_ptr<SharedMap> shared) : shared_(std::move(shared)), writer_(shared_->reset()) {}

  void apply(ApplyBatch& batch) override {
    if (batch.begin() == batch.end()) return;
    for (const AppliedCommand& entry : batch) {
      const Result<std::vector<Command>> commands = decode_commands(entry.bytes());
      if (!commands) throw std::system_error(commands.error(), "a command of the placement cannot be read");
      map_.apply(*commands, entry.id().index, batch.state_machine_version());
    }
    shared_->publish(writer_, map_);
  }
  std::unique_ptr<SnapshotTask> begin_snapshot() override { return std::make_unique<MapSnapshot>(map_); }
  std::error_code restore(SnapshotReader& snapshot) override {
    const Result<Bytes> bytes = read_all(snapshot, std::numeric_limits<std::size_t>::max());
    Result<ClusterMap> restored = bytes ? decode_map(*bytes) : bytes.error();
    if (!restored) return restored.error();
    map_ = *std::move(restored);
    shared_->publish(writer_, map_);
    return {};
  }

 private:
  const std::shared_ptr<SharedMap> shared_;
  const std::uint64_t writer_;
  ClusterMap map_;
};

}  // namespace

std::shared_ptr<const ClusterMap> SharedMap::copy() const {
  const std::lock_guard lock(mutex_);
  return map_;
}

std::uint64_t SharedMap::reset() {
  std::unique_lock lock(mutex_);
  const std::uint64_t writer = ++writer_;
  lock.unlock();
  publish(writer, {});
  return writer;
}

void SharedMap::publish(std::uint64_t writer, const ClusterMap& map) {
  if (map == *copy()) return;  // a command that the map ignores must not cause the round that sends it again
  auto version = std::make_shared<const ClusterMap>(map);
  {
    const std::lock_guard lock(mutex_);
    if (writer != writer_) return;
    map_.swap(version);
  }
  on_changed_();
}

std::unique_ptr<StateMachine> map_machine(std::shared_ptr<SharedMap> map) {
  return std::make_unique<MapMachine>(std::move(map));
}

}  // namespace libraft::placement
