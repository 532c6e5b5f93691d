#include "placement/operations/calls.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

namespace libraft::placement {

task::Task<Expected<>> Calls::run(Request request, Duration timeout, task::Future<Expected<>> end) {
  const std::uint64_t number = next_number_++;
  open_.emplace(number, Call{std::move(request), end});
  const Ending ended = co_await end.within(timeout);
  const auto left = open_.extract(number);
  if (ended) co_return *ended;
  // A caller repeats a call that has timed out. That must not undo a cancellation which no round has seen yet.
  Call& call = left.mapped();
  if (const std::shared_ptr<const ClusterMap> map = context_.map->copy();
      call.cancelled && map->cancelled > *call.cancelled) {
    const std::optional<Failure> refusal = advance(std::get<Operation>(call.request), *map).failure;
    if (refusal && refusal->error == errc::cancelled) co_return std::unexpected(*refusal);
  }
  co_return failed(errc::timeout, call.waits_for);
}

std::optional<LifeStep> Calls::recovery() const {
  for (const auto& [number, call] : open_) {
    if (call.is(LifeStep::Kind::recover)) return std::get<LifeStep>(call.request);
  }
  return std::nullopt;
}

void Calls::wait_for_map(const std::string& reason) {
  for (auto& [number, call] : open_) call.waits_for = reason;
}

void Calls::advance_all(const ClusterMap& map, const std::set<NodeId>& unreachable, const std::string& problem,
                        std::vector<Command>& commands) {
  end_each([&](std::uint64_t number, Call& call) -> Ending {
    Operation* const operation = std::get_if<Operation>(&call.request);
    if (operation == nullptr || number >= read_for_) return std::nullopt;
    Progress progress = advance(*operation, map, unreachable);
    if (progress.failure) return Expected<>(std::unexpect, *progress.failure);
    if (progress.waits_for.empty()) return Expected<>();
    std::ranges::move(progress.commands, std::back_inserter(commands));
    call.waits_for = std::move(progress.waits_for);
    if (!call.waits_for.contains(problem))
      call.waits_for += fmt::format(". Host {} is held up: {}", context_.self.value, problem);
    call.cancelled = map.cancelled;
    return std::nullopt;
  });
}

/// Each other call was made for the history that has just been replaced. A deletion that was meant for a copy must not
/// reach the original.
void Calls::on_replaced(const LifeStep& step, const Expected<>& outcome) {
  end_each([&](std::uint64_t, const Call& call) -> Ending {
    if (call.is(step.kind) && std::get<LifeStep>(call.request) == step) return outcome;
    if (call.is(LifeStep::Kind::give_way) || call.operation<Refresh>() != nullptr) return std::nullopt;
    if (step.kind == LifeStep::Kind::give_way)
      return failed(errc::cancelled, "this host has left its placement for that of another cluster");
    if (!call.is(LifeStep::Kind::recover)) return std::nullopt;
    return failed(errc::cancelled, "another recovery of the placement has come first");
  });
}

void Calls::refuse(const Failure& reason, bool may_give_way) {
  end_each([&](std::uint64_t, const Call& call) -> Ending {
    if (may_give_way && call.is(LifeStep::Kind::give_way)) return std::nullopt;
    // The host that has asked for its own removal may not see it in the map.
    const Remove* const removal = call.operation<Remove>();
    if (!may_give_way && removal != nullptr && removal->host == context_.self) return Expected<>();
    return Expected<>(std::unexpect, reason);
  });
}

void Calls::end_all(const Failure& reason) {
  end_each([&reason](std::uint64_t, const Call&) -> Ending { return Expected<>(std::unexpect, reason); });
}

void Calls::end_each(const std::function<Ending(std::uint64_t, Call&)>& ending_of) {
  for (auto each = open_.begin(); each != open_.end();) {
    const Ending ending = ending_of(each->first, each->second);
    if (ending) each->second.end.set(*ending);
    each = ending ? open_.erase(each) : std::next(each);
  }
}

}  // namespace libraft::placement
