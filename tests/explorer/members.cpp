#include "explorer/members.hpp"

#include <libraft/codec.hpp>

#include <bit>
#include <string>
#include <utility>

namespace libraft::testkit::explore {

namespace {

/// The number of the newest configuration in `log`, or zero.
std::uint8_t newest_change(PackedLog log) {
  for (std::size_t index = log.size(); index > 0; --index) {
    if (log.is_configuration(index)) return log.at(index) & 0xf;
  }
  return 0;
}

Configuration configuration_after(const Shape& shape, std::uint8_t change) {
  Configuration configuration;
  configuration.versions.cluster = kOldestClusterVersion;
  for (std::size_t id = 1; id <= shape.voters; ++id) configuration.voters.push_back({{id}, {}});
  for (std::size_t id = shape.voters + 1; id <= shape.voters + shape.learners; ++id) {
    configuration.learners.push_back({{id}, {}});
  }
  if (change == 0) return configuration;
  Membership goal = goal_of(shape);
  if (change == PackedLog::kGoal) {
    for (const Peer& peer : goal.voters) {
      if (peer.id.value <= shape.voters) continue;
      configuration.learners.push_back(peer);
      configuration.joiners.push_back(peer.id);
    }
  } else {
    if (change == PackedLog::kJoint) configuration.outgoing_voters = configuration.voters;
    configuration.voters = goal.voters;
    configuration.learners.clear();
  }
  if (change != PackedLog::kChanged) configuration.goal = std::move(goal);
  return configuration;
}

/// Each joint consensus exchanges the incarnations of node 1. Returns the one among the new voters, and the other one.
std::pair<std::size_t, std::size_t> twins_after(const Shape& shape, PackedLog log) {
  std::pair<std::size_t, std::size_t> twins{1, shape.second_incarnation()};
  for (std::size_t index = 1; index <= log.size(); ++index) {
    if ((log.at(index) & 0xf) == PackedLog::kJoint) std::swap(twins.first, twins.second);
  }
  return twins;
}

Configuration configuration_with_twin(const Shape& shape, PackedLog log) {
  const auto voters_with = [&](std::size_t first) {
    std::vector<Peer> voters{{{1}, {}, shape.incarnation_of(first)}};
    for (std::size_t id = 2; id <= shape.voters; ++id) voters.push_back({{id}, {}, shape.incarnation_of(id)});
    return voters;
  };
  const auto [incoming, outgoing] = twins_after(shape, log);
  Configuration configuration;
  configuration.versions.cluster = kOldestClusterVersion;
  configuration.founder = shape.incarnation_of(1);
  configuration.voters = voters_with(incoming);
  if (newest_change(log) == PackedLog::kJoint) configuration.outgoing_voters = voters_with(outgoing);
  return configuration;
}

}  // namespace

Membership goal_of(const Shape& shape) {
  Membership goal;
  for (std::size_t id = 1; id <= shape.size(); ++id) {
    if (shape.is_in_goal(id)) goal.voters.push_back({{id}, {}});
  }
  return goal;
}

Configuration configuration_of(const Shape& shape, NodeId id, PackedLog log) {
  if (shape.records_disks()) return configuration_with_twin(shape, log);
  const std::uint8_t change = newest_change(log);
  const bool is_new = id.value > shape.voters + shape.learners;
  return change == 0 && is_new ? Configuration{} : configuration_after(shape, change);
}

Entry entry_at(const Shape& shape, PackedLog log, std::size_t index) {
  if (!log.is_configuration(index)) return unpacked(log, index);
  std::string data;
  encode(configuration_of(shape, {}, log.prefix(index)), data);
  return {{{index}, {log.term_at(index)}}, EntryKind::configuration, Bytes(std::move(data))};
}

bool is_quorum(const Shape& shape, PackedLog log, std::uint32_t nodes) {
  const std::uint32_t old_voters = (1u << shape.voters) - 1;
  const std::uint32_t new_voters = ((1u << shape.goal) - 1) << (shape.size() - shape.goal);
  const auto has_majority = [&](std::uint32_t voters) {
    return 2 * std::popcount(nodes & voters) > std::popcount(voters);
  };
  const std::uint8_t change = newest_change(log);
  if (shape.records_disks()) {
    const auto [incoming, outgoing] = twins_after(shape, log);
    const auto voters_with = [&](std::size_t first) { return (old_voters & ~1u) | 1u << (first - 1); };
    return has_majority(voters_with(incoming)) && (change != PackedLog::kJoint || has_majority(voters_with(outgoing)));
  }
  return (change == PackedLog::kChanged || has_majority(old_voters)) &&
         (change == 0 || change == PackedLog::kGoal || has_majority(new_voters));
}

}  // namespace libraft::testkit::explore
