#include "api/status_json.hpp"

#include <libraft/admin/admin_pages.hpp>
#include <libraft/http/json.hpp>

namespace kvserver {

namespace json = libraft::readable::json;
using libraft::readable::NodeNames;

std::string not_leader_json(const libraft::Status& status, const NodeNames& names) {
  // A slightly old status may still name this node as the leader. Then give no hint, because it would send the client
  // back here.
  const auto leader = status.leader == status.identity.node ? std::nullopt : status.leader;
  json::Writer out;
  out.begin_object()
      .member("ok", false)
      .member("error", "not_leader")
      .member("message", "not leader")
      .member("leaderId", names.display_name(leader))
      .member("leader", names.client_url(leader))
      .end_object();
  return out.take().value_or("{}");
}

std::string health_json(const libraft::Status& status, const NodeNames& names) {
  json::Writer out;
  out.begin_object()
      .member("ok", true)
      .member("nodeId", names.display_name(status.identity.node))
      .member("state", libraft::role_word(status.role))
      .member("term", status.term.value)
      .member("leaderId", names.display_name(status.leader))
      .member("leader", names.client_url(status.leader))
      .member("commitIndex", status.commit.value)
      .member("lastApplied", status.applied.value)
      .end_object();
  return out.take().value_or("{}");
}

}  // namespace kvserver
