#include "node/client/parked_requests.hpp"

#include "base/overloaded.hpp"

#include <libraft/error.hpp>

#include <optional>
#include <utility>

namespace libraft::node {
namespace {

struct Patience {
  TimePoint deadline;
  errc when_late;
};

/// Returns nullopt for a request that does not wait.
std::optional<Patience> patience_of(const Request& request) {
  using Maybe = std::optional<Patience>;
  const auto of_read = [](const auto& read) {
    return read.consistency == Consistency::local ? Maybe({read.deadline, errc::not_caught_up}) : std::nullopt;
  };
  return std::visit(base::Overloaded{
                        [&](const ReadIndexRequest& read) { return of_read(read); },
                        [&](const QueryRequest& read) { return of_read(read); },
                        [](const WaitAppliedRequest& wait) {
                          return Maybe({wait.deadline, errc::not_caught_up});
                        },
                        [](const WaitLeaderRequest& wait) {
                          return Maybe({wait.deadline, errc::timeout});
                        },
                        [](const SnapshotRequest& wait) {
                          return Maybe({wait.deadline, errc::timeout});
                        },
                        [](const BackupRequest& wait) {
                          return Maybe({wait.deadline, errc::timeout});
                        },
                        [](const SubmitRequest& wait) {
                          return Maybe({wait.call.deadline, errc::no_leader});
                        },
                        [](const AbortRequest&) { return Maybe(); },
                        [](const ProposeRequest&) { return Maybe(); },
                        [](const TransferRequest&) { return Maybe(); },
                        [](const ChangeRequest&) { return Maybe(); },
                        [](const VerifyRequest&) { return Maybe(); },
                        [](const StartRequest&) { return Maybe(); },
                        [](const StopRequest&) { return Maybe(); },
                    },
                    request);
}

}  // namespace

void ParkedRequests::take(Request&& request) {
  const auto patience = patience_of(request);
  if (!patience) return end_with(request, errc::not_leader);
  if (parked_.size() >= count_max_) return end_with(request, errc::overloaded);
  parked_.emplace(patience->deadline, Parked{std::move(request), patience->when_late});
}

void ParkedRequests::on_time(TimePoint now) {
  while (next_deadline() <= now) {
    auto late = parked_.extract(parked_.begin());
    end_with(late.mapped().request, late.mapped().when_late);
  }
}

std::vector<Request> ParkedRequests::release() {
  std::vector<Request> requests;
  requests.reserve(parked_.size());
  for (auto& [deadline, parked] : parked_) requests.push_back(std::move(parked.request));
  parked_.clear();
  return requests;
}

}  // namespace libraft::node
