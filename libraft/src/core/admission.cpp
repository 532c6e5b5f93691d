#include "core/admission.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace libraft::core {
namespace {

/// A third of the default timeout of a call. The backlog stays between the work of one and of two intervals.
constexpr Duration kAdmissionInterval = std::chrono::seconds(1);
/// Leaves room for small commands beside a large one, and lets a disk that has stalled return to its full speed.
constexpr std::size_t kAdmittedBytesMin = 2u << 20;

}  // namespace

/// A single request is always accepted. Otherwise, one that is larger than the bound would never be.
bool admits(const State& state, const Leader& leader, std::size_t bytes) {
  const std::size_t bytes_max = std::min(state.options.uncommitted_bytes_max, leader.admission.bytes_max);
  return leader.proposals.bytes() == 0 || leader.proposals.bytes() + bytes <= bytes_max;
}

void adjust_admission(Context& context) {
  Leader& leader = *context.leader();
  Admission& admission = leader.admission;
  if (context.now - admission.since < kAdmissionInterval) return;
  const std::size_t backlog = leader.proposals.bytes();
  const std::size_t completed = admission.backlog + admission.admitted - backlog;
  std::size_t bytes_max = admission.bytes_max;
  if (completed >= std::max(admission.backlog, backlog)) {
    bytes_max = bytes_max >= context.state.options.uncommitted_bytes_max / 2 ? SIZE_MAX : 2 * bytes_max;
  } else if (completed != 0 && completed < admission.backlog) {  // a standstill says nothing about the speed
    bytes_max = std::max(completed, kAdmittedBytesMin);
  }
  admission = {context.now, backlog, 0, bytes_max};
}

}  // namespace libraft::core
