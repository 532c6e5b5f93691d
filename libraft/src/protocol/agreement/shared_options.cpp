#include "protocol/agreement/shared_options.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <string>
#include <string_view>

namespace libraft::protocol {
namespace {

std::uint64_t in_ms(Duration duration) {
  return static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::milliseconds>(duration).count());
}

std::string as_flag(std::uint64_t value) {
  return value != 0 ? "true" : "false";
}

std::string as_number(std::uint64_t value) {
  return std::to_string(value);
}

std::string as_ms(std::uint64_t value) {
  return std::to_string(value) + " ms";
}

std::string as_node(std::uint64_t value) {
  return value != 0 ? std::to_string(value) : "none";
}

std::string as_reaction(std::uint64_t value) {
  constexpr std::array<std::string_view, 3> kNames{"ignore", "report", "stop"};
  return value < kNames.size() ? std::string(kNames.at(static_cast<std::size_t>(value))) : as_number(value);
}

struct SharedOption {
  std::string_view name;
  std::uint64_t (*value_in)(const NodeOptions&);
  std::string (*in_words)(std::uint64_t);
  bool is_set_by_hosts = false;
};

/// The position of an option is its position on the wire. So a new one goes to the end.
constexpr std::array<SharedOption, 9> kSharedOptions{{
    {"stamps_commands", [](const NodeOptions& all) -> std::uint64_t { return all.stamps_commands ? 1 : 0; }, as_flag},
    {"pre_vote", [](const NodeOptions& all) -> std::uint64_t { return all.core.pre_vote ? 1 : 0; }, as_flag},
    {"check_quorum", [](const NodeOptions& all) -> std::uint64_t { return all.core.check_quorum ? 1 : 0; }, as_flag},
    {"command_bytes_max", [](const NodeOptions& all) -> std::uint64_t { return all.core.command_bytes_max; },
     as_number},
    {"sessions_max", [](const NodeOptions& all) -> std::uint64_t { return all.sessions_max; }, as_number},
    {"on_different_replies",
     [](const NodeOptions& all) { return static_cast<std::uint64_t>(all.on_different_replies); }, as_reaction},
    {"on_different_states", [](const NodeOptions& all) { return static_cast<std::uint64_t>(all.on_different_states); },
     as_reaction},
    {"sleep_interval", [](const NodeOptions& all) { return in_ms(all.sleep_interval); }, as_ms},
    {"preferred_leader", [](const NodeOptions& all) { return all.preferred_leader.value_or(NodeId{}).value; }, as_node,
     true},
}};

std::uint64_t value_of(const SharedOption& option, const NodeOptions& options, bool is_on_host) {
  return option.is_set_by_hosts && is_on_host ? 0 : option.value_in(options);
}

}  // namespace

std::vector<std::uint64_t> shared_values(const NodeOptions& options, bool is_on_host) {
  std::vector<std::uint64_t> values;
  values.reserve(kSharedOptions.size());
  for (const SharedOption& option : kSharedOptions) values.push_back(value_of(option, options, is_on_host));
  return values;
}

void add_differences(const PeerProgress& follower, std::span<const std::uint64_t> values, const NodeOptions& own,
                     bool is_on_host, std::vector<OptionDifference>& differences) {
  if (!follower.is_active) return;
  const auto compare = [&](std::string_view name, std::uint64_t theirs, std::uint64_t ours, const auto& in_words) {
    if (theirs != ours) differences.push_back({follower.id, std::string(name), in_words(theirs), in_words(ours)});
  };
  if (follower.heartbeat_interval != Duration::zero()) {
    compare("election_timeout", in_ms(follower.election_timeout), in_ms(own.core.election_timeout), as_ms);
    compare("heartbeat_interval", in_ms(follower.heartbeat_interval), in_ms(own.core.heartbeat_interval), as_ms);
  }
  for (std::size_t at = 0; at < std::min(values.size(), kSharedOptions.size()); ++at) {
    const SharedOption& option = kSharedOptions.at(at);
    compare(option.name, values[at], value_of(option, own, is_on_host), option.in_words);
  }
}

}  // namespace libraft::protocol
