// raftctl recover with servers that pretend to be hosts.
#include "commands.hpp"
#include "support/catch.hpp"

#include <libraft/http/http_server.hpp>

#include <chrono>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

namespace libraft::test::recovery {
namespace {

using http::error_reply;
using http::HttpReply;
using http::HttpRequest;
using http::json_reply;

const char* const kPlanOfHost2 = R"({"answering":["1","2"],"lost":["3"],"groups":"","alive":["1","2"],"timeoutMs":9,)"
                                 R"("recoveries":[{"groups":"1,3","survivor":"2","reason":"A."},)"
                                 R"({"groups":"2","survivor":"2","reason":"B."}]})";

class PretendedHost {
 public:
  struct Script {
    std::string summary;
    HttpReply plan = error_reply(503, "no_majority", "It is cut off.");
    HttpReply result = {};
  };

  explicit PretendedHost(Script script) : script_(std::move(script)) {
    server_.route("GET", "/raft/groups", [this](const HttpRequest&) { return json_reply(200, script_.summary); });
    server_.route("POST", "/raft/placement/plan-recovery",
                  [this](const HttpRequest& request) { return note(request, script_.plan); });
    server_.route("POST", "/raft/placement/apply-recovery",
                  [this](const HttpRequest& request) { return note(request, script_.result); });
    REQUIRE_FALSE(server_.start());
  }

  [[nodiscard]] std::string url() const { return "http://127.0.0.1:" + std::to_string(server_.port()); }
  [[nodiscard]] std::vector<std::string> bodies() {
    const std::lock_guard lock(mutex_);
    return bodies_;
  }

 private:
  HttpReply note(const HttpRequest& request, const HttpReply& reply) {
    const std::lock_guard lock(mutex_);
    bodies_.emplace_back(request.body);
    return reply;
  }

  const Script script_;
  std::mutex mutex_;
  std::vector<std::string> bodies_;
  http::HttpServer server_{http::HttpServerOptions{}};
};

std::string summary_of_host(int id) {
  return R"({"groups":3,"setAside":0,"nodeId":")" + std::to_string(id) + "\"}";
}

raftctl::Report recover_all(const std::string& endpoints, bool is_dry_run = false) {
  raftctl::Arguments given;
  given.groups = "all";
  given.is_dry_run = is_dry_run;
  given.is_confirmed = true;
  try {
    return raftctl::recover(raftctl::Cluster(endpoints, std::chrono::seconds(60)), given);
  } catch (const raftctl::Failure& failure) {
    return {failure.what(), "", failure.exit_code};
  }
}

}  // namespace

TEST_CASE("recover asks the next host if one is cut off, repeats its plan, and fails for a group that is left") {
  PretendedHost first({summary_of_host(1)});
  PretendedHost second(
      {summary_of_host(2), json_reply(200, kPlanOfHost2),
       json_reply(200, R"({"recoveries":[{"groups":"1-3","survivor":"2"},{"groups":"9","reason":"C."}]})")});
  const raftctl::Report report = recover_all(first.url() + "," + second.url());
  CHECK(report.text == "Host 2 has recovered groups 1-3.\nNo survivor for group 9. C.\n");
  CHECK(report.json.starts_with(R"({"ok":false,"withoutSurvivor":"9",)"));
  CHECK(report.exit_code == raftctl::kNotDone);
  const std::string question = R"({"groups":"","alive":["1","2"],"timeoutMs":60000})";
  const std::string repeated = R"({"groups":"","timeoutMs":9,"answering":["1","2"],"lost":["3"],"alive":["1","2"],)"
                               R"("recoveries":[{"survivor":"2","groups":"1-3"}]})";
  CHECK(first.bodies() == std::vector{question});
  CHECK(second.bodies() == std::vector{question, repeated});
}

TEST_CASE("a dry run of recover only shows the plan") {
  PretendedHost host({summary_of_host(2), json_reply(200, kPlanOfHost2)});
  const raftctl::Report report = recover_all(host.url(), true);
  CHECK(report.text ==
        "Hosts that answer: 1, 2\nHosts that are taken for lost: 3\n"
        "Host 2 is the survivor of groups 1,3. A.\nHost 2 is the survivor of group 2. B.\n");
  CHECK(report.exit_code == raftctl::kDone);
  CHECK(host.bodies().size() == 1);
}

TEST_CASE("recover tells a plan that is out of date from one that may have been carried out") {
  const auto exit_code_after = [](HttpReply result) {
    const PretendedHost host({summary_of_host(2), json_reply(200, kPlanOfHost2), std::move(result)});
    return recover_all(host.url()).exit_code;
  };
  CHECK(exit_code_after(error_reply(409, "plan_outdated", "Host 3 answers.")) == raftctl::kNotDone);
  CHECK(exit_code_after(error_reply(503, "unavailable", "The host stops.")) == raftctl::kUnknown);
  CHECK(exit_code_after(json_reply(202, R"({"waiting":"Group 1 starts."})")) == raftctl::kUnknown);
}

}  // namespace libraft::test::recovery
