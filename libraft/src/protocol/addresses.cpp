#include "protocol/addresses.hpp"

#include "base/peer_address.hpp"
#include "core/members.hpp"

#include <algorithm>
#include <utility>

namespace libraft::protocol {
namespace {

bool contains(const std::vector<NodeId>& ids, NodeId id) {
  return std::find(ids.begin(), ids.end(), id) != ids.end();
}

}  // namespace

void Addresses::update(Configuration stored, AddressHistory history) {
  stored_ = std::move(stored);
  history_ = std::move(history);
  if (is_placed_) history_.unmoved.clear();
  std::erase_if(second_choice_, [this](const auto& choice) {
    const Peer* const member = core::find(stored_, choice.first);
    return member == nullptr || member->address != choice.second || contains(history_.unmoved, choice.first);
  });
  choose();
}

std::optional<std::string> Addresses::try_other(NodeId id) {
  // A failure at the address on trial says nothing about the one that is in use again afterwards.
  if (core::find(trial_.addresses, id) != nullptr) return std::nullopt;
  const Peer* const stored = core::find(stored_, id);
  if (stored == nullptr || find_other(*stored) == nullptr || contains(history_.unmoved, id)) return std::nullopt;
  if (second_choice_.erase(id) == 0) second_choice_.emplace(id, stored->address);
  choose();
  return core::find(in_use_, id)->address;
}

void Addresses::take(const Context& context, const PeerLost& lost) {
  is_placed_ = lost.is_placed;
  if (is_placed_) history_.unmoved.clear();
  const auto address = try_other(lost.peer);
  if (!address) return;
  context.out.log(LogLevel::info, "trying node {} at {}", lost.peer.value, *address);
  context.out.actions.emplace_back(PeersChanged{});
}

void Addresses::take(const Context& context, const AddressGiven& given) {
  const Peer& member = given.member;
  const Peer* const before = core::find(given_, member.id);
  if (before != nullptr && before->address == member.address) return;
  for (auto* group : {&given_.voters, &given_.outgoing_voters, &given_.learners})
    std::erase_if(*group, [&member](const Peer& each) { return each.id == member.id; });
  given_.voters.push_back(member);
  choose();
  context.out.actions.emplace_back(PeersChanged{});
}

bool Addresses::is_certain(NodeId id) const {
  if (core::find(trial_.addresses, id) != nullptr) return false;
  const Peer* const stored = core::find(stored_, id);
  return stored == nullptr || find_other(*stored) == nullptr || contains(history_.unmoved, id);
}

std::vector<Peer> Addresses::listed() const {
  std::vector<Peer> members;
  for (const NodeId id : core::members(in_use_)) {
    const Peer* const given = core::find(given_, id);
    if (given == nullptr || given->address.empty()) continue;
    members.push_back({id, id == self_ ? given->address : core::find(in_use_, id)->address});
  }
  return members;
}

const Peer* Addresses::find_other(const Peer& stored) const {
  const Peer* const given = stored.id == self_ ? nullptr : core::find(given_, stored.id);
  if (given == nullptr || given->address.empty()) return nullptr;
  return base::is_same_place(given->address, stored.address) ? nullptr : given;
}

void Addresses::choose() {
  in_use_ = stored_;
  given_in_use_.clear();
  for (auto* group : {&in_use_.voters, &in_use_.outgoing_voters, &in_use_.learners}) {
    for (Peer& member : *group) {
      if (const Peer* const tried = core::find(trial_.addresses, member.id)) {
        member.address = tried->address;
        continue;
      }
      const Peer* const given = find_other(member);
      const bool is_stored_in_use = contains(history_.moved, member.id) != second_choice_.contains(member.id);
      if (given == nullptr || is_stored_in_use) continue;
      member.address = given->address;
      if (core::find(given_in_use_, member.id) == nullptr) given_in_use_.push_back(*given);
    }
  }
}

}  // namespace libraft::protocol
