#include "core/log_terms.hpp"

#include "core/state.hpp"

namespace libraft::core {

LogTerms terms_of(const Core& core) {
  const Log& log = state_of(core).log;
  return {log.start(), log.terms().runs()};
}

const std::optional<SnapshotMeta>& newest_snapshot_of(const Core& core) {
  return state_of(core).snapshots.newest;
}

}  // namespace libraft::core
