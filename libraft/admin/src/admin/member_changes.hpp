// MemberChanges: the pages that change the members or the leader.
#pragma once

#include "admin/labels.hpp"

#include <libraft/admin/admin_pages.hpp>

#include <functional>
#include <optional>
#include <string>
#include <system_error>

namespace libraft::admin {

/// Thread-safe. The arguments must outlive it.
class MemberChanges {
 public:
  MemberChanges(RaftNode& node, const Labels& labels, const AdminOptions& options)
      : node_(node), labels_(labels), options_(options) {}

  [[nodiscard]] http::HttpReply list() const { return members(200); }
  [[nodiscard]] http::HttpReply add(const http::HttpRequest& request) const;
  [[nodiscard]] http::HttpReply remove(const http::HttpRequest& request) const;
  [[nodiscard]] http::HttpReply cancel() const;
  [[nodiscard]] http::HttpReply transfer(const http::HttpRequest& request) const;

 private:
  using Edit = std::function<void(Membership&)>;

  /// An edit that takes back the one before it leaves no voter leaving that did not leave before.
  enum class Purpose { request, rollback };

  /// Applies `edit` to the newest members until the cluster has them, or until the timeout.
  [[nodiscard]] http::HttpReply change(const Edit& edit, Purpose purpose = Purpose::request) const;
  /// The same request adds a node and moves one. So a name that is taken by mistake would cut off its member.
  [[nodiscard]] std::optional<http::HttpReply> refusal_of_move(const Peer& wanted) const;
  [[nodiscard]] http::HttpReply replacement_pending(const Status& status) const;
  [[nodiscard]] http::HttpReply refusal(std::error_code error) const;
  [[nodiscard]] http::HttpReply members(int status_code) const;

  RaftNode& node_;
  const Labels& labels_;
  const AdminOptions& options_;
};

}  // namespace libraft::admin
