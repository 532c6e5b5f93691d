// HostPages on a real host.
#include <libraft/admin/host_pages.hpp>

#include "admin/node_json.hpp"
#include "support/catch.hpp"
#include "support/certificates.hpp"
#include "support/hanging_files.hpp"
#include "support/host_cluster.hpp"
#include "support/raw_client.hpp"

#include <libraft/http/json.hpp>
#include <libraft/storage/posix_file_system.hpp>

#include <stdexcept>

#include <cstdlib>

namespace libraft::test::hosts {
namespace {

/// Groups 1 and 2 have a leader, and groups 3 to 5 wait for one.
struct HostWithPages : HostCluster {
  HostWithPages() {
    REQUIRE_FALSE(host.create(range(1, 2)));
    REQUIRE_FALSE(host.create(range(3, 5), {.groups_exist = true}));
    REQUIRE(count_up(host, 1) == "1");
    REQUIRE(count_up(host, 2) == "1");
  }

  GroupHost& host = start(setup_alone());
  const HostPages pages{host, {.changes = AdminChanges::local_only}};
};

}  // namespace

TEST_CASE_METHOD(HostWithPages, "the summary of a host counts its groups, and lists the unhealthy ones in parts") {
  REQUIRE(comes_true([&] { return host.summary().asleep == 2; }));
  const std::string problem = host.unhealthy().at(1).problem;
  const Status first = host.group({1})->status();
  const std::string expected =
      R"({"nodeId":"1","groups":5,"withoutLeader":3,"asleep":2,"states":{"running":5},)"
      R"("roles":{"follower":3,"leader":2},"leaders":{"1":2},"members":[{"id":"1","raftUrl":"http://)" +
      peers[0].address + R"("}],"unhealthy":3,"unhealthyGroups":[{"group":4,"problem":")" + problem +
      R"("}],"setAside":0,"setAsideBytes":0,"firstGroup":1,"cluster":")" +
      admin::hex_text(first.identity.cluster.value) + R"(","founder":")" +
      admin::hex_text(first.configuration.founder.value) + R"(","clusterVersion":10,)";
  CHECK(comes_true([&] { return pages.respond("GET", "/raft/groups", "after=3&limit=1").body.starts_with(expected); }));
  for (const char* path : {"/raft/groups", "/raft/overview", "/raft/problems"}) {
    CHECK_THAT(pages.respond("GET", path).body,
               contains_text(R"("member":"1","cause":"In 3 groups, such as 3, host 1 knows no leader.",)"));
  }
  CHECK(pages.respond("GET", "/raft/groups", "limit=-1").status == 400);
  CHECK(pages.respond("POST", "/raft/groups").status == 405);
}

TEST_CASE_METHOD(HostWithPages, "a host lists the progress of its replicas, and why they are not ready") {
  const std::string text = pages.respond("GET", "/raft/replicas", "after=1").body;
  CHECK(text.starts_with(R"({"replicas":[{"group":2,"state":"leader",)"));
  CHECK_THAT(text, contains_text(R"("changing":false,"mayFail":0,"peers":[]},{"group":3,"state":"follower",)"));
  CHECK_THAT(text, contains_text(R"("problem":"leader: it knows no leader")"));
  CHECK(pages.respond("GET", "/raft/replicas", "after=5").body == R"({"replicas":[],"more":false})");
  CHECK(pages.respond("GET", "/raft/replicas", "after=x").status == 400);
}

