#include "sized_state.hpp"

#include "settings.hpp"

#include <libraft/error.hpp>

#include <chrono>
#include <cstring>
#include <string>
#include <system_error>
#include <thread>

namespace libraft::bench {
namespace {

constexpr std::size_t kBlockBytes = 64u << 10;

/// Writes the same block of noise again and again, each time with its offset at the beginning.
class SaveBlocks final : public SnapshotTask {
 public:
  explicit SaveBlocks(std::uint64_t bytes) : bytes_(bytes) {}

  std::error_code save(SnapshotSink& sink, const StopFlag& stop) override {
    std::string block(kBlockBytes, '\0');
    std::uint64_t noise = 1;
    for (char& byte : block) {
      noise = noise * 6364136223846793005u + 1442695040888963407u;
      byte = static_cast<char>(noise >> 56);
    }
    for (std::uint64_t offset = 0; offset < bytes_; offset += kBlockBytes) {
      if (stop.requested()) return errc::cancelled;
      std::memcpy(block.data(), &offset, sizeof offset);
      if (const auto error = sink.write(block)) return error;
    }
    return {};
  }

 private:
  const std::uint64_t bytes_;
};

class SizedState : public StateMachine {
 public:
  explicit SizedState(std::uint64_t bytes) : bytes_(bytes) {}

  void apply(ApplyBatch&) override {}
  std::unique_ptr<SnapshotTask> begin_snapshot() override {
    if (bytes_ == 0) return snapshot_of({});
    return std::make_unique<SaveBlocks>(bytes_);
  }
  std::error_code restore(SnapshotReader& snapshot) override {
    std::string block(kBlockBytes, '\0');
    for (std::uint64_t offset = 0; offset < bytes_; offset += kBlockBytes) {
      const Result<std::size_t> count = snapshot.read_at(offset, block);
      if (!count) return count.error();
      if (*count != kBlockBytes || std::memcmp(block.data(), &offset, sizeof offset) != 0) return errc::corrupt_data;
    }
    return {};
  }

 private:
  const std::uint64_t bytes_;
};

class StuckState final : public SizedState {
 public:
  StuckState() : SizedState(0) {}

  void apply(ApplyBatch& batch) override {
    while (batch.size() != 0) std::this_thread::sleep_for(std::chrono::hours(1));
  }
};

}  // namespace

std::unique_ptr<StateMachine> stuck_state() {
  return std::make_unique<StuckState>();
}

std::unique_ptr<StateMachine> sized_state(std::uint64_t mebibytes) {
  return std::make_unique<SizedState>(mebibytes * kMebibyte);
}

}  // namespace libraft::bench
