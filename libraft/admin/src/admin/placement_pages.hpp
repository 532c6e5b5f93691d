// PlacementPages: shows the placement of a cluster of hosts, and carries out its operations.
#pragma once

#include "admin/change_request.hpp"
#include "admin/labels.hpp"

#include <libraft/admin/admin_pages.hpp>
#include <libraft/group_host.hpp>

#include <array>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <vector>

namespace libraft::admin {

class PlacementPages {
 public:
  static constexpr std::string_view kStatusPath = "/raft/placement";

  /// A request, and what Placement has said about it.
  struct Call {
    ChangeRequest asked;
    PlacementOptions options;
    std::string reason = {};
    std::optional<http::HttpReply> reply = {};  ///< replaces the usual one
    bool has_begun = false;                     ///< the placement shows the operation, so a repeat only has to wait
    bool names_unknown_host = false;
  };
  struct Change {
    std::string_view path;
    /// Does nothing if it refuses the request.
    std::error_code (PlacementPages::*run)(std::string_view body, Call& call) const;
  };
  static const std::array<Change, 18> changes;

  /// The arguments must outlive this object.
  PlacementPages(GroupHost& host, const Labels& labels, const AdminOptions& options)
      : placement_(host.placement()), host_(host), labels_(labels), options_(options) {}

  /// Answers for kStatusPath and the paths below it.
  [[nodiscard]] http::HttpReply answer(const http::HttpRequest& request) const;

 private:
  [[nodiscard]] std::string status_json() const;
  [[nodiscard]] http::HttpReply carry_out(const Change& change, const http::HttpRequest& request) const;
  /// Reads the request for a restore. Returns null, and no error, if it refuses that.
  [[nodiscard]] Result<std::unique_ptr<File>> backup_in(std::string_view body, Call& call) const;
  std::error_code show_moves(const Result<std::vector<ReplicaMove>>& moves, Call& call) const;

  std::error_code create(std::string_view body, Call& call) const;
  std::error_code erase(std::string_view body, Call& call) const;
  std::error_code move(std::string_view body, Call& call) const;
  std::error_code add_host(std::string_view body, Call& call) const;
  std::error_code remove_host(std::string_view body, Call& call) const;
  std::error_code rebalance(std::string_view body, Call& call) const;
  std::error_code set_replicas(std::string_view body, Call& call) const;
  std::error_code cancel(std::string_view body, Call& call) const;
  std::error_code begin_maintenance(std::string_view body, Call& call) const;
  std::error_code end_maintenance(std::string_view body, Call& call) const;
  std::error_code restore(std::string_view body, Call& call) const;
  std::error_code plan_restore(std::string_view body, Call& call) const;
  std::error_code plan_removal(std::string_view body, Call& call) const;
  std::error_code plan_rebalance(std::string_view body, Call& call) const;
  std::error_code recover(std::string_view body, Call& call) const;
  std::error_code plan_recovery(std::string_view body, Call& call) const;
  std::error_code give_way(std::string_view body, Call& call) const;
  std::error_code apply_recovery(std::string_view body, Call& call) const;

  Placement& placement_;
  const GroupHost& host_;
  const Labels& labels_;
  const AdminOptions& options_;
};

}  // namespace libraft::admin
