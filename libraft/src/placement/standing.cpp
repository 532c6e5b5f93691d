#include "placement/standing.hpp"

#include "base/descent.hpp"
#include "core/members.hpp"
#include "placement/map/cluster_map.hpp"

#include <fmt/format.h>

namespace libraft::placement {
namespace {

bool descends(const Side& child, const Side& ancestor) {
  return base::supersedes(child.founder, ancestor.founder) || contains(child.standing.ancestors, ancestor.founder);
}

/// The older of two foundings has recorded a disk that is gone.
bool has_known_earlier_disk(const host_rpc::Standing& side, const host_rpc::Standing& other) {
  return side.recorded != Incarnation{} && side.recorded != other.disk;
}

bool yields_to_stranger(const host_rpc::Standing& own, const host_rpc::Standing& other) {
  if (!other.lists_receiver) return false;
  if (own.is_empty) return other.is_live && !own.is_live;
  // An interrupted recovery gives way to one that has ended, and to nothing else.
  if (own.is_recovered) return other.is_recovered && other.is_complete && !own.is_complete;
  // A restored copy displaces no other cluster. It gives way to one that runs, unless it runs on several hosts itself.
  if (own.is_restored || (other.is_restored && !other.is_recovered))
    return own.is_restored && other.is_live && (own.is_alone || !own.is_live);
  return !has_known_earlier_disk(own, other) &&
         (has_known_earlier_disk(other, own) || (own.is_alone && !other.is_alone));
}

}  // namespace

bool knows_leader(const Status& status) {
  return status.role == Role::leader || (status.leader && core::is_member(status.configuration, status.identity.node));
}

Yield yield_of(const Side& own, const Side& other) {
  if (descends(other, own)) return Yield::to_descendant;
  return !descends(own, other) && yields_to_stranger(own.standing, other.standing) ? Yield::to_stranger : Yield::no;
}

std::string advice_on_rival(NodeId host) {
  return fmt::format(
      "host {} has another placement, and neither descends from the other. Both sides keep their data, and may have "
      "acknowledged writes. Choose one. Stop the hosts of the other, move their folders aside, and start them with "
      "`cluster_exists`",
      host.value);
}

}  // namespace libraft::placement
