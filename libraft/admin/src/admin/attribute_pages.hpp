// The page /raft/attributes, which changes the priority and the metadata of a member.
#pragma once

#include "admin/labels.hpp"

#include <libraft/admin/admin_pages.hpp>
#include <libraft/group_host.hpp>

namespace libraft::admin {

[[nodiscard]] http::HttpReply update_member(RaftNode& node, const Labels& labels, const AdminOptions& options,
                                            const http::HttpRequest& request);
/// Updates the member in each group that this host leads. The reply counts the groups that still have other values.
[[nodiscard]] http::HttpReply update_member(GroupHost& host, const Labels& labels, const AdminOptions& options,
                                            const http::HttpRequest& request);

}  // namespace libraft::admin
