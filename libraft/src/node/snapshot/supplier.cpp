#include "node/snapshot/supplier.hpp"

#include "protocol/recovery/repair_source.hpp"

#include <libraft/error.hpp>

#include <utility>

namespace libraft::node {

using rpc::Declined;
using rpc::SnapshotPart;
using rpc::SnapshotWanted;

namespace {

/// Peers repeat their requests, so a slow disk need not queue them.
constexpr std::size_t kSuppliesWaitingMax = 16;
constexpr Duration kSuppliedSnapshotIdleMax = std::chrono::seconds(60);

}  // namespace

bool Supplier::is_busy() const {
  return errands_.size() >= kSuppliesWaitingMax;
}

void Supplier::serve(const protocol::SupplyEntries& supply) {
  if (is_busy()) return parts_.answer(supply.route, Declined{});
  if (supply.range.first > supply.range.last) return parts_.answer(supply.route, supply.offer);
  errands_.add(
      [this, range = supply.range] { return parts_.read(range.first, range.last, options_.core.append_bytes_max); },
      [this, supply](Result<std::vector<Entry>> entries) {
        const bool is_damaged = entries.error() == errc::corrupt_data;
        parts_.answer(supply.route, protocol::offer_after(supply, std::move(entries)));
        if (is_damaged) parts_.on_damage("an entry that a peer asked for is damaged");
      });
}

void Supplier::serve(const Routing& route, const SnapshotWanted& wanted) {
  if (is_busy()) return parts_.answer(route, Declined{});
  was_asked_ = true;
  const RepairPermits::Verdict verdict = permits_.admit({route, wanted});
  if (verdict == RepairPermits::Verdict::announce_wait) return parts_.answer(route, SnapshotPart{wanted, {}});
  if (verdict == RepairPermits::Verdict::decline) return parts_.answer(route, Declined{});
  errands_.add([this, wanted] { return read_part(wanted); },
               [this, route](const Result<SnapshotPart>& part) {
                 if (!part || part->wanted.offset + part->data.size() == part->wanted.meta.size)
                   permits_.end(route.from);
                 if (part) return parts_.answer(route, *part);
                 parts_.answer(route, Declined{});
                 if (part.error() == errc::corrupt_data) parts_.on_damage("the snapshot does not match its digest");
               });
}

void Supplier::resume() {
  for (auto granted = permits_.granted(); granted && !is_busy(); granted = permits_.granted()) {
    serve(granted->route, granted->wanted);
  }
}

/// A busy node replaces its snapshot between the offer and the request. So a transfer may begin with a newer one, and
/// that stays open until its end.
Result<SnapshotPart> Supplier::read_part(SnapshotWanted wanted) {
  const auto fits = [&wanted](const SnapshotMeta& meta) {
    return meta == wanted.meta || (wanted.offset == 0 && meta.last.index > wanted.meta.last.index);
  };
  if (!snapshot_ || !fits(snapshot_->meta())) {
    auto newest = parts_.open_snapshot();
    if (!newest) return newest.error();
    if (!fits((*newest)->meta())) return errc::snapshot_stale;
    snapshot_.emplace(*std::move(newest), options_.snapshot_chunk_bytes);
  }
  wanted.meta = snapshot_->meta();
  auto data = snapshot_->part(wanted.offset, options_.snapshot_chunk_bytes);
  if (!data || wanted.offset + data->size() == wanted.meta.size) snapshot_.reset();
  if (!data) return data.error();
  return SnapshotPart{std::move(wanted), *std::move(data)};
}

void Supplier::on_time(TimePoint now) {
  permits_.on_time(now);
  if (std::exchange(was_asked_, false)) close_at_ = now + kSuppliedSnapshotIdleMax;
  if (now < close_at_) return;
  close_at_ = kNever;
  errands_.add([this] { return std::exchange(snapshot_, std::nullopt).has_value(); }, [](bool) {});
}

}  // namespace libraft::node
