#include "protocol/addresses.hpp"

#include "base/digest.hpp"
#include "base/peer_address.hpp"
#include "core/members.hpp"

#include <algorithm>
#include <utility>

namespace libraft::protocol {
namespace {

bool contains(const std::vector<NodeId>& ids, NodeId id) {
  return std::find(ids.begin(), ids.end(), id) != ids.end();
}

Configuration given_by(const NodeOptions& options) {
  if (options.join && !options.bootstrap) return {.voters = {{options.id, options.join->own_address}}};
  return options.bootstrap.value_or(Configuration{});
}

std::uint64_t digest_of(const Peer* member) {
  if (member == nullptr || !base::has_place(member->address)) return 0;
  return base::digest64(base::without_name(member->address));
}

}  // namespace

std::uint64_t own_address_digest(const NodeOptions& options) {
  const Configuration given = given_by(options);
  return digest_of(core::find(given, options.id));
}

Addresses::Addresses(const NodeOptions& options, std::uint64_t accepted)
    : self_(options.id), given_(given_by(options)), own_(own_address_digest(options)), accepted_(accepted) {}

void Addresses::update(Configuration stored, AddressHistory history) {
  stored_ = std::move(stored);
  history_ = std::move(history);
  if (is_placed_) history_.unmoved.clear();
  // Earlier releases have not stored it. Behind NAT, the stored address of a node differs although it has not moved.
  if (accepted_ == 0 && lists_only_new_addresses()) accepted_ = digest_of(core::find(stored_, self_));
  const bool is_founded = stored_.founder != Incarnation{};
  // Before the bootstrap, a person may have corrected the address.
  const auto is_as_stored = [this](NodeId id) {
    return id == self_ || digest_of(core::find(given_, id)) == digest_of(core::find(stored_, id));
  };
  const bool is_corrected = !is_founded && !stored_.voters.empty() && !has_own_address(stored_) &&
                            std::ranges::all_of(core::members(stored_), is_as_stored);
  if (own_ != 0 && (accepted_ == 0 || is_corrected)) accepted_ = own_;
  is_newcomer_ = !is_founded || (is_newcomer_ && !core::is_member(stored_, self_));
  has_moved_ =
      own_ != 0 && accepted_ != own_ && !stored_.voters.empty() && !precedes_this_node() && !has_own_address(stored_);
  std::erase_if(second_choice_, [this](const auto& choice) {
    const Peer* const member = core::find(stored_, choice.first);
    return member == nullptr || member->address != choice.second || contains(history_.unmoved, choice.first);
  });
  choose();
}

/// Each member of a copy has moved. So this caller is none, and a person has given it the new address of this node.
bool Addresses::on_called(NodeId caller) {
  if (!has_moved_ || caller == self_) return false;
  const std::uint64_t given = digest_of(core::find(given_, caller));
  if (given == 0 || given != digest_of(core::find(stored_, caller))) return false;
  accepted_ = own_;
  has_moved_ = false;
  choose();
  return true;
}

/// A configuration that is not committed may give way to one with the old addresses.
std::uint64_t Addresses::on_committed(const Configuration& committed) {
  if (own_ != 0 && accepted_ != own_ && !has_moved_ && has_own_address(committed)) accepted_ = own_;
  return accepted_;
}

bool Addresses::has_own_address(const Configuration& members) const {
  return digest_of(core::find(members, self_)) == own_;
}

bool Addresses::lists_only_new_addresses() const {
  bool lists_any = false;
  for (const NodeId id : core::members(stored_)) {
    if (id == self_ || digest_of(core::find(given_, id)) == 0) continue;
    if (find_other(*core::find(stored_, id)) == nullptr) return false;
    lists_any = true;
  }
  return lists_any;
}

std::string Addresses::mismatch() const {
  if (!has_moved_) return {};
  return fmt::format(
      "this node has moved to {}, or it is a copy. So it calls no member at a stored address. After a move, give the "
      "cluster the new address, or list the new addresses of all members on each. To make a copy a cluster of its "
      "own, run `raftctl recover all` for hosts, and DataFolder::recover or `kvserver --recover` for a node",
      base::without_name(core::find(given_, self_)->address));
}

Configuration Addresses::peers() const {
  Configuration peers = in_use_;
  if (own_ == 0) return peers;  // the transport may need no addresses
  for (auto* group : {&peers.voters, &peers.outgoing_voters, &peers.learners})
    std::erase_if(*group, [](const Peer& member) { return !base::has_place(member.address); });
  return peers;
}

std::optional<std::string> Addresses::try_other(NodeId id) {
  // A failure at the address on trial says nothing about the one that is in use again afterwards.
  if (core::find(trial_.addresses, id) != nullptr) return std::nullopt;
  const Peer* const stored = core::find(stored_, id);
  if (stored == nullptr || has_one_address(*stored)) return std::nullopt;
  if (second_choice_.erase(id) == 0) second_choice_.emplace(id, stored->address);
  choose();
  return core::find(in_use_, id)->address;
}

void Addresses::take(const Context& context, const PeerLost& lost) {
  is_placed_ = lost.is_placed;
  if (is_placed_) history_.unmoved.clear();
  // A transport reports a failure only once. So this node notes it for the time when it may use stored addresses.
  const Peer* const stored = has_moved_ || precedes_this_node() ? core::find(stored_, lost.peer) : nullptr;
  if (stored != nullptr && find_other(*stored) != nullptr && !contains(history_.moved, lost.peer))
    second_choice_.emplace(lost.peer, stored->address);
  const auto address = try_other(lost.peer);
  if (!address) return;
  context.out.log(LogLevel::info, "trying node {} at {}", lost.peer.value, *address);
  context.out.actions.emplace_back(PeersChanged{});
}

void Addresses::take(const Context& context, const AddressGiven& given) {
  const Peer& member = given.member;
  const Peer* const before = core::find(given_, member.id);
  if (before != nullptr && before->address == member.address && !has_moved_) return;
  for (auto* group : {&given_.voters, &given_.outgoing_voters, &given_.learners})
    std::erase_if(*group, [&member](const Peer& each) { return each.id == member.id; });
  given_.voters.push_back(member);
  on_called(member.id);  // the map of a copy has no old address
  choose();
  context.out.actions.emplace_back(PeersChanged{});
}

bool Addresses::is_certain(NodeId id) const {
  if (core::find(trial_.addresses, id) != nullptr) return false;
  const Peer* const stored = core::find(stored_, id);
  return stored == nullptr || has_one_address(*stored);
}

bool Addresses::has_one_address(const Peer& stored) const {
  return has_moved_ || precedes_this_node() || !base::has_place(stored.address) || find_other(stored) == nullptr ||
         contains(history_.unmoved, stored.id);
}

std::vector<Peer> Addresses::listed() const {
  std::vector<Peer> members;
  for (const NodeId id : core::members(in_use_)) {
    const Peer* const given = core::find(given_, id);
    if (given == nullptr || given->address.empty()) continue;
    members.push_back({id, id == self_ || has_moved_ ? given->address : core::find(in_use_, id)->address});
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
      const Peer* const given = member.id == self_ && has_moved_ ? core::find(given_, self_) : find_other(member);
      const bool is_stored_in_use = contains(history_.moved, member.id) != second_choice_.contains(member.id);
      const bool is_withheld = has_moved_ || (precedes_this_node() && core::find(given_, member.id) == nullptr);
      if (given == nullptr ? !is_withheld : is_stored_in_use && !has_one_address(member)) continue;
      member.address = given != nullptr ? given->address : std::string(base::without_place(member.address));
      if (core::find(given_in_use_, member.id) == nullptr) given_in_use_.push_back({member.id, member.address});
    }
  }
}

}  // namespace libraft::protocol
