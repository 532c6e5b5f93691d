#include "transport/tcp/visitors.hpp"

#include <algorithm>
#include <utility>

namespace libraft::transport {

void Visitors::note_member(NodeId member) {
  const std::lock_guard lock(mutex_);
  members_.insert(member);
}

void Visitors::forget_member(NodeId member) {
  const std::lock_guard lock(mutex_);
  members_.erase(members_.find(member));
}

bool Visitors::add(std::uint64_t number) {
  const std::lock_guard lock(mutex_);
  visitors_.try_emplace(number);
  if (counted() <= count_max_) return true;
  visitors_.erase(number);
  return false;
}

void Visitors::remove(std::uint64_t number) {
  const std::lock_guard lock(mutex_);
  visitors_.erase(number);
}

Visitors::Verdict Visitors::identify(std::uint64_t number, NodeId peer, Incarnation incarnation,
                                     const Tcp::endpoint& remote) {
  const std::lock_guard lock(mutex_);
  std::optional<Tcp::endpoint> other;
  bool is_first = true;
  for (const auto& [each, visitor] : visitors_) {
    if (visitor.peer != peer) continue;
    is_first = is_first && visitor.incarnation != incarnation;
    other = visitor.remote;
  }
  visitors_[number] = {peer, incarnation, remote};
  return {counted() <= count_max_, is_first ? other : std::nullopt};
}

std::size_t Visitors::counted() const {
  std::map<std::pair<NodeId, Incarnation>, std::size_t> processes;
  for (const auto& [number, visitor] : visitors_) ++processes[{visitor.peer, visitor.incarnation}];
  std::size_t sum = 0;
  NodeId last;
  for (const auto& [process, count] : processes) {
    const std::size_t first = process.first == NodeId{} ? 0 : std::min<std::size_t>(count, 2);
    sum += count - std::min(count - first, uncounted_max_);
    if (std::exchange(last, process.first) != process.first && members_.contains(process.first)) sum -= first;
  }
  return sum;
}

}  // namespace libraft::transport
