// Reads which writes the replicas on the disk of a host have, as a power failure would leave them.
#pragma once

#include "placed/host/host_disk.hpp"

#include <libraft/types.hpp>

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace libraft::testkit::placed {

/// Has only the part before any damage.
struct StoredReplica {
  NodeId host;
  GroupId group;
  std::string set_aside_as = {};  ///< empty if it is in its place
  bool is_forked = false;         ///< see SetAsideRecord
  Incarnation founder = {};
  Incarnation incarnation = {};
  StateId snapshot = 0;
  std::map<LogId, std::uint64_t> writes = {};  ///< in its log
  bool is_in_second_folder = false;
  bool has_one_voter = false;
};

/// Leaves the placement group out.
[[nodiscard]] std::vector<StoredReplica> replicas_in(const HostImage& image, NodeId host);

}  // namespace libraft::testkit::placed
