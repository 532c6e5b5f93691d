#include "node/state/session_owners.hpp"

#include <algorithm>
#include <iterator>
#include <limits>
#include <string>

namespace libraft::node {
namespace {

std::string key_of_node(const protocol::Owner& owner) {
  std::string key;
  codec::Writer out(key);
  out.boolean(owner.is_router);
  out.fixed(owner.node.value);
  return key;
}

auto find_start(auto& starts, std::uint64_t id) {
  return std::find_if(starts.begin(), starts.end(), [id](const auto& each) { return each.id == id; });
}

}  // namespace

LogIndex SessionOwners::forgotten(char kind, const protocol::SessionName& name) const {
  const Node* const node = nodes_.find(key_of_node(name.owner));
  if (node == nullptr) return forgotten_;
  const auto start = find_start(node->starts, name.owner.start);
  if (start == node->starts.end()) return node->forgotten;
  const auto later = start->closed.upper_bound(name.number);
  const bool is_closed =
      kind == protocol::kOrderedSession && later != start->closed.begin() && std::prev(later)->second >= name.number;
  return is_closed ? LogIndex{std::numeric_limits<std::uint64_t>::max()} : start->forgotten;
}

void SessionOwners::on_request(const protocol::Owner& owner, LogIndex since, LogIndex at) {
  Start& own = start_of(owner, at);
  // It has outlived its end, so two processes have its id.
  if (std::exchange(own.has_ended, false)) {
    own.begun_at = at;
    ++running_;
  }
  for (Start& other : nodes_.use(key_of_node(owner)).starts) {
    if (other.id != owner.start && other.begun_at <= since) end(other, at);
  }
}

void SessionOwners::close(const protocol::SessionName& name, LogIndex at) {
  Start& start = start_of(name.owner, at);
  if (start.has_ended) return;
  std::map<std::uint64_t, std::uint64_t>& runs = start.closed;
  const auto later = runs.upper_bound(name.number);
  auto run = later == runs.begin() ? runs.end() : std::prev(later);
  if (run != runs.end() && run->second >= name.number) return;
  if (run == runs.end() || run->second + 1 != name.number) run = runs.emplace_hint(later, name.number, name.number);
  run->second = name.number;
  const auto join_next = [&runs](auto first) {
    first->second = std::next(first)->second;
    runs.erase(std::next(first));
  };
  if (later != runs.end() && later->first - 1 == name.number) join_next(run);
  if (runs.size() > kRunsMax) join_next(runs.begin());
}

SessionOwners::Start& SessionOwners::start_of(const protocol::Owner& owner, LogIndex at) {
  const std::string key = key_of_node(owner);
  Node* node = nodes_.touch(key);
  if (node == nullptr) {
    node = &(nodes_.use(key) = {at, forgotten_, {}});
    if (nodes_.size() > kNodesMax) {
      forgotten_ = std::max(forgotten_, nodes_.oldest().value.changed_at);
      for (const Start& start : nodes_.oldest().value.starts) running_ -= start.has_ended ? 0u : 1u;
      nodes_.drop_oldest();
    }
  }
  node->changed_at = at;
  std::vector<Start>& starts = node->starts;
  if (const auto known = find_start(starts, owner.start); known != starts.end()) return *known;
  starts.push_back({owner.start, at, node->forgotten});
  ++running_;
  if (starts.size() > kStartsMax) {
    end(starts.front(), at);
    node->forgotten = std::max(node->forgotten, starts.front().forgotten);
    starts.erase(starts.begin());
  }
  return starts.back();
}

void SessionOwners::end(Start& start, LogIndex at) {
  if (std::exchange(start.has_ended, true)) return;
  --running_;
  start.forgotten = at;
  start.closed.clear();
  ended_.push_back(start.id);
}

void SessionOwners::write(codec::Writer& out) const {
  out.bytes(kMark);
  out.varint(forgotten_.value);
  out.varint(nodes_.size());
  for (const auto& [key, node] : nodes_) {
    out.bytes(key);
    for (const std::uint64_t number : {node.changed_at.value, node.forgotten.value}) out.varint(number);
    out.varint(node.starts.size());
    for (const Start& start : node.starts) {
      out.fixed(start.id);
      for (const std::uint64_t number : {start.begun_at.value, start.forgotten.value}) out.varint(number);
      out.boolean(start.has_ended);
      out.varint(start.closed.size());
      for (const auto& [first, last] : start.closed) {
        out.varint(first);
        out.varint(last);
      }
    }
  }
}

void SessionOwners::read(codec::Reader& in) {
  for ([[maybe_unused]] const char each : kMark) static_cast<void>(in.byte("the mark of the owners"));
  forgotten_.value = in.varint("the last change of a forgotten node");
  for (std::size_t left = in.count("the number of nodes", kNodesMax, 1); left > 0 && !in.failed(); --left) {
    const protocol::Owner owner{0, in.boolean("the kind of an owner"), {in.fixed("the id of a node")}};
    Node& node = nodes_.use(key_of_node(owner));
    for (LogIndex* index : {&node.changed_at, &node.forgotten}) index->value = in.varint("a field of a node");
    node.starts.resize(in.count("the number of starts", kStartsMax, sizeof(Start::id)));
    for (Start& start : node.starts) {
      start.id = in.fixed("a start");
      for (LogIndex* index : {&start.begun_at, &start.forgotten}) index->value = in.varint("a field of a start");
      start.has_ended = in.boolean("the end of a start");
      running_ += start.has_ended ? 0u : 1u;
      for (std::size_t runs = in.count("the number of runs", kRunsMax, 2); runs > 0 && !in.failed(); --runs) {
        const std::uint64_t first = in.varint("the beginning of a run");
        start.closed[first] = in.varint("the end of a run");
      }
    }
  }
}

}  // namespace libraft::node
