#include "node/feed/log_meter.hpp"

#include "core/queries.hpp"
#include "node/feed/storage_reads.hpp"

#include <algorithm>
#include <utility>

namespace libraft::node {
namespace {

/// The core learns one sum for each read, so a hold may exceed its bound by two of these.
constexpr std::size_t kMeasuredBytesMax = 256u << 10;

}  // namespace

void LogMeter::go_on() {
  if (is_reading_ || !std::exchange(is_due_, false)) return;
  const CoreStatus& status = node_.status;
  measured_ = std::max(measured_, status.log_start.index);
  const LogIndex last = std::min(last_recovered_, status.snapshot.index);
  const std::uint64_t estimate = core::log_bytes(node_.core, status.log_start.index, status.log_last.index);
  if (measured_ >= last || estimate <= node_.options.core.held_bytes_max) return;
  is_reading_ = true;
  reads_.add([&storage = node_.storage, first = next(measured_),
              end = end_of_read(node_, next(measured_), last,
                                kMeasuredBytesMax)] { return storage.read(first, end, kMeasuredBytesMax); },
             [this](const Result<std::vector<Entry>>& entries) { on_read(entries); });
}

void LogMeter::on_read(const Result<std::vector<Entry>>& entries) {
  is_reading_ = false;
  if (judge_read(node_, entries)) return;  // the next snapshot brings another attempt
  LogMeasured measured{measured_, entries->back().id.index};
  for (const Entry& entry : *entries) measured.data_bytes += entry.data.size();
  measured_ = measured.last;
  is_due_ = true;
  node_.events.deliver(measured);
}

}  // namespace libraft::node
