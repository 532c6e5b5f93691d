#include "placement/map/map_machine.hpp"

#include "placement/map/map_codec.hpp"

#include <limits>
#include <system_error>
#include <utility>

namespace libraft::placement {
namespace {

/// Encodes the map on the background lane.
struct MapSnapshot final : SnapshotTask {
  explicit MapSnapshot(std::shared_ptr<const ClusterMap> captured) : map(std::move(captured)) {}
  std::error_code save(SnapshotSink& sink, const StopFlag& /*stop*/) override {
    return sink.write(encode_map(*map).view());
  }
  const std::shared_ptr<const ClusterMap> map;
};

class MapMachine final : public StateMachine {
 public:
  explicit MapMachine(std::shared_ptr<SharedMap> map) : map_(std::move(map)) {
    map_->change([](ClusterMap& all) { all = {}; });
  }

  void apply(ApplyBatch& batch) override {
    if (batch.begin() == batch.end()) return;
    map_->change([&batch](ClusterMap& map) {
      for (const AppliedCommand& entry : batch) {
        const Result<std::vector<Command>> commands = decode_commands(entry.bytes());
        if (!commands) throw std::system_error(commands.error(), "a command of the placement cannot be read");
        map.apply(*commands, entry.id().index, batch.state_machine_version());
      }
    });
  }
  std::unique_ptr<SnapshotTask> begin_snapshot() override { return std::make_unique<MapSnapshot>(map_->copy()); }
  std::error_code restore(SnapshotReader& snapshot) override {
    const Result<Bytes> bytes = read_all(snapshot, std::numeric_limits<std::size_t>::max());
    Result<ClusterMap> restored = bytes ? decode_map(*bytes) : bytes.error();
    if (!restored) return restored.error();
    map_->change([&restored](ClusterMap& map) { map = *std::move(restored); });
    return {};
  }

 private:
  const std::shared_ptr<SharedMap> map_;
};

}  // namespace

std::shared_ptr<const ClusterMap> SharedMap::copy() const {
  const std::lock_guard lock(mutex_);
  return map_;
}

void SharedMap::change(const std::function<void(ClusterMap&)>& work) {
  ClusterMap changed = *copy();
  work(changed);
  auto version = std::make_shared<const ClusterMap>(std::move(changed));
  {
    const std::lock_guard lock(mutex_);
    map_.swap(version);
  }
  on_changed_();
}

std::unique_ptr<StateMachine> map_machine(std::shared_ptr<SharedMap> map) {
  return std::make_unique<MapMachine>(std::move(map));
}

}  // namespace libraft::placement
