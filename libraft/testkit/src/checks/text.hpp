// Text for terms and indexes in the reports of the checks.
#pragma once

#include <libraft/storage.hpp>
#include <libraft/types.hpp>

#include <fmt/format.h>

#include <string>

namespace libraft::testkit {

inline std::string text(LogId id) {
  return fmt::format("{} of term {}", id.index.value, id.term.value);
}
inline std::string text(const HardState& state) {
  return state.vote ? fmt::format("term {} with a vote for {}", state.term.value, state.vote->value)
                    : fmt::format("term {} without a vote", state.term.value);
}

/// Ends a sentence about snapshots that differ.
inline constexpr const char* kDescribeStateAdvice =
    ". If equal states can have different snapshots, set Service::describe_state";

inline std::string different_snapshot(LogIndex index) {
  return fmt::format("the snapshot of entry {} differs from another node's{}", index.value, kDescribeStateAdvice);
}

}  // namespace libraft::testkit
