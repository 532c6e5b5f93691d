// SetAsidePages: lists the replicas that a host has set aside, hands them out as backups, and discards them.
#pragma once

#include "admin/downloads.hpp"
#include "admin/labels.hpp"

#include <libraft/admin/admin_pages.hpp>
#include <libraft/group_host.hpp>

#include <array>
#include <string_view>

namespace libraft::admin {

/// Any thread may call any function.
class SetAsidePages {
 public:
  static constexpr std::string_view kListPath = "/raft/set-aside";

  struct Page {
    const char* method;
    std::string_view path;
    http::HttpReply (SetAsidePages::*answer)(const http::HttpRequest& request);
    bool is_audited;              ///< the request that begins a backup stands for its pieces
    const char* parameters = "";  ///< of the query; a GET may have any
  };
  static const std::array<Page, 5> pages;

  /// The arguments must outlive this object.
  SetAsidePages(GroupHost& host, const Labels& labels, const AdminOptions& options)
      : host_(host), labels_(labels), options_(options) {}

  /// Answers for kListPath and the paths below it.
  [[nodiscard]] http::HttpReply answer(const http::HttpRequest& request);
  void end_idle_backups() { downloads_.end_idle(); }

 private:
  http::HttpReply answer_if_understood(const Page& page, const http::HttpRequest& request);
  http::HttpReply list(const http::HttpRequest& request);
  http::HttpReply begin_backup(const http::HttpRequest& request);
  http::HttpReply backup_piece(const http::HttpRequest& request) { return downloads_.piece(request); }
  http::HttpReply end_backup(const http::HttpRequest& request) { return downloads_.end(request); }
  http::HttpReply discard(const http::HttpRequest& request);
  [[nodiscard]] http::HttpReply failure_of(std::string_view id, std::error_code error, std::string reason) const;

  GroupHost& host_;
  const Labels& labels_;
  const AdminOptions& options_;
  Downloads downloads_;
};

}  // namespace libraft::admin
