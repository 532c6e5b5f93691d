// LostState: lets a Repair replace a DurableState that is behind its placeholder, as if the snapshot were damaged.
#pragma once

#include "node/state/saved_state.hpp"
#include "node/state/snapshot_trailer.hpp"

#include <libraft/error.hpp>
#include <libraft/salvage.hpp>

#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace libraft::node {

/// Shows a storage without its snapshot. The Repair then fetches a snapshot of a peer, or the whole log.
class LostState final : public Salvage {
 public:
  LostState(Salvage& salvage, const std::string& description) : salvage_(salvage), damage_(salvage.damage()) {
    damage_.state.snapshot.reset();
    damage_.description = description + (damage_.description.empty() ? "" : "; " + damage_.description);
  }

  [[nodiscard]] const Damage& damage() const override { return damage_; }
  Result<std::vector<Entry>> read(LogIndex first, LogIndex last, std::size_t bytes_max) override {
    return salvage_.read(first, last, bytes_max);
  }
  Result<std::shared_ptr<SnapshotReader>> snapshot() override { return errc::no_snapshot; }
  Result<std::unique_ptr<SnapshotWriter>> create_snapshot(const SnapshotMeta& meta) override {
    return salvage_.create_snapshot(meta);
  }
  /// A storage keeps an intact snapshot unless it gets another. So it gets a placeholder that covers no entry.
  std::error_code rebuild(Rebuild contents) override {
    if (!contents.snapshot) {
      SnapshotMeta nothing;
      auto writer = salvage_.create_snapshot(nothing);
      if (!writer) return writer.error();
      if (const auto error = save_placeholder({}, **writer, nothing)) return error;
      contents.snapshot = *std::move(writer);
    }
    return salvage_.rebuild(std::move(contents));
  }

 private:
  Salvage& salvage_;
  Damage damage_;
};

}  // namespace libraft::node
