#include "placement/map/map_machine.hpp"

#include "placement/map/map_codec.hpp"

#include <limits>
#include <system_error>
#include <utility>

namespace libraft::placement {
namespace {

class MapMachine final : public StateMachine {
 public:
  explicit MapMachine(std::shared_ptr<SharedMap> map) : map_(std::move(map)) {
    map_->change([](ClusterMap& all) { all = {}; });
  }

  void apply(ApplyBatch& batch) override {
    for (const AppliedCommand& entry : batch) {
      const Result<std::vector<Command>> commands = decode_commands(entry.bytes());
      if (!commands) throw std::system_error(commands.error(), "a command of the placement cannot be read");
      map_->change([&](ClusterMap& map) { map.apply(*commands, entry.id().index, batch.state_machine_version()); });
    }
  }
  std::unique_ptr<SnapshotTask> begin_snapshot() override { return snapshot_of(encode_map(*map_->copy())); }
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
  if (!copy_) copy_ = std::make_shared<const ClusterMap>(map_);
  return copy_;
}

void SharedMap::change(const std::function<void(ClusterMap&)>& work) {
  {
    const std::lock_guard lock(mutex_);
    copy_.reset();
    work(map_);
  }
  on_changed_();
}

std::unique_ptr<StateMachine> map_machine(std::shared_ptr<SharedMap> map) {
  return std::make_unique<MapMachine>(std::move(map));
}

}  // namespace libraft::placement
