#include "protocol/reply_history.hpp"

#include "base/digest.hpp"

#include <bit>
#include <utility>

namespace libraft::protocol {
namespace {

constexpr std::size_t kBitsOfLevel = 3;

/// Calls `visit(index, level, multiple)` for each point, newest first. The index is `multiple` times 8^level.
template <class Visit>
void visit_points(LogIndex last, const Visit& visit) {
  std::uint64_t lowest = last.value + 1;
  for (std::size_t level = 0; level < ReplyHistory::kLevels; ++level) {
    const std::uint64_t newest = last.value >> (kBitsOfLevel * level);
    for (std::uint64_t age = 0; age < ReplyHistory::kPointsOfLevel && age <= newest; ++age) {
      const std::uint64_t index = (newest - age) << (kBitsOfLevel * level);
      if (index >= lowest) continue;
      lowest = index;
      visit(LogIndex{index}, level, newest - age);
    }
  }
}

}  // namespace

std::vector<LogIndex> ReplyHistory::points_at(LogIndex last) {
  std::vector<LogIndex> points;
  visit_points(last, [&points](LogIndex index, std::size_t, std::uint64_t) { points.push_back(index); });
  return points;
}

std::vector<std::uint64_t> ReplyHistory::sums() const {
  std::vector<std::uint64_t> sums;
  visit_points(last_, [&](LogIndex index, std::size_t level, std::uint64_t multiple) {
    if (index >= start_) sums.push_back(levels_[level][multiple % kPointsOfLevel]);
  });
  return sums;
}

void ReplyHistory::begin_after(LogIndex applied) {
  start_ = last_ = applied;
  note_last();
}

void ReplyHistory::add(ApplyBatch& batch) {
  for (AppliedCommand& command : batch) {
    const LogIndex index = command.id().index;
    advance_to({index.value - 1});
    Bytes reply = command.take_reply();
    sum_ += base::digest64(reply.view(), index.value);
    command.reply(std::move(reply));
    advance_to(index);
  }
  advance_to(batch.last().index);
}

void ReplyHistory::advance_to(LogIndex index) {
  while (last_ < index) {
    last_ = next(last_);
    note_last();
  }
}

void ReplyHistory::note_last() {
  constexpr std::uint64_t kStride = 1u << kBitsOfLevel;
  std::uint64_t multiple = last_.value;
  for (auto& level : levels_) {
    const std::size_t slot = multiple % kPointsOfLevel;
    if (slot >= level.size()) level.resize(std::bit_ceil(slot + 1));
    level[slot] = sum_;
    if (multiple % kStride != 0) return;
    multiple /= kStride;
  }
}

}  // namespace libraft::protocol
