#include "protocol/recovery/repair_source.hpp"

#include "core/queries.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <utility>

namespace libraft::protocol {
namespace {

/// A peer under repair asks at least every two election timeouts. A longer silence counts only as this many.
constexpr int kSearchPauseTimeoutsMax = 4;

/// Lost writes are of no later term than the stored one. They can only have replaced entries of an earlier one.
bool may_have_lost(LogId entry, const RepairSource::Stock& stock) {
  if (stock.loss.last >= entry) return true;
  const LogId last = stock.terms.runs.empty() ? stock.terms.start : stock.terms.runs.back();
  return stock.loss.is_suspected && entry.term <= stock.term && (entry > last || last.term < stock.term);
}

rpc::Holding holding_of(const rpc::EntriesWanted& wanted, const RepairSource::Stock& stock) {
  const LogIndex first = wanted.range.first;
  if (first > stock.terms.start.index && stock.terms.contains(wanted.anchor)) return rpc::Holding::has;
  const LogIndex covered = stock.snapshot ? stock.snapshot->last.index : LogIndex{};
  if (first <= std::max(covered, stock.terms.start.index)) return rpc::Holding::compacted;
  return may_have_lost(wanted.anchor, stock) ? rpc::Holding::damaged : rpc::Holding::lacks;
}

}  // namespace

rpc::EntriesOffer offer_after(const SupplyEntries& supply, Result<std::vector<Entry>> entries) {
  rpc::EntriesOffer offer = supply.offer;
  if (entries.error() == errc::corrupt_data) offer.holding = rpc::Holding::damaged;
  if (entries && !entries->empty()) offer.entries = Entries(*std::move(entries));
  return offer;
}

bool RepairSource::on_rpc(const Context& context, const rpc::Rpc& rpc) {
  std::vector<Action>& actions = context.out.actions;
  if (const auto* wanted = std::get_if<rpc::SnapshotWanted>(&rpc.body)) {
    actions.emplace_back(SupplySnapshot{rpc.route, *wanted});
    return true;
  }
  const auto* const wanted = std::get_if<rpc::EntriesWanted>(&rpc.body);
  if (wanted == nullptr) return false;
  // The peer may have the only copy of entries that this node has lost, so the vote waits for it.
  context.out.notices.emplace_back(PeerRepairing{rpc.route.from, rpc.route.from_incarnation, wanted->anchor});
  if (wanted->range.first > wanted->range.last) {
    on_supplied(context, rpc.route, rpc::Declined{});
  } else {
    actions.emplace_back(FindSnapshot{rpc.route, *wanted, core::snapshot_status(context.core).newest});
  }
  return true;
}

void RepairSource::on_found(const Context& context, const FindSnapshot& found) {
  const auto& [route, wanted, snapshot] = found;
  const CoreStatus& status = context.status;
  const Stock stock{{status.log_start, core::term_runs(context.core)},
                    status.durable,
                    status.loss,
                    status.term,
                    context.leads(),
                    snapshot};
  if (loses_patience(context.options.core, context.now, route.from, wanted, stock)) {
    context.out.actions.emplace_back(CopyGivenUp{route.from, wanted.anchor});
  }
  context.out.actions.emplace_back(supply(context.options.core, route, wanted, stock));
}

/// Entries belong to the cluster that the log names, committed or not.
void RepairSource::on_supplied(const Context& context, const Routing& route, rpc::Body reply) {
  context.out.send(rpc::reply_to(route, context.members().founder, std::move(reply)));
}

/// The peer drops an entry only if all voters answer and none has a copy, so the end of this patience costs no data
/// that still exist. Without it, that repair and the suspicion of this node would wait for each other for ever.
bool RepairSource::loses_patience(const CoreOptions& options, TimePoint now, NodeId peer,
                                  const rpc::EntriesWanted& wanted, const Stock& stock) {
  const bool is_suspected = stock.loss.last < wanted.anchor && holding_of(wanted, stock) == rpc::Holding::damaged;
  if (!is_suspected || !is_patient_) return false;
  Search& search = searches_[peer];
  if (search.entry != wanted.anchor) search = {wanted.anchor, now, {}};
  search.length +=
      std::min(now - std::exchange(search.asked_at, now), kSearchPauseTimeoutsMax * options.election_timeout);
  is_patient_ = !is_loss_accepted_ && search.length < options.torn_write_patience;
  return !is_patient_;
}

SupplyEntries RepairSource::supply(const CoreOptions& options, const Routing& route, const rpc::EntriesWanted& wanted,
                                   Stock stock) const {
  stock.loss.is_suspected = stock.loss.is_suspected && is_patient_;
  const rpc::Holding holding = holding_of(wanted, stock);
  const LogIndex first = wanted.range.first;
  const LogIndex last =
      std::min({wanted.range.last, stock.durable, LogIndex{first.value + options.append_entries_max - 1}});
  if (!stock.offers_snapshot) stock.snapshot.reset();
  return {route,
          {wanted.round, holding, stock.leads ? stock.term : Term{}, std::move(stock.snapshot), {}},
          holding == rpc::Holding::has ? IndexRange{first, last} : IndexRange{LogIndex{1}, LogIndex{}}};
}

}  // namespace libraft::protocol
