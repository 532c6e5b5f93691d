// The member `progress` of the pages: the long work that is under way, in one form for all kinds.
#pragma once

#include "admin/labels.hpp"

#include <libraft/http/json.hpp>
#include <libraft/placement.hpp>
#include <libraft/status.hpp>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::admin {

struct Work {
  std::string_view kind;
  std::string title;  ///< for people; it also tells one work of a cluster from all others
  std::string_view unit;
  WorkProgress amount;
  std::optional<NodeId> node = {};  ///< the member that waits for it, or the host that is drained
  GroupId group = {};
};

/// Adds the snapshot that a node saves and, on a leader, the followers that catch up.
void add_work(std::vector<Work>& work, const Status& status, const Labels& labels);
/// Adds the restore on this host, and the moves, drains and rebalances of its cluster.
void add_work(std::vector<Work>& work, const PlacementStatus& status, const Labels& labels);
/// Writes the first hundred.
void write_work(http::json::Writer& out, const std::vector<Work>& work, const Labels& labels);

}  // namespace libraft::admin
