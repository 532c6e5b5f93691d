// raftctl wait and groups with hosts that only pretend, for the states that real ones pass quickly.
#include "commands.hpp"
#include "output.hpp"
#include "support/catch.hpp"

#include <libraft/http/http_server.hpp>

#include <array>
#include <chrono>
#include <cstddef>
#include <mutex>
#include <string>
#include <utility>

namespace {

/// Three hosts with the group 7, which the first one leads. None of them names the others as its first members.
class PretendedHosts {
 public:
  PretendedHosts() {
    for (std::size_t i = 0; i < hosts_.size(); ++i) {
      for (const char* path : {"/raft/groups", "/raft/replicas"}) {
        hosts_[i].server.route("GET", path,
                               [this, i](const libraft::http::HttpRequest& request) { return answer(i, request); });
      }
      REQUIRE_FALSE(hosts_[i].server.start());
    }
    for (std::size_t i = 0; i < hosts_.size(); ++i) {
      const std::lock_guard lock(mutex_);
      urls_.at(i) = "http://127.0.0.1:" + std::to_string(hosts_[i].server.port());
    }
    set(1, R"("state":"leader","lastLogIndex":9,"lastApplied":9,"mayFail":1)");
    set(2, R"("state":"follower","lastApplied":9)");
    set(3, R"("state":"follower","lastApplied":9)");
  }

  /// Without `fields`, the host has no replica.
  void set(std::size_t id, std::string fields) {
    const std::lock_guard lock(mutex_);
    replicas_.at(id - 1) = std::move(fields);
  }

  /// Names only the second host and `further` endpoints, and returns the output or the reason of the failure.
  [[nodiscard]] std::string wait(const std::string& further = "") const {
    // The time for further rounds is gone, but each request still has the whole timeout.
    raftctl::Cluster one_round(urls_[1] + further, std::chrono::seconds(60));
    for (int i = 0; i < 10; ++i) one_round = one_round.with_half_the_time();
    try {
      return raftctl::wait_until_safe(one_round, {}).text;
    } catch (const raftctl::Failure& failure) {
      return failure.what();
    }
  }

  [[nodiscard]] raftctl::Report groups() const {
    return raftctl::show_groups({urls_[0] + "," + urls_[1] + "," + urls_[2], std::chrono::seconds(60)}, {});
  }

 private:
  struct Host {
    libraft::http::HttpServer server{{}};
  };

  libraft::http::HttpReply answer(std::size_t i, const libraft::http::HttpRequest& request) {
    using libraft::http::json_reply;
    const std::lock_guard lock(mutex_);
    if (request.path == "/raft/groups")
      return json_reply(200, R"({"groups":1,"nodeId":")" + std::to_string(i + 1) + "\"}");
    std::string replica = R"({"group":7,)" + replicas_.at(i) + R"(,"peers":[)";
    for (const std::size_t peer : {(i + 1) % 3, (i + 2) % 3}) {
      replica += R"({"id":")" + std::to_string(peer + 1) + R"(","raftUrl":")" + urls_.at(peer) + "\"},";
    }
    replica.back() = ']';
    replica += '}';
    return json_reply(200, R"({"replicas":[)" + (replicas_.at(i).empty() ? "" : replica) + "]}");
  }

  std::mutex mutex_;
  std::array<std::string, 3> urls_;
  std::array<std::string, 3> replicas_;
  std::array<Host, 3> hosts_;  // last, because their handlers use the rest
};

constexpr const char* kSafeToStop = "All members have caught up. It is safe to stop one of them.\n";

}  // namespace

TEST_CASE_METHOD(PretendedHosts, "wait finds the hosts through their groups, and names the replica that holds it up") {
  CHECK(wait() == kSafeToStop);
  const std::string refusal = "It is not safe to stop a node.\nGroup 7: ";
  set(3, R"("state":"follower","lastApplied":2)");
  CHECK(wait() == refusal + "host 3 lags by 7 entries.");
  set(3, R"("state":"follower","lastApplied":9,"problem":"it\nabstains")");
  CHECK(wait() == refusal + "host 3 is not ready: it\\x0aabstains.");
  set(3, "");
  CHECK(wait() == refusal + "host 3 has no replica.");
  set(3, R"("state":"follower","lastApplied":9)");
  set(1, R"("state":"leader","lastLogIndex":9,"mayFail":0)");
  CHECK(wait() == refusal + "host 1 does not count on enough voters yet.");
  set(1, R"("state":"leader","lastLogIndex":9,"mayFail":1,"changing":true)");
  CHECK(wait() == refusal + "host 1 is changing the members.");
  set(1, R"("state":"candidate")");
  CHECK(wait() == refusal + "no leader answers.");
}

TEST_CASE_METHOD(PretendedHosts, "groups does not call a host healthy that lacks entries") {
  CHECK(groups().exit_code == raftctl::kDone);
  set(3, R"("state":"follower","lastApplied":2)");
  const raftctl::Report report = groups();
  CHECK(report.exit_code == raftctl::kNotDone);
  CHECK(report.text.ends_with("\nHost 3 lags in 1 group.\n"));
}

TEST_CASE_METHOD(PretendedHosts, "wait does not pass over an endpoint whose groups it cannot see") {
  libraft::http::HttpServer without_pages({});
  REQUIRE_FALSE(without_pages.start());
  const std::string url = "http://127.0.0.1:" + std::to_string(without_pages.port());
  CHECK_THAT(wait("," + url), libraft::test::contains_text("The endpoint " + url + " does not list its groups."));
}

TEST_CASE_METHOD(PretendedHosts, "wait does not call hosts safe that list no group") {
  set(2, "");
  CHECK_THAT(wait(), libraft::test::contains_text("No host lists a group."));
}

TEST_CASE("JSON for a terminal has the same values, and escapes for all control characters") {
  const std::string json = "{\"a\":\n\"\x7f\xc2\x9b\xe2\x80\xae\xf3\xa0\x81\x81\xc3\xa9\"}";
  const std::string shown = raftctl::printable_json(json);
  CHECK(shown == "{\"a\": \"\\u007f\\u009b\\u202e\\udb40\\udc41\xc3\xa9\"}");
  std::string error;
  CHECK(*raftctl::json::parse(shown, error).value().find_string("a") ==
        *raftctl::json::parse(json, error).value().find_string("a"));
}
