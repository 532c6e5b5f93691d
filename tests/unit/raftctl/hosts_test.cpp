// raftctl with real hosts of many groups.
#include "commands.hpp"
#include "support/catch.hpp"
#include "support/host_cluster.hpp"
#include "support/temporary_directory.hpp"

#include <libraft/admin/host_pages.hpp>

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace libraft::test::hosts {
namespace {

/// Hosts with the groups 1 and 2, and with pages.
struct AdministeredHosts : HostCluster {
  explicit AdministeredHosts(std::size_t count) {
    peers.resize(count);
    start_all();
    create_on_all(range(1, 2));
    AdminOptions options;
    options.changes = AdminChanges::everyone;
    options.timeout = std::chrono::seconds(1);
    options.url_of = [this](const Peer& peer) { return url_of(peer.id.value); };
    for (std::size_t id = 1; id <= count; ++id) {
      pages.push_back(std::make_unique<HostPages>(*running.at(id), options));
      ports.at(id) = pages.back()->serve({}).value();
    }
    for (std::size_t id = 1; id <= count; ++id) {
      for (const std::uint64_t group : {1u, 2u}) REQUIRE(count_up(*running.at(id), group) == std::to_string(id));
    }
  }

  [[nodiscard]] std::string url_of(std::uint64_t id) const {
    return "http://127.0.0.1:" + std::to_string(ports.at(id).load());
  }

  std::array<std::atomic<std::uint16_t>, 5> ports{1, 1, 1, 1, 1};  ///< by id; nothing listens on port 1
  std::vector<std::unique_ptr<HostPages>> pages;
};

/// Runs a command, and returns its output or the reason of its failure.
template <class Command>
std::string output_of(Command command, const std::string& endpoints, std::optional<std::uint64_t> group,
                      const raftctl::Arguments& given = {}) {
  try {
    return command(raftctl::Cluster(endpoints, std::chrono::seconds(60), {}, group), given).text;
  } catch (const raftctl::Failure& failure) {
    return std::string("failed: ") + failure.what();
  }
}

}  // namespace

TEST_CASE("a replacement in one group of a host is cancelled as a whole") {
  AdministeredHosts hosts(3);
  const std::string url = hosts.url_of(1);
  REQUIRE(comes_true([&] { return hosts.running[1]->group({2})->status().versions.cluster == kNewestClusterVersion; }));
  const raftctl::Arguments replacement{"3", "4", hosts.url_of(4), "", "", {}, false, true};
  CHECK_THAT(output_of(raftctl::replace, url, 2, replacement), contains_text("as soon as 4 runs"));
  raftctl::Arguments removal;
  removal.node = "4";
  CHECK_THAT(output_of(raftctl::remove, url, 2, removal), contains_text("replaces node 3 by node 4"));
  CHECK(output_of(raftctl::cancel, url, 1) == "failed: No change of the members is in progress.");
  CHECK(output_of(raftctl::cancel, url, 2) ==
        "The change is cancelled. The voters are 1, 2, 3.\n4 is no longer a member.\n");
  removal.node = "3";
  CHECK(output_of(raftctl::remove, url, 2, removal) ==
        "3 is no longer a member. Keep it running, and remove only group 2 from it.\n");
}

TEST_CASE("groups asks the present hosts, and not those of the first start") {
  AdministeredHosts hosts(3);
  const std::string url = hosts.url_of(1);
  raftctl::Arguments removal;
  removal.node = "3";
  for (const std::uint64_t group : {1u, 2u}) {
    REQUIRE_THAT(output_of(raftctl::remove, url, group, removal), contains_text("3 is no longer a member"));
  }
  // A host without groups knows only its setup, whose other hosts may have left too.
  REQUIRE_FALSE(hosts.running[3]->remove(range(1, 2)));
  CHECK_THAT(hosts.pages[2]->respond("GET", "/raft/groups").body, contains_text(R"("members":[{"id":"3",)"));
  hosts.pages[2].reset();
  const std::string healthy =
      "All groups are healthy.\nNone of these groups is on host 3, which does not answer at " + hosts.url_of(3) + ".\n";
  CHECK(comes_true([&] { return output_of(raftctl::show_groups, url, {}).ends_with(healthy); }));
  CHECK_THAT(output_of(raftctl::verify, url, {}), contains_text("None of these groups is on host 3"));
  // The user expects a host that is an endpoint, and it may have groups of its own.
  CHECK_THAT(output_of(raftctl::show_groups, url + "," + hosts.url_of(3), {}), contains_text("Host 3 does not answer"));
  hosts.ports[3] = hosts.ports[2].load();  // another host has taken its address
  CHECK(comes_true([&] { return output_of(raftctl::show_groups, url, {}).ends_with("All groups are healthy.\n"); }));
}

TEST_CASE("groups and verify sum a dead host up in one line") {
  AdministeredHosts hosts(3);
  const std::string url = hosts.url_of(1);
  CHECK(comes_true([&] { return output_of(raftctl::verify, url, {}) == "All members agree in 2 of 2 groups.\n"; }));
  hosts.pages[2].reset();
  hosts.running[3].reset();
  const std::string silent = "Host 3 does not answer at " + hosts.url_of(3) + ".";
  raftctl::Arguments given;
  given.limit = GENERATE(0u, 20u);
  CHECK(comes_true([&] {
    const std::string line = " 2 groups miss it, such as group 1 on host 1: node 3 does not answer.\n";
    return output_of(raftctl::show_groups, url, {}, given).ends_with("\n\n" + silent + line);
  }));
  CHECK(output_of(raftctl::verify, url, {}) ==
        "Not complete for group 1 and 1 more: Host 3 is down, has failed or lags.\n" + silent +
            "\nAll members agree in 0 of 2 groups.\n");
}

TEST_CASE("a backup into a file begins a group anew if its host restarts") {
  AdministeredHosts hosts(1);
  const int restart_at = GENERATE(1, 2, 0);  // the number of a piece; 0 stands for each
  std::mutex mutex;
  std::optional<HostPages> pages;
  int pieces = 0;
  const auto answer = [&](const http::HttpRequest& request) {
    const std::lock_guard lock(mutex);
    AdminOptions options;
    options.changes = AdminChanges::everyone;
    const bool restarts = request.path == "/raft/backup/piece" && (++pieces == restart_at || restart_at == 0);
    if (!pages || restarts) pages.emplace(*hosts.running[1], options);
    std::string query;
    for (const auto& [name, value] : request.query) query.append(name).append("=").append(value).append("&");
    return pages->respond(request.method, request.path, query, request.body);
  };
  http::HttpServer server{{}};
  for (const char* path : {"/raft/groups", "/raft/replicas", "/raft/status", "/raft/members"})
    server.route("GET", path, answer);
  for (const char* path : {"/raft/backup", "/raft/backup/piece"}) server.route("POST", path, answer);
  REQUIRE_FALSE(server.start());

  const TemporaryDirectory folder;
  raftctl::Arguments given;
  given.file = folder.path() + "/all.backup";
  const std::string url = "http://127.0.0.1:" + std::to_string(server.port());
  CHECK_THAT(output_of(raftctl::back_up, url, {}, given), contains_text(restart_at == 0 ? "failed: " : "has 2 groups"));
  CHECK(std::filesystem::is_empty(folder.path()) == (restart_at == 0));
  const std::lock_guard lock(mutex);
  CHECK(pieces == (restart_at == 0 ? 8 : 3));
}

TEST_CASE("hosts of two clusters with the same id are told apart") {
  const AdministeredHosts ours(1);
  const AdministeredHosts theirs(1);
  const std::string both = ours.url_of(1) + "," + theirs.url_of(1);
  CHECK_THAT(output_of(raftctl::show_groups, both, {}),
             contains_text("failed: The hosts belong to different clusters"));
  CHECK_THAT(output_of(raftctl::show_status, both, 2), contains_text("failed: The endpoints belong to different"));
}

TEST_CASE("a URL that leads to another host fails only the commands that need that host") {
  AdministeredHosts hosts(3);
  hosts.ports[3] = hosts.ports[2].load();
  const std::string url = hosts.url_of(1);
  const raftctl::Report groups = raftctl::show_groups(raftctl::Cluster(url, std::chrono::seconds(60)), {});
  CHECK_THAT(groups.text, contains_text("\n\n" + hosts.url_of(2) + " leads to host 2, and not to host 3.\n"));
  CHECK(groups.exit_code == raftctl::kNotDone);
  CHECK_THAT(output_of(raftctl::take_snapshots, url, 1), contains_text(" leads to 2, and not to 3.\n"));
}

TEST_CASE_METHOD(HostCluster, "a host with a name also has its number, and a zone that is not UTF-8 gets escapes") {
  HostSetup setup = setup_alone();
  setup.zone = "z\xfcrich";
  GroupHost& host = start(std::move(setup));
  REQUIRE_FALSE(host.placement().create_groups(range(1, 1)));
  AdminOptions options;
  options.names = std::make_shared<http::NodeNames>();
  options.names->add({1}, "east");
  options.changes = AdminChanges::everyone;
  HostPages pages(host, options);
  const std::string url = "http://127.0.0.1:" + std::to_string(pages.serve({}).value());
  CHECK_THAT(output_of(raftctl::show_placement, url, {}), contains_text(R"( z\xfcrich )"));

  raftctl::Arguments given;
  given.set_aside = "all";
  for (const char* const id : {"east", "1"}) {
    given.node = id;
    CHECK(output_of(raftctl::discard_set_aside, url, {}, given) == "Host east has discarded 0 replicas.\n");
    CHECK_THAT(output_of(raftctl::show_options, url, {}, given), contains_text("east  election-timeout-ms"));
  }
  given.node = "2";
  CHECK_THAT(output_of(raftctl::discard_set_aside, url, {}, given), contains_text("No host 2 answers."));
  given.node = "west";
  CHECK_THAT(output_of(raftctl::begin_maintenance, url, {}, given), contains_text("The known ids are: east."));
}

}  // namespace libraft::test::hosts
