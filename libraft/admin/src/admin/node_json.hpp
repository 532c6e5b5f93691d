// The JSON that describes a node and its cluster.
#pragma once

#include "admin/labels.hpp"
#include "admin/progress.hpp"

#include <libraft/configuration.hpp>
#include <libraft/http/json.hpp>
#include <libraft/status.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

namespace libraft::admin {

/// Returns the URL of a member's pages, or an empty text.
using UrlOf = std::function<std::string(const Peer&)>;

/// The answer to a change that only the leader can make.
[[nodiscard]] std::string not_leader_json(const Status& status, const Labels& labels, const UrlOf& url_of);
/// The answer of /raft/members.
/// `unchanged` says why a request has changed nothing.
[[nodiscard]] std::string members_json(const Status& status, const Labels& labels, const UrlOf& url_of,
                                       std::string_view unchanged = {});
/// The answer of /raft/status. Only a leader tells how far the others are, and whether they answer. `work`
/// is what the status does not show.
[[nodiscard]] std::string status_json(const Status& status, const Metrics& metrics, const Labels& labels,
                                      const UrlOf& url_of, std::vector<Work> work = {});
/// The answer of /raft/problems.
[[nodiscard]] std::string problems_json(const Status& status, const Metrics& metrics, const Labels& labels);
/// The answer of /raft/verify.
[[nodiscard]] std::string verification_json(const Verification& verification, const Labels& labels);

/// Writes the members of an element of /raft/replicas: a part of the status, and why the node is not ready.
void write_replica(http::json::Writer& out, const Status& status, const Labels& labels, const UrlOf& url_of);
/// Writes the members about the clock and about options that differ, if there is anything to say.
void write_disagreements(http::json::Writer& out, std::chrono::seconds clock_error,
                         const std::vector<OptionDifference>& differences, const Labels& labels);
/// Writes the versions of the cluster, and those that a member supports.
void write_versions(http::json::Writer& out, const Versions& cluster, const MemberVersions& own);
/// Returns an id in 16 hexadecimal digits.
[[nodiscard]] std::string hex_text(std::uint64_t id);
/// Writes the members `cluster` and, once it is known to be committed, `founder`.
void write_cluster(http::json::Writer& out, const Status& status);

}  // namespace libraft::admin
