// What the pages of a node and those of a host share.
#pragma once

#include "admin/health.hpp"

#include <libraft/admin/admin_pages.hpp>
#include <libraft/http/http_server.hpp>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::admin {

[[nodiscard]] http::HttpReply text_reply(int status, std::string text);
/// The page may run its own script and style, and load nothing but data.
[[nodiscard]] http::HttpReply html_reply(std::string page);
[[nodiscard]] std::string_view host_view_page();
/// Returns true if the pages of one of `members` have this name or address.
[[nodiscard]] bool is_name_of_member(std::string_view name, const std::vector<Peer>& members,
                                     const AdminOptions& options);
/// Lets the page that has sent `request` read the reply, if it can be a live view: that asks all members, from the
/// origin of one.
[[nodiscard]] http::HttpReply readable_by_live_view(http::HttpReply reply, const http::HttpRequest& request,
                                                    const std::function<bool(std::string_view)>& is_member);
/// Looks like the answers of Kubernetes, because people and tools know them.
[[nodiscard]] http::HttpReply health_reply(std::string_view name, const std::vector<Check>& checks, bool is_verbose);
[[nodiscard]] bool is_verbose(const http::HttpRequest& request);
/// True for the pages that an orchestrator or a monitor asks. They must answer under any load.
[[nodiscard]] bool is_probe(std::string_view path);
[[nodiscard]] http::HttpReply metrics_reply(std::string text);
/// `is_path` says that the path exists for another method.
[[nodiscard]] http::HttpReply no_page_reply(bool is_path);
[[nodiscard]] http::HttpReply no_group_reply();

[[nodiscard]] bool may_change(const AdminOptions& options, const http::HttpRequest& request);
/// Says why may_change() is false.
[[nodiscard]] http::HttpReply refusal_of_change(const AdminOptions& options, const http::HttpRequest& request);

/// Turns a reason that the library gives into a printable sentence.
[[nodiscard]] std::string sentence_of(std::string phrase);
/// Returns nullopt unless the whole text is a decimal number.
[[nodiscard]] std::optional<std::uint64_t> whole_number(std::string_view text);
/// Fills in the functions that `options` lacks.
[[nodiscard]] AdminOptions with_defaults(AdminOptions options);

}  // namespace libraft::admin
