// LogTerms: looks up the terms of a log that is described as in RecoveredState.
#pragma once

#include <libraft/storage.hpp>
#include <libraft/types.hpp>

#include <algorithm>
#include <optional>
#include <span>

namespace libraft::core {

struct LogTerms {
  LogId start;
  std::span<const LogId> runs;  ///< the last entry of each term

  /// Returns the term of an entry in the log or of its start, and nullopt for any other index.
  [[nodiscard]] std::optional<Term> at(LogIndex index) const {
    if (index == start.index) return start.term;
    const auto run = std::find_if(runs.begin(), runs.end(), [index](LogId last) { return last.index >= index; });
    if (run == runs.end() || index < start.index) return std::nullopt;
    return run->term;
  }
  [[nodiscard]] bool contains(LogId id) const { return at(id.index) == id.term; }
};

[[nodiscard]] inline LogTerms terms_of(const RecoveredState& state) {
  return {state.start, state.term_runs};
}

}  // namespace libraft::core
