// MemberChanges: the pages that change the members or the leader.
#pragma once

#include "admin/labels.hpp"

#include <libraft/admin/admin_pages.hpp>

#include <functional>
#include <string>
#include <system_error>

namespace libraft::admin {

/// Thread-safe. The arguments must outlive it.
class MemberChanges {
 public:
  MemberChanges(RaftNode& node, const Labels& labels, const AdminOptions& options)
      : node_(node), labels_(labels), options_(options) {}

  [[nodiscard]] readable::HttpReply list() const { return members(200); }
  [[nodiscard]] readable::HttpReply add(const readable::HttpRequest& request) const;
  [[nodiscard]] readable::HttpReply remove(const readable::HttpRequest& request) const;
  [[nodiscard]] readable::HttpReply cancel() const;
  [[nodiscard]] readable::HttpReply transfer(const readable::HttpRequest& request) const;

 private:
  using Edit = std::function<void(Membership&)>;

  /// An edit that takes back the one before it leaves no voter leaving that did not leave before.
  enum class Purpose { request, rollback };

  /// Applies `edit` to the newest members until the cluster has them, or until the timeout.
  [[nodiscard]] readable::HttpReply change(const Edit& edit, Purpose purpose = Purpose::request) const;
  [[nodiscard]] readable::HttpReply replacement_pending(const Status& status) const;
  [[nodiscard]] readable::HttpReply refusal(std::error_code error) const;
  [[nodiscard]] readable::HttpReply members(int status_code) const;

  RaftNode& node_;
  const Labels& labels_;
  const AdminOptions& options_;
};

}  // namespace libraft::admin
