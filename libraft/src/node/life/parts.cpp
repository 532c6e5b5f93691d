#include "node/life/parts.hpp"

#include "base/digest.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

namespace libraft::node {
namespace {

/// Reduces the options to what the transport can carry.
void reduce_to(const TransportLimits& limits, base::NodeSettings& options) {
  CoreOptions& core = options.core;
  core.command_bytes_max = std::min(core.command_bytes_max, limits.message_bytes_max);
  core.append_bytes_max = std::min(core.append_bytes_max, limits.message_bytes_max);
  options.snapshot_chunk_bytes = std::min(options.snapshot_chunk_bytes, limits.message_bytes_max);
  options.in_flight_messages_max = std::min(options.in_flight_messages_max, limits.in_flight_max);
  // Each transport has room for the first four chunks.
  core.snapshot_chunks_in_flight_max =
      std::min(core.snapshot_chunks_in_flight_max, std::max<std::size_t>(limits.in_flight_max, 4));
}

OwnVersions as_of_release(OwnVersions versions, std::uint32_t release) {
  versions.announced.newest.cluster = release;
  if (versions.announced.allowed > release) versions.announced.allowed = release;
  return versions;
}

}  // namespace

NodeParts::NodeParts(NodeOptions node_options, Components node_components, Runtime& lanes, Setup node_setup)
    : setup(std::move(node_setup)),
      options(std::move(node_options), setup.limits),
      components(std::move(node_components)),
      machine(*components.state_machine, options.session_replies_bytes_max,
              options.on_different_replies != OnDivergence::ignore),
      runtime(lanes),
      identity{options.cluster, options.group, options.id, setup.randomness.incarnation},
      versions(as_of_release(own_versions(options, components), setup.release)),
      reporter(components.observer, components.logger) {
  reduce_to(components.transport->limits(), options);
  if (options.core.held_bytes_max != 0) machine.store_apply_history();
  if (options.stamps_commands) machine.expect_stamps();
  if (setup.sharing.budget) machine.borrow_from(*setup.sharing.budget);
  if (setup.is_placed) reporter.note_placement();
  board.note_life({identity, NodeState::created, {}, versions}, nullptr, reporter.metrics());
}

std::uint64_t NodeParts::draw() {
  // Tests repeat the randomness in each life, so the time is part of the number.
  const std::string text =
      fmt::format("{} {} {}", setup.randomness.seed, runtime.now().time_since_epoch().count(), ++draws);
  return base::digest64(text, setup.randomness.incarnation.value) | 1;
}

}  // namespace libraft::node
