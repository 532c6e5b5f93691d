#include "admin/option_pages.hpp"

#include <libraft/error.hpp>
#include <libraft/http/typed_input.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string_view>

namespace libraft::admin {
namespace {

/// Calls `visit` with the name and the field of each option.
void each_named_option(auto& options, const auto& visit) {
  visit("electionTimeoutMs", options.election_timeout);
  visit("heartbeatIntervalMs", options.heartbeat_interval);
  visit("snapshotAfterEntries", options.snapshot_after_entries);
  visit("snapshotAfterBytes", options.snapshot_after_bytes);
  visit("snapshotGrowthFactor", options.snapshot_growth_factor);
  visit("trailingEntries", options.trailing_entries);
  visit("trailingBytesMax", options.trailing_bytes_max);
  visit("snapshotBytesPerSecondMax", options.snapshot_bytes_per_second_max);
  visit("scrubBytesPerSecond", options.scrub_bytes_per_second);
}

std::uint64_t number_of_option(std::uint64_t value) {
  return value;
}
std::uint64_t number_of_option(Duration value) {
  return static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::milliseconds>(value).count());
}

void assign_option(std::optional<std::uint64_t>& option, std::uint64_t number) {
  option = number;
}
void assign_option(std::optional<Duration>& option, std::uint64_t number) {
  constexpr std::uint64_t kMillisecondsMax = std::uint64_t{1} << 40;  // fits a Duration, and is invalid as a timeout
  option = std::chrono::milliseconds(static_cast<std::int64_t>(std::min(number, kMillisecondsMax)));
}

/// Returns a sentence about the first mistake, or an empty string. An unknown field is one, because the caller would
/// believe that it has changed something.
std::string read_option_change(std::string_view body, LiveOptions& change) {
  std::string problem;
  const auto value = http::json::parse(body, problem, {.depth_max = 2, .values_max = 64});
  if (!value) return "The body is " + problem + ".";
  if (value->object() == nullptr) return "The body is not a JSON object.";
  for (const http::json::Member& member : *value->object()) {
    std::string names;
    bool is_known = false;
    each_named_option(change, [&](std::string_view name, auto& option) {
      names += fmt::format("{}{}", names.empty() ? "" : ", ", name);
      if (name != member.name) return;
      is_known = true;
      assign_option(option, member.value.u64().value_or(0));
    });
    if (!is_known) return fmt::format("{} is none of the options {}.", http::in_quotes(member.name), names);
    if (!member.value.u64()) return fmt::format("The field {} is not a whole number.", member.name);
  }
  return {};
}

}  // namespace

void write_options(http::json::Writer& out, const LiveOptions& options) {
  out.key("options").begin_object();
  each_named_option(options, [&out](std::string_view name, const auto& option) {
    if (option) out.member(name, number_of_option(*option));
  });
  out.end_object();
}

http::HttpReply options_reply(const LiveOptions& options) {
  http::json::Writer out;
  write_options(out.begin_object().member("ok", true), options);
  return http::json_reply(200, out.end_object().take().value_or("{}"));
}

http::HttpReply change_options(const http::HttpRequest& request,
                               const std::function<std::error_code(const LiveOptions&, std::string*)>& set,
                               const std::function<LiveOptions()>& get) {
  LiveOptions change;
  std::string reason = read_option_change(request.body, change);
  if (!reason.empty()) return http::error_reply(400, "bad_json", reason);
  const std::error_code error = set(change, &reason);
  if (error == errc::invalid_options) return http::error_reply(400, "bad_options", "Nothing was changed: " + reason);
  return error ? http::error_reply(error) : options_reply(get());
}

}  // namespace libraft::admin
