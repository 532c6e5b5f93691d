#include "node/snapshot/supplier.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <utility>

namespace libraft::node {
namespace {

/// Peers repeat their requests, so a slow disk need not queue them.
constexpr std::size_t kSuppliesWaitingMax = 16;
/// A peer under repair asks at least every two election timeouts. A longer silence counts only as this many.
constexpr int kSearchPauseTimeoutsMax = 4;
constexpr Duration kSuppliedSnapshotIdleMax = std::chrono::seconds(60);

/// Lost writes are of no later term than the stored one. They can only have replaced entries of an earlier one.
bool may_have_lost(LogId entry, const Stock& stock) {
  if (stock.loss.last >= entry) return true;
  const LogId last = stock.terms.runs.empty() ? stock.terms.start : stock.terms.runs.back();
  return stock.loss.is_suspected && entry.term <= stock.term && (entry > last || last.term < stock.term);
}

Holding holding_of(const EntriesWanted& wanted, const Stock& stock) {
  const LogIndex first = wanted.range.first;
  if (first > stock.terms.start.index && stock.terms.contains(wanted.anchor)) return Holding::has;
  const LogIndex covered = stock.snapshot ? stock.snapshot->last.index : LogIndex{};
  if (first <= std::max(covered, stock.terms.start.index)) return Holding::compacted;
  return may_have_lost(wanted.anchor, stock) ? Holding::damaged : Holding::lacks;
}

}  // namespace

bool Supplier::is_busy() const {
  return errands_.size() >= kSuppliesWaitingMax;
}

/// The peer drops an entry only if all voters answer and none has a copy, so the end of this patience costs no data
/// that still exist. Without it, that repair and the suspicion of this node would wait for each other for ever.
void Supplier::count_search(NodeId peer, LogId entry, TimePoint now) {
  Search& search = searches_[peer];
  if (search.entry != entry) search = {entry, now, {}};
  search.length +=
      std::min(now - std::exchange(search.asked_at, now), kSearchPauseTimeoutsMax * options_.election_timeout);
  if (search.length < options_.torn_write_patience) return;
  is_patient_ = false;
  parts_.reporter.on_copy_given_up(peer, entry);
}

void Supplier::serve(const Routing& route, const EntriesWanted& wanted, Stock stock, TimePoint now) {
  if (is_busy() || wanted.range.first > wanted.range.last) return parts_.answer(route, Declined{});
  const bool is_suspected = stock.loss.last < wanted.anchor && holding_of(wanted, stock) == Holding::damaged;
  if (is_suspected && is_patient_) count_search(route.from, wanted.anchor, now);
  stock.loss.is_suspected = stock.loss.is_suspected && is_patient_;
  const std::optional<SnapshotMeta> snapshot = stock.offers_snapshot ? stock.snapshot : std::nullopt;
  const EntriesOffer offer{wanted.round, holding_of(wanted, stock), stock.leads ? stock.term : Term{}, snapshot, {}};
  const LogIndex first = wanted.range.first;
  if (offer.holding != Holding::has || first > std::min(stock.durable, wanted.range.last)) {
    return parts_.answer(route, offer);
  }
  const LogIndex last =
      std::min({wanted.range.last, stock.durable, LogIndex{first.value + options_.append_entries_max - 1}});
  errands_.add([this, first, last] { return parts_.read(first, last, options_.append_bytes_max); },
               [this, route, offer](Result<std::vector<Entry>> entries) {
                 EntriesOffer answer = offer;
                 const bool is_damaged = entries.error() == errc::corrupt_data;
                 if (is_damaged) answer.holding = Holding::damaged;
                 if (entries && !entries->empty()) answer.entries = Entries(*std::move(entries));
                 parts_.answer(route, answer);
                 if (is_damaged) parts_.on_damage("an entry that a peer asked for is damaged");
               });
}

void Supplier::serve(const Routing& route, const SnapshotWanted& wanted) {
  if (is_busy()) return parts_.answer(route, Declined{});
  was_asked_ = true;
  const RepairPermits::Verdict verdict = turns_.admit({route, wanted});
  if (verdict == RepairPermits::Verdict::announce_wait) return parts_.answer(route, SnapshotPart{wanted, {}});
  if (verdict == RepairPermits::Verdict::decline) return parts_.answer(route, Declined{});
  errands_.add([this, wanted] { return read_part(wanted); },
               [this, route](const Result<SnapshotPart>& part) {
                 if (!part || part->wanted.offset + part->data.size() == part->wanted.meta.size) turns_.end(route.from);
                 if (part) return parts_.answer(route, *part);
                 parts_.answer(route, Declined{});
                 if (part.error() == errc::corrupt_data) parts_.on_damage("the snapshot does not match its digest");
               });
}

void Supplier::resume() {
  for (auto granted = turns_.granted(); granted && !is_busy(); granted = turns_.granted()) {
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
  turns_.on_time(now);
  if (std::exchange(was_asked_, false)) close_at_ = now + kSuppliedSnapshotIdleMax;
  if (now < close_at_) return;
  close_at_ = kNever;
  errands_.add([this] { return std::exchange(snapshot_, std::nullopt).has_value(); }, [](bool) {});
}

}  // namespace libraft::node
