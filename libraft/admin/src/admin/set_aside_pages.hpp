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
    readable::HttpReply (SetAsidePages::*answer)(const readable::HttpRequest& request);
    bool is_audited;              ///< the request that begins a backup stands for its pieces
    const char* parameters = "";  ///< of the query; a GET may have any
  };
  static const std::array<Page, 5> pages;

  /// The arguments must outlive this object.
  SetAsidePages(GroupHost& host, const Labels& labels, const AdminOptions& options)
      : host_(host), labels_(labels), options_(options) {}

  /// Answers for kListPath and the paths below it.
  [[nodiscard]] readable::HttpReply answer(const readable::HttpRequest& request);
  void end_idle_backups() { downloads_.end_idle(); }

 private:
  readable::HttpReply answer_if_understood(const Page& page, const readable::HttpRequest& request);
  readable::HttpReply list(const readable::HttpRequest& request);
  readable::HttpReply begin_backup(const readable::HttpRequest& request);
  readable::HttpReply backup_piece(const readable::HttpRequest& request) { return downloads_.piece(request); }
  readable::HttpReply end_backup(const readable::HttpRequest& request) { return downloads_.end(request); }
  readable::HttpReply discard(const readable::HttpRequest& request);
  [[nodiscard]] readable::HttpReply failure_of(std::string_view id, std::error_code error, std::string reason) const;

  GroupHost& host_;
  const Labels& labels_;
  const AdminOptions& options_;
  Downloads downloads_;
};

}  // namespace libraft::admin
