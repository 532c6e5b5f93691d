#include "node/client/freshness.hpp"

namespace libraft::node {

void Freshness::on_outcome(const ReadOutcome& outcome, LogIndex applied) {
  const auto requested = requested_at_.extract(outcome.id);
  if (requested.empty() || outcome.error) return;
  note_applied(applied);
  if (!newest_ || newest_->at <= requested.mapped()) newest_ = Proof{requested.mapped(), outcome.index};
}

std::optional<LogIndex> Freshness::index_within(Duration max_age, TimePoint now, LogIndex applied) {
  note_applied(applied);
  for (const std::optional<Proof>& proof : {applied_, newest_}) {
    if (proof && now - proof->at <= max_age) return proof->index;
  }
  return std::nullopt;
}

}  // namespace libraft::node
