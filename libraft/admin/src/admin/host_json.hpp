// The JSON that describes a host of many groups. None of it wakes a group.
#pragma once

#include "admin/labels.hpp"
#include "admin/node_json.hpp"

#include <libraft/group_host.hpp>

#include <cstdint>
#include <string>

namespace libraft::admin {

class HostJson {
 public:
  /// The arguments must outlive this object.
  HostJson(const GroupHost& host, const Labels& labels, const UrlOf& url_of)
      : host_(host), labels_(labels), url_of_(url_of) {}

  /// The answer of /raft/groups. It lists at most `limit` unhealthy groups behind the group `after`.
  [[nodiscard]] std::string summary(GroupId after, std::uint64_t limit) const;
  /// The answer of /raft/replicas.
  [[nodiscard]] std::string replicas(GroupId after) const;
  /// The answer of /raft/set-aside, without the first `offset` replicas.
  [[nodiscard]] std::string set_aside(std::uint64_t offset) const;
  /// The answer of /raft/overview. It takes a few bytes for each group.
  [[nodiscard]] std::string overview() const;
  /// The answer of /raft/problems.
  [[nodiscard]] std::string problems() const;

 private:
  void write_diagnosis(http::json::Writer& out, const HostSummary& summary) const;
  void write_hosts(http::json::Writer& out, const HostSummary& summary) const;
  void write_identity(http::json::Writer& out) const;
  void write_change(http::json::Writer& out, const Status& status) const;

  const GroupHost& host_;
  const Labels& labels_;
  const UrlOf& url_of_;
};

}  // namespace libraft::admin
