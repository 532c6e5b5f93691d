#include "placed/routed_reader.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

namespace libraft::testkit::placed {

using namespace std::chrono_literals;

void RoutedReader::tend() {
  if (open_ && !open_->has_ended && open_->host.is_up() && open_->host.lives() == open_->life) return;
  if (const std::shared_ptr<Read> read = std::exchange(open_, nullptr); read && read->has_ended) {
    if (!read->error) take(*read);
    if (read->error == errc::compacted) skip();
  }
  SimulatedHost& host = fleet_.any_host(random_);
  if (host.cluster() == nullptr || random_.below(4) != 0) return;
  hold(host);
  open_ = begin(host);
}

std::error_code RoutedReader::catch_up(SimulatedHost& through) {
  while (through.cluster() != nullptr) {
    const std::shared_ptr<Read> read = begin(through);
    if (!fleet_.run_until([&read] { return read->has_ended; }, 1min)) break;
    if (read->error) return read->error;
    take(*read);
    if (read->batch.commands.empty()) return {};
  }
  return errc::timeout;
}

void RoutedReader::skip() {
  for (const SimulatedHost& host : fleet_.hosts) next_ = std::max(next_, next(host.status(group_).applied));
  state_.reset();
}

void RoutedReader::hold(SimulatedHost& through) const {
  if (group_ == fleet_.stage.held_group) through.cluster()->placer().hold_log(group_, next_);
}

std::shared_ptr<RoutedReader::Read> RoutedReader::begin(SimulatedHost& through) {
  auto read = std::make_shared<Read>(Read{through, through.lives(), fleet_.stage.now()});
  FeedOptions options;
  options.wait = random_.between(0ms, 300ms);
  if (random_.below(4) == 0) options.bytes_max = 100;
  const auto end = [read](std::error_code error, CommandBatch batch) {
    read->has_ended = true;
    read->error = error;
    read->batch = std::move(batch);
  };
  through.cluster()->router_of(group_).read_commands(group_, next_, options,
                                                     detail::make_completion<std::error_code, CommandBatch>(end));
  return read;
}

void RoutedReader::take(const Read& read) {
  const WriteLedger& ledger = fleet_.site.ledger;
  // A reader cannot know that its group has got another history.
  const bool has_one_history = fleet_.site.watch(group_).has_one_history();
  next_ = read.batch.next;
  for (const CommittedCommand& each : read.batch.commands) {
    if (!has_one_history) state_.reset();
    const LogHistory* const log = fleet_.site.watch(group_).only_log();
    const LogHistory::Made* const made = log != nullptr ? log->find(each.id) : nullptr;
    if (made != nullptr && made->time != each.time.value_or(WallTime{}))
      fleet_.stage.fail("iU6", fmt::format("the feed of group {} has a wrong time", group_.value));
    state_ = ledger.state_after(state_, write_in(each.command.view()).value_or(0), each.id);
    if (state_) continue;
    return fleet_.stage.fail(
        "iM11", fmt::format("the feed of group {} delivers entry {} out of turn", group_.value, each.id.index.value));
  }
  const LogIndex needed = ledger.acknowledged_before(group_, read.begun_at - 1100ms);
  if (has_one_history && read.batch.commands.empty() && next_ <= needed)
    fleet_.stage.fail("iM11", fmt::format("the feed of group {} is empty before entry {}", group_.value, needed.value));
}

}  // namespace libraft::testkit::placed
