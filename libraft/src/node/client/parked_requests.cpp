#include "node/client/parked_requests.hpp"

#include <algorithm>
#include <utility>

namespace libraft::node {
namespace {

bool waits_for_core(const Request& request) {
  if (const auto* read = std::get_if<ReadIndexRequest>(&request)) return read->consistency == Consistency::local;
  if (const auto* query = std::get_if<QueryRequest>(&request)) return query->consistency == Consistency::local;
  return is_one_of<WaitAppliedRequest, WaitLeaderRequest, SnapshotRequest, BackupRequest, FeedRequest>(request);
}

}  // namespace

void ParkedRequests::take(Request&& request, TimePoint now, Duration election_timeout) {
  if (!waits_for_core(request)) return end_with(request, errc::not_leader);
  if (parked_.size() >= count_max_) return end_with(request, errc::overloaded);
  TimePoint deadline = deadline_of(request);
  if (is_one_of<FeedRequest>(request))
    deadline = std::min(deadline, deadline_after(now, FeedRequest::kPatienceTimeouts * election_timeout));
  parked_.emplace(deadline, std::move(request));
}

void ParkedRequests::on_time(TimePoint now) {
  while (next_deadline() <= now) {
    auto late = parked_.extract(parked_.begin());
    end_with(late.mapped(), late_error_of(late.mapped()));
  }
}

void ParkedRequests::drop_cancelled() {
  for (auto at = parked_.begin(); at != parked_.end();) {
    if (const auto each = at++; is_cancelled(each->second)) end_with(parked_.extract(each).mapped(), errc::cancelled);
  }
}

std::vector<Request> ParkedRequests::release() {
  std::vector<Request> requests;
  requests.reserve(parked_.size());
  for (auto& [deadline, request] : parked_) requests.push_back(std::move(request));
  parked_.clear();
  return requests;
}

}  // namespace libraft::node
