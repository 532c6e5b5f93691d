// Settings, lists of members and the log with names. The tests of the kvserver check their messages one by one.
#include "support/catch.hpp"

#include <libraft/http/event_log.hpp>
#include <libraft/http/member_list.hpp>
#include <libraft/http/settings.hpp>

#include <string>
#include <vector>

namespace libraft::http {
namespace {

struct LeveledLines final : Logger {
  [[nodiscard]] bool is_enabled(LogLevel) const noexcept override { return true; }
  void log(LogLevel level, std::string_view line) noexcept override { lines.emplace_back(level, line); }
  std::vector<std::pair<LogLevel, std::string>> lines;
};

}  // namespace

TEST_CASE("wrong settings give their fallbacks, and only the first one is reported") {
  Settings settings([](const char*) { return " 'many' "; });
  CHECK(settings.port("port", 80) == 80);
  CHECK(settings.log_level("level", LogLevel::error) == LogLevel::error);
  CHECK(settings.ip_address("bind", "::1") == "::1");
  CHECK_FALSE(settings.flag("fast"));
  CHECK(settings.problem() == "port: \"many\" is not a valid port. Use a whole number from 1 to 65535.");
}

TEST_CASE("a node finds itself in a list of members, and a mistake names the setting") {
  TypedMembers typed{.urls = {{"http", "127.0.0.1", 1}, {"http", "b", 2}}, .own_name = "1"};
  typed.listen = {"http", "127.0.0.1", 1};
  std::string why;
  const MemberList list = resolve_members(typed, why).value();
  CHECK(list.self == NamedMember{"1", "http://127.0.0.1:1"});
  CHECK(list.peers == std::vector<NamedMember>{{"2", "http://b:2"}});
  typed.names = std::vector<std::string>{"1"};
  CHECK_FALSE(resolve_members(typed, why));
  CHECK(why == "names: number of names: 1, number of URLs in urls: 2. Give one name for each URL.");
}

TEST_CASE("the event log learns names from addresses, and the named logger uses them") {
  const auto log = std::make_shared<LeveledLines>();
  const auto names = std::make_shared<NodeNames>();
  MembersChanged change;
  change.configuration.value.voters = MemberAddresses{1000}.peers_of({{"n2", "http://b:2"}, {"n1", "http://a:1"}});
  event_log(log, names)->on_event(change);
  named_logger(log, names)->log(LogLevel::info, "node " + std::to_string(node_id_of("n2").value) + " is slow");
  CHECK(log->lines == decltype(log->lines){{LogLevel::info, "voters: n1, n2"}, {LogLevel::debug, "node n2 is slow"}});
}

TEST_CASE("during a change, the event log lists only the voters that leave") {
  const auto log = std::make_shared<LeveledLines>();
  const auto events = event_log(log, std::make_shared<NodeNames>());
  const auto peers = MemberAddresses{1000}.peers_of({{"n1", "http://a:1"}, {"n2", "http://b:2"}, {"n3", "http://c:3"}});
  MembersChanged change;
  change.configuration.value.outgoing_voters = {peers[0], peers[1]};
  change.configuration.value.voters = peers;
  events->on_event(change);
  change.configuration.value.voters = {peers[0], peers[2]};
  events->on_event(change);
  CHECK(log->lines ==
        decltype(log->lines){{LogLevel::info, "voters: n1, n2, n3"}, {LogLevel::info, "voters: n1, n3; leaving: n2"}});
}

}  // namespace libraft::http
