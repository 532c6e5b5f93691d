#include "admin/progress.hpp"

#include <fmt/format.h>

#include <cstddef>
#include <ranges>

namespace libraft::admin {

void add_work(std::vector<Work>& work, const Status& status, const Labels& labels) {
  const GroupId group = status.identity.group;
  const auto title = [&](std::string_view what, NodeId member) {
    if (group == GroupId{}) return fmt::format("{} {}", what, labels.in_words(member));
    return fmt::format("{} host {} in group {}", what, labels.text(member), group.value);
  };
  std::optional<NodeId> waiting;  // for the checkpoint of a DurableState
  for (const PeerProgress& follower : status.progress) {
    const NodeId id = follower.id;
    if (!follower.is_active) continue;
    if (follower.state == ProgressState::snapshot) {
      if (follower.snapshot_bytes.done == 0) waiting = id;
      work.push_back({"snapshot_transfer", title("Snapshot for", id), "bytes", follower.snapshot_bytes, id, group});
    } else if (follower.is_behind) {
      const WorkProgress entries{follower.match.value, status.log_last.index.value};
      work.push_back({"catch_up", title("Log for", id), "entries", entries, id, group});
    }
  }
  if (status.saving_bytes.done == 0) return;
  work.push_back(
      {"snapshot", title("Snapshot on", status.identity.node), "bytes", status.saving_bytes, waiting, group});
}

void add_work(std::vector<Work>& work, const PlacementStatus& status, const Labels& labels) {
  if (status.restore && status.restore->is_verifying) {
    work.push_back({"verify_backup", "Verifying the backup", "bytes", status.restore->bytes});
  } else if (status.restore) {
    work.push_back({"restore", "Restore", "bytes", status.restore->bytes});
  }
  for (const PlacementWork& each : status.work) {
    const WorkProgress groups{each.done, each.total};
    switch (each.kind) {
      case PlacementWork::Kind::move:
        work.push_back({"move", "Moves", "groups", groups});
        break;
      case PlacementWork::Kind::drain:
        work.push_back({"drain", "Drain of host " + labels.text(each.host), "groups", groups, each.host});
        break;
      case PlacementWork::Kind::rebalance:
        work.push_back({"rebalance", "Rebalance", "groups", groups});
        break;
    }
  }
}

void write_work(http::json::Writer& out, const std::vector<Work>& work, const Labels& labels) {
  constexpr std::ptrdiff_t kShownMax = 100;
  out.key("progress").begin_array();
  for (const Work& each : work | std::views::take(kShownMax)) {
    out.begin_object().member("kind", each.kind).member("title", each.title).member("unit", each.unit);
    out.member("done", each.amount.done).member("total", each.amount.total);
    if (each.node) out.member("node", labels.text(each.node));
    if (each.group != GroupId{}) out.member("group", std::to_string(each.group.value));
    out.end_object();
  }
  out.end_array();
}

}  // namespace libraft::admin
