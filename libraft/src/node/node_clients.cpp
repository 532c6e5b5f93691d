// How a node serves its ordered clients.
#include "node/client/sequencer.hpp"
#include "node/node.hpp"

#include <libraft/error.hpp>

#include <functional>
#include <string>
#include <utility>

namespace libraft::node {
namespace {

/// After a restart, the own commit index can be far behind.
void read_recent_commit(Inbox& inbox, const Runtime& clock, Duration timeout, Completion<Applied> done) {
  const TimePoint deadline = deadline_after(clock.now(), timeout);
  auto on_read = [pass_on = std::move(done)](std::error_code error, LogIndex index) mutable {
    pass_on(error == errc::timeout ? errc::no_leader : error, {index, {}, {}});
  };
  auto on_leader = [&inbox, deadline, read = detail::make_completion<std::error_code, LogIndex>(std::move(on_read))](
                       std::error_code error, NodeId) mutable {
    if (error) return end_with(read, error);
    inbox.put(ReadIndexRequest{Consistency::linearizable, deadline, std::move(read)}, Source::ordered_client);
  };
  inbox.put(WaitLeaderRequest{deadline, detail::make_completion<std::error_code, NodeId>(std::move(on_leader))},
            Source::ordered_client);
}

}  // namespace

std::shared_ptr<Sequencer> Node::sequencer(Duration timeout) {
  return std::make_shared<Sequencer>(own_sessions(), timeout);
}

std::shared_ptr<OwnSessions> Node::own_sessions() {
  const std::lock_guard lock(options_mutex_);
  if (own_sessions_) return own_sessions_;
  const auto submit = [this](Bytes command, SubmitOptions options, std::uint32_t window, Completion<Applied> done) {
    const TimePoint now = runtime_.now();
    protocol::Submission call{std::move(command),
                              std::move(options.client),
                              options.sequence,
                              options.since,
                              deadline_after(now, options.timeout),
                              false,
                              window};
    inbox_.put(SubmitRequest{std::move(call), std::move(done), now}, Source::ordered_client);
  };
  const auto read = [this](std::string request, ReadOptions options, Completion<Applied> done) {
    const TimePoint deadline = deadline_after(runtime_.now(), options.timeout);
    inbox_.put(QueryRequest{std::move(request), consistency_of(options), deadline, std::move(done), options.max_age},
               Source::ordered_client);
  };
  const auto pause = [this](Duration time, Completion<Applied> done) {
    inbox_.put(PauseRequest{deadline_after(runtime_.now(), time), std::move(done)});
  };
  const auto release = [this](Bytes bytes, Completion<Applied> done) {
    submit_call({std::move(bytes), {}, 0, {}, {}, false, 0, false, true}, SubmitOptions().timeout, std::move(done));
  };
  const auto read_commit = std::bind_front(read_recent_commit, std::ref(inbox_), std::cref(runtime_));
  OwnSessions::Target target{runtime_, busy_clients_, submit, read, read_commit, pause, release};
  return own_sessions_ = std::make_shared<OwnSessions>(std::move(target), start_, options_.id, false);
}

bool Node::admits(Source source) const {
  const bool drains = stopping_ == Stopping::handing_over || stopping_ == Stopping::draining;
  return state_ == NodeState::running || (state_ == NodeState::stopping && drains && source == Source::ordered_client);
}

void Node::on_pause(PauseRequest request) {
  if (!admits(Source::ordered_client)) return end_with(request.done, refusal());
  pauses_.emplace(request.deadline, std::move(request.done));
  arm();
}

void Node::end_pauses(TimePoint now) {
  while (!pauses_.empty() && pauses_.begin()->first <= now) pauses_.extract(pauses_.begin()).mapped()({}, {});
}

}  // namespace libraft::node
