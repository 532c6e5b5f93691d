// DiskSurvey: what a storage would find on a copy of a simulated disk, with further damage or without.
#pragma once

#include "checks/term_log.hpp"
#include "simulation/corruption.hpp"

#include <libraft/salvage.hpp>
#include <libraft/storage.hpp>
#include <libraft/testkit/simulation.hpp>

#include <algorithm>
#include <span>
#include <string>
#include <vector>

namespace libraft::testkit {

struct DiskSurvey {
  bool is_damaged = false;  ///< the storage needs a repair
  bool is_lost = false;     ///< it cannot even be salvaged; the other fields are empty
  HardState hard_state;
  std::string memo;
  TermLog log;
  std::vector<IndexRange> unreadable;
  LogId snapshot;  ///< zero: there is no intact one
  LogLoss loss;

  /// Returns whether the log has an intact copy of the entry.
  [[nodiscard]] bool can_read(LogId id) const;
  /// The newest entry that the log or the snapshot has, readable or not.
  [[nodiscard]] LogId last() const { return std::max(log.last(), snapshot); }
};

/// Opens a copy of the durable contents of `disk`, with `corruptions` applied to it.
[[nodiscard]] DiskSurvey survey_of(const FaultFileSystem& disk, const DiskStorage& storages, NodeId id,
                                   std::span<const Corruption> corruptions = {});

}  // namespace libraft::testkit