TEST_CASE_METHOD(HostWithPages, "the overview of a host has all its groups by role and problem, and their changes") {
  host.group({2})->async_change_membership({{peers[0], peers[1]}, {}}, {}, [](std::error_code) {});
  REQUIRE(comes_true([&] { return host.group({2})->status().configuration.goal.has_value(); }));
  const http::HttpReply reply = pages.respond("GET", "/raft/overview");
  CHECK_THAT(reply.body, contains_text(R"({"id":"2","raftUrl":"http://)" + peers[1].address + R"("}],)"));
  CHECK_THAT(reply.body, contains_text(R"("changes":[{"group":"2","newVoters":["2"],"leavingVoters":[]}],)"));
  CHECK_THAT(reply.body, contains_text(R"(,"freeBytes":)"));
  CHECK_THAT(reply.body, contains_text(R"("leads":["1","2"],"terms":[1,1],"follows":["3","4","5"],"changing":["2"],)"));
  CHECK_THAT(reply.body, contains_text(R"(","groups":["3","4","5"]})"));
  CHECK_THAT(pages.respond("GET", "/ui").body, contains_text("<title>Raft hosts</title>"));
  CHECK_THAT(pages.respond("GET", "/ui", "group=1").body, contains_text("<title>Raft cluster</title>"));
}

TEST_CASE_METHOD(HostCluster, "the logger of a user and the pages get escapes for the control characters of a reason") {
  struct Throwing final : StateMachine {
    void apply(ApplyBatch& batch) override {
      for (const AppliedCommand& command : batch) throw std::runtime_error(std::string(command.command()));
    }
    std::unique_ptr<SnapshotTask> begin_snapshot() override { return snapshot_of({}); }
    std::error_code restore(SnapshotReader&) override { return {}; }
  };
  HostSetup setup = setup_alone();
  setup.make_state_machine = [](GroupId) { return std::make_unique<Throwing>(); };
  GroupHost& host = start(std::move(setup));
  REQUIRE_FALSE(host.create(range(1, 1)));
  SubmitOptions options;
  options.timeout = std::chrono::seconds(60);
  REQUIRE_FALSE(host.group({1})->submit(Bytes("a\n\x1b[2J\xc2\x9bz"), options));
  const std::string shown = R"(a\x0a\x1b[2J\xc2\x9bz)";
  CHECK(comes_true([&] { return lines->has(shown) && host.group({1})->status().state == NodeState::failed; }));
  const HostPages pages(host);
  for (const char* path : {"/explain", "/livez"}) {
    CHECK_THAT(pages.respond("GET", path, "group=1").body, contains_text(shown));
  }
}

TEST_CASE_METHOD(HostWithPages, "the metrics of a host are sums, and more groups add no series") {
  const std::string text = pages.respond("GET", "/metrics").body;
  for (const char* line :
       {"groups 5", "groups_unhealthy 3", "groups_without_leader 3", "groups_by_state{state=\"failed\"} 0",
        "groups_by_role{role=\"leader\"} 2", "groups_by_leader{leader=\"1\"} 2", "budget_waiting{kind=\"restore\"} 0",
        "possible_losses_total 0", "session_filter_fill_ratio 0"}) {
    CHECK_THAT(text, contains_text(std::string("\nlibraft_") + line + "\n"));
  }
  const auto elections = host.group({1})->metrics().elections_started + host.group({2})->metrics().elections_started;
  CHECK_THAT(text, contains_text("\nlibraft_elections_started_total " + std::to_string(elections) + "\n"));
  REQUIRE_FALSE(host.create(range(6, 20)));
  const std::string more = pages.respond("GET", "/metrics").body;
  CHECK(std::count(more.begin(), more.end(), '\n') == std::count(text.begin(), text.end(), '\n'));
}

TEST_CASE_METHOD(HostWithPages, "a host is ready while any group has a leader, and each group has its own probes") {
  CHECK(pages.respond("GET", "/livez").status == 200);
  CHECK(pages.respond("GET", "/readyz").status == 200);
  CHECK(pages.respond("GET", "/readyz", "group=3").status == 503);
  REQUIRE_FALSE(host.remove(range(1, 2)));
  CHECK(pages.respond("GET", "/readyz").status == 503);
  CHECK(pages.respond("GET", "/livez").status == 200);
}

TEST_CASE_METHOD(HostCluster, "a host is not ready while its log hangs, although its groups have leaders") {
  HangingFiles files(posix_file_system());
  HostSetup setup = setup_alone();
  setup.adjust = [](NodeOptions& options) { options.disk_stall_max = std::chrono::seconds(1); };
  setup.adjust_log = [&files](SharedLogOptions& options) { options.files = &files; };
  const auto host = start_host(setup).value();
  const HostPages pages(*host);
  REQUIRE_FALSE(host->create(range(1, 2)));
  REQUIRE((count_up(*host, 1) == "1" && count_up(*host, 2) == "1"));
  files.hang_in(setup.folder);
  host->group({1})->async_propose(Bytes("up"), [](std::error_code, const Applied&) {});
  CHECK(comes_true([&] { return pages.respond("GET", "/readyz").body.starts_with("[-]log failed: "); }));
  CHECK_THAT(pages.respond("GET", "/metrics").body, contains_text("\nlibraft_logs_stalled 1\n"));
  CHECK_THAT(pages.respond("GET", "/raft/groups").body, contains_text(R"("stalledLogs":1)"));
  files.hang_in({});
  CHECK(comes_true([&] { return pages.respond("GET", "/readyz").status == 200; }));
}

TEST_CASE_METHOD(HostWithPages, "the probes of a host and of its groups need no thread and no free connection") {
  http::HttpServer server({.connections_max = 0, .threads_max = 0});
  pages.install(server);
  REQUIRE_FALSE(server.start());
  const auto get = [&](const std::string& target) {
    return readable::test::RawClient(server.port()).ask("GET " + target + " HTTP/1.1\r\n\r\n").value();
  };
  for (const char* target : {"/livez", "/readyz", "/metrics", "/livez?group=3", "/metrics?group=1"}) {
    CAPTURE(target);
    CHECK(get(target).status == 200);
  }
  for (const std::string query : {"group=1&verbose", "group=3", "group=6", "group=x", "group=1&cluster=other"}) {
    CHECK(get("/readyz?" + query).body == pages.respond("GET", "/readyz", query).body);
  }
  CHECK(get("/raft/groups").status == 503);
}

TEST_CASE_METHOD(HostWithPages, "the pages of a node serve the group that the query names") {
  CHECK_THAT(pages.respond("GET", "/raft/status", "group=1").body, contains_text(R"("state":"leader")"));
  CHECK_THAT(pages.respond("GET", "/raft/status", "group=3").body, contains_text(R"("state":"follower")"));
  CHECK_THAT(pages.respond("GET", "/raft/status").body, contains_text("needs_group"));
  CHECK_THAT(pages.respond("GET", "/raft/status", "group=9").body, contains_text("no_group"));
  for (const char* query : {"group=", "group=0", "group=1x", "group=99999999999999999999"}) {
    CHECK_THAT(pages.respond("GET", "/raft/status", query).body, contains_text("bad_group"));
  }
  CHECK(pages.respond("GET", "/nothing").status == 404);
  CHECK(pages.respond("POST", "/raft/snapshot", "group=2").status == 403);
  CHECK(pages.respond("POST", "/raft/snapshot", "group=2", "", true).status / 100 == 2);
  CHECK(host.group({1})->status().snapshot == LogId{});
  CHECK(comes_true([&] { return host.group({2})->status().snapshot != LogId{}; }));
  // The pages of a single node do not take a request for another group as their own.
  CHECK(AdminPages(*host.group({1})).respond("GET", "/raft/status", "group=2").status == 404);
}

TEST_CASE_METHOD(HostWithPages, "the backup of a group lasts over several requests") {
  std::string error;
  const auto begun = http::json::parse(pages.respond("POST", "/raft/backup", "group=1", "", true).body, error);
  REQUIRE((begun && begun->find_string("id") != nullptr));
  const std::string query = "offset=0&id=" + *begun->find_string("id");
  CHECK(pages.respond("POST", "/raft/backup/piece", query + "&group=2", "", true).status == 404);
  const http::HttpReply piece = pages.respond("POST", "/raft/backup/piece", query + "&group=1", "", true);
  CHECK(piece.status == 200);
  CHECK(piece.body.size() == begun->find("size")->u64().value_or(0));
}

TEST_CASE_METHOD(HostWithPages, "replicas that are set aside are protected and audited like other data") {
  CHECK(pages.respond("GET", "/raft/set-aside").body == R"({"replicas":[],"more":false})");
  CHECK(pages.respond("GET", "/raft/set-aside", "offset=7").body == R"({"replicas":[],"more":false})");
  CHECK(pages.respond("GET", "/raft/set-aside", "offset=x").status == 400);
  for (const std::string path : {"/raft/set-aside/backup", "/raft/set-aside/discard"}) {
    CHECK(pages.respond("GET", path).status == 405);
    CHECK(pages.respond("POST", path, "replica=1-a").status == 403);
    CHECK(lines->has("audit: POST " + path + " query 'replica=1-a' by a client without a certificate: status 403"));
    for (const char* const query : {"replica=1-a", "replica=..", ""}) {
      CHECK_THAT(pages.respond("POST", path, query, "", true).body, contains_text("no_replica"));
    }
  }
  CHECK(pages.respond("POST", "/raft/set-aside/discard", "replica=1-a&force=true", "", true).status == 404);
  CHECK(pages.respond("POST", "/raft/set-aside/discard", "replica=1-a&force=maybe", "", true).status == 400);
  CHECK(pages.respond("POST", "/raft/set-aside/backup/piece", "id=a&offset=0").status == 403);
  CHECK(pages.respond("POST", "/raft/set-aside/backup/piece", "id=a&offset=0", "", true).status == 404);
  CHECK(pages.respond("POST", "/raft/placement/plan-recovery").status == 403);
  CHECK(pages.respond("POST", "/raft/placement/apply-recovery").status == 403);
}

TEST_CASE_METHOD(HostWithPages, "a list of groups with a thousands separator is refused") {
  for (const std::string list :
       {"1,024", "1, 024", "1 024", "1.024", "1.500", "1'024", "1_024", "1\302\240024", "1-1,000", "7,1,024-2048"}) {
    CAPTURE(list);
    const auto reply =
        pages.respond("POST", "/raft/placement/delete-groups", "", R"({"groups":")" + list + "\"}", true);
    CHECK(reply.status == 400);
    CHECK_THAT(reply.body, contains_text("no thousands separator"));
  }
}

TEST_CASE_METHOD(HostWithPages, "a read-only certificate only monitors a host, whose log names who has acted") {
  const Certificates certificates("host=127.0.0.1 admin");
  certificates.make_read_only("monitor");
  HostPages served(host, {.changes = AdminChanges::everyone});
  if (check_https_files(certificates.of("host")).find("built without TLS") != std::string::npos) {
    CHECK(served.serve({.tls = certificates.of("host")}).error() == errc::invalid_options);
    return;
  }
  const std::string url =
      " https://127.0.0.1:" + std::to_string(served.serve({.tls = certificates.of("host")}).value());
  const auto succeeds = [&](const std::string& who, const std::string& method, const std::string& target) {
    const TlsFiles files = certificates.of(who);
    const std::string command = "curl -sf --noproxy '*' -o /dev/null --cacert '" + files.ca + "' --cert '" +
                                files.certificate + "' --key '" + files.key + "' -X " + method + url + "'" + target +
                                "'";
    return std::system(command.c_str()) == 0;  // NOLINT(bugprone-command-processor)
  };
  for (const char* target : {"/metrics", "/raft/groups", "/raft/status?group=1"}) {
    CHECK(succeeds("monitor", "GET", target));
  }
  CHECK_FALSE(succeeds("monitor", "POST", "/raft/backup?group=1"));
  CHECK_FALSE(succeeds("monitor", "POST", "/raft/snapshot?group=1"));
  CHECK(lines->has("audit: POST /raft/snapshot query 'group=1' by 'monitor' (serial "));
  CHECK(lines->has(") from 127.0.0.1: status 403"));
  CHECK(succeeds("admin", "POST", "/raft/backup?group=1"));
  CHECK(lines->has("audit: POST /raft/backup query 'group=1' by 'admin' (serial "));
  CHECK(lines->has(") from 127.0.0.1: status 200"));
  CHECK_THAT(pages.respond("GET", "/metrics").body,
             contains_text("\nlibraft_clients_refused_total{reason=\"read_only\"} " +
                           std::to_string(tls_refusals().read_only) + "\n"));
}

TEST_CASE_METHOD(HostWithPages, "the pages of a node write their audit log to the logger of the node") {
  const std::shared_ptr<RaftNode> node = host.group({1});
  CHECK(AdminPages(*node).respond("POST", "/raft/transfer", "", "a\nb").status == 403);
  CHECK(lines->has("group 1: audit: POST /raft/transfer body 'a\\x0ab' by a client without a certificate: status 403"));
}

TEST_CASE_METHOD(HostWithPages, "a host changes the options of all groups or of none, also of those that start later") {
  using std::chrono::milliseconds;
  const auto post = [this](std::string_view body) { return pages.respond("POST", "/raft/options", "", body, true); };
  const auto options_of = [this](std::uint64_t group) { return host.group({group})->status().options; };
  REQUIRE_FALSE(host.group({4})->set_options({.heartbeat_interval = milliseconds(250)}));
  const LiveOptions before = options_of(1);
  CHECK_THAT(post(R"({"electionTimeoutMs":500,"trailingEntries":7})").body,
             contains_text("group 4: sleep_interval needs"));
  for (const char* wrong : {R"({"trailingentries":7})", R"({"trailingEntries":"7"})", R"({"trailingEntries":-1})", "[]",
                            R"({"electionTimeoutMs":18446744073709551615})"}) {
    CHECK(post(wrong).status == 400);
  }
  CHECK(pages.respond("POST", "/raft/options", "", R"({"trailingEntries":7})").status == 403);
  CHECK(options_of(1) == before);
  CHECK_THAT(post(R"({"trailingEntries":7})").body, contains_text(R"("trailingEntries":7)"));
  REQUIRE_FALSE(host.create({{6}}));
  for (std::uint64_t group = 1; group <= 6; ++group) CHECK(options_of(group).trailing_entries == 7U);
  CHECK(host.summary().options.election_timeout == milliseconds(1000));
  CHECK_FALSE(host.summary().options.heartbeat_interval);
}

TEST_CASE_METHOD(HostWithPages, "metadata stay text in the pages, and wrong attributes are refused") {
  const auto post = [this](std::string_view body) {
    return pages.respond("POST", "/raft/attributes", "group=1", body, true);
  };
  CHECK_THAT(post(R"({"id":"1","metadata":"<b>\"\n"})").body, contains_text(R"("priority":1,"metadata":"<b>\"\n")"));
  for (const std::string& wrong : std::vector<std::string>{
           R"({"id":"1"})", R"({"priority":1})", R"({"id":"9","priority":1})", R"({"id":"1","priority":4294967296})",
           R"({"id":"1","Priority":1})", R"({"id":"1","metadata":")" + std::string(1025, 'x') + "\"}"}) {
    CHECK(post(wrong).status == 400);
  }
  CHECK(attributes_of(host.group({1})->status().configuration, {1}) == MemberAttributes{{1}, 1, "<b>\"\n"});
}

TEST_CASE_METHOD(HostCluster, "a host without a replica routes a query with its maximum age") {
  start(setup_of(2));
  HostSetup alone = setup_of(1);
  alone.adjust = [peer = peers[0]](NodeOptions& options) { options.bootstrap->voters = {peer}; };
  GroupHost& owner = start(std::move(alone));
  REQUIRE_FALSE(owner.create({{1}}));
  REQUIRE(count_up(owner, 1) == "1");
  ReadOptions options;
  options.timeout = std::chrono::seconds(60);
  options.max_age = std::chrono::nanoseconds(1);
  CHECK(running.at(2)->query({1}, "", options).value().reply.view() == "1");
}

}  // namespace libraft::test::hosts
