#include "core/address_history.hpp"

#include "core/members.hpp"

#include <algorithm>
#include <cstddef>
#include <vector>

namespace libraft::core {
namespace {

/// Bounds the size of a configuration. A node that drops out of the lists is tried at both of its addresses.
constexpr std::size_t kIdsMax = 256;

void add(std::vector<NodeId>& ids, NodeId id) {
  if (std::find(ids.begin(), ids.end(), id) != ids.end()) return;
  if (ids.size() == kIdsMax) ids.erase(ids.begin());
  ids.push_back(id);
}

void note_differences(AddressHistory& history, const Configuration& before, const Configuration& after) {
  // Without a founder, `before` has the addresses that this node was given, and those say nothing about the cluster.
  if (before.founder != Incarnation{}) {
    for (const NodeId id : members(before)) {
      const Peer* const now = find(after, id);
      if (now == nullptr || now->address != find(before, id)->address) add(history.moved, id);
    }
  }
  for (const NodeId id : after.addresses.unmoved) add(history.unmoved, id);
  for (const NodeId id : after.addresses.moved) add(history.moved, id);
  for (const NodeId id : history.moved) std::erase(history.unmoved, id);
}

}  // namespace

void note_successor(AddressHistory& history, const Configuration& before, const Configuration& after) {
  if (before.founder == Incarnation{}) {
    for (const NodeId id : members(after)) add(history.unmoved, id);
  }
  note_differences(history, before, after);
}

void note_gap(AddressHistory& history, const Configuration& before, const Configuration& after) {
  history.unmoved.clear();
  note_differences(history, before, after);
}

}  // namespace libraft::core
