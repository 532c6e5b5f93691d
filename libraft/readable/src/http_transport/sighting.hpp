// Reads the answers of another node's admin endpoints for ClusterSearch.
#pragma once

#include <libraft/http/cluster_search.hpp>
#include <libraft/http/json.hpp>

#include <optional>
#include <string>
#include <string_view>

namespace libraft::http {

/// Interprets the pages /raft/members and /raft/status of another node. Returns nullopt if they name no cluster.
[[nodiscard]] std::optional<Sighting> read_sighting(const SearchOptions& options, std::string_view members_page,
                                                    std::string_view status_page);

/// Returns a member of an object, or an empty text if it is missing or not a string.
[[nodiscard]] std::string text_in(const json::Value& body, std::string_view name);

}  // namespace libraft::http
