#include "protocol/agreement/shared_options.hpp"

#include "core/members.hpp"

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

std::string as_delay(std::uint64_t value) {
  return value != 0 ? as_ms(value) : "none";
}

struct Settings {
  const NodeOptions& node;
  const Surroundings& around;
};

struct SharedOption {
  std::string_view name;
  std::uint64_t (*value_in)(Settings);
  std::string (*in_words)(std::uint64_t);  ///< null if the values may differ
};

/// The position of an option is its position on the wire. So a new one goes to the end.
constexpr std::array<SharedOption, 12> kSharedOptions{{
    {"stamps_commands", [](Settings all) -> std::uint64_t { return all.node.stamps_commands ? 1 : 0; }, as_flag},
    {"pre_vote", [](Settings all) -> std::uint64_t { return all.node.core.pre_vote ? 1 : 0; }, as_flag},
    {"check_quorum", [](Settings all) -> std::uint64_t { return all.node.core.check_quorum ? 1 : 0; }, as_flag},
    {"command_bytes_max", [](Settings all) -> std::uint64_t { return all.node.core.command_bytes_max; }, as_number},
    {"sessions_max", [](Settings all) -> std::uint64_t { return all.node.sessions_max; }, as_number},
    {"on_different_replies", [](Settings all) { return static_cast<std::uint64_t>(all.node.on_different_replies); },
     as_reaction},
    {"on_different_states", [](Settings all) { return static_cast<std::uint64_t>(all.node.on_different_states); },
     as_reaction},
    {"sleep_interval", [](Settings all) { return in_ms(all.node.sleep_interval); }, as_ms},
    {"preferred_leader",
     [](Settings all) { return all.around.is_on_host ? 0 : all.node.preferred_leader.value_or(NodeId{}).value; },
     as_node},
    {"message_bytes_max", [](Settings all) -> std::uint64_t { return all.around.message_bytes_max; }, as_number},
    {"replace_after", [](Settings all) { return in_ms(all.around.replace_after.value_or(Duration::zero())); },
     as_delay},
    {"bootstrap", [](Settings all) -> std::uint64_t { return all.around.first_voters; }, nullptr},
}};
constexpr std::size_t kFirstVotersAt = 11;
static_assert(kSharedOptions.at(kFirstVotersAt).name == "bootstrap");

}  // namespace

std::size_t first_voters_of(const NodeOptions& options) {
  if (!options.bootstrap || options.cluster_exists) return 0;
  return core::find(options.bootstrap->voters, options.id) != nullptr ? options.bootstrap->voters.size() : 0;
}

std::size_t first_voters_in(std::span<const std::uint64_t> values) {
  return values.size() > kFirstVotersAt ? static_cast<std::uint16_t>(values[kFirstVotersAt]) : 0;
}

std::vector<std::uint64_t> shared_values(const NodeOptions& options, const Surroundings& around) {
  std::vector<std::uint64_t> values;
  values.reserve(kSharedOptions.size());
  for (const SharedOption& option : kSharedOptions) values.push_back(option.value_in({options, around}));
  return values;
}

void add_differences(const PeerProgress& follower, std::span<const std::uint64_t> values, const NodeOptions& own,
                     const Surroundings& around, std::vector<OptionDifference>& differences) {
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
    if (option.in_words == nullptr) continue;
    compare(option.name, values[at], option.value_in({own, around}), option.in_words);
  }
}

}  // namespace libraft::protocol
