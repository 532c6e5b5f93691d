// Context: what a state machine beside the core sees during a call. The machine keeps no reference, so it can be
// copied.
#pragma once

#include "protocol/output.hpp"

#include <libraft/core.hpp>
#include <libraft/options.hpp>

#include <utility>

namespace libraft::protocol {

struct Context {
  const NodeOptions& options;
  const Identity& self;
  const Core& core;
  const CoreStatus& status;  ///< after the last step of the core
  TimePoint now;
  Output& out;

  /// The configuration in force.
  [[nodiscard]] const Configuration& members() const { return core.configuration().value; }
  /// Returns true if a leader has written that configuration, which may not be committed yet.
  [[nodiscard]] bool is_founded() const { return members().founder != Incarnation{}; }
  /// The version that all members can read.
  [[nodiscard]] std::uint32_t cluster_version() const { return core.committed_configuration().value.versions.cluster; }
  [[nodiscard]] bool leads() const { return status.role == Role::leader; }

  // These name the founder only if it is committed.
  void request(NodeId peer, rpc::Body body) const { out.send(rpc::request_to(peer, status.founder, std::move(body))); }
  void reply(const Routing& to, rpc::Body body) const { out.send(rpc::reply_to(to, status.founder, std::move(body))); }
};

}  // namespace libraft::protocol
