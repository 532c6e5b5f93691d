#include "download.hpp"

#include "support/catch.hpp"

#include <libraft/admin/admin_pages.hpp>
#include <libraft/http/http.hpp>
#include <libraft/storage/memory_storage.hpp>
#include <libraft/transport/local_transport.hpp>

#include <atomic>
#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <string>

TEST_CASE("a download asks again for a piece that the node had no thread or no room for") {
  namespace http = libraft::http;
  std::atomic<int> requests{0};
  http::HttpServer server({});
  server.route("POST", "/raft/backup",
               [](const http::HttpRequest&) { return http::json_reply(200, R"({"id":"a","size":5})"); });
  server.route("POST", "/raft/backup/piece", [&requests](const http::HttpRequest&) {
    const int number = ++requests;
    if (number == 1) return http::error_reply(503, "overloaded", "No thread.");
    return number == 2 ? http::error_reply(500, "reply_dropped", "No room.") : http::json_reply(200, "12345");
  });
  REQUIRE_FALSE(server.start());
  raftctl::Node node;
  node.url = "http://127.0.0.1:" + std::to_string(server.port());
  raftctl::Download download(raftctl::Cluster(node.url, std::chrono::seconds(60)), node, false);
  CHECK(download.next_piece() == "12345");
  CHECK(download.is_complete());
}

TEST_CASE("a download waits while the snapshot grows, and for one timeout while it does not") {
  namespace http = libraft::http;
  constexpr int kLooks = 8;  // they take longer than the timeout
  const bool grows = GENERATE(true, false);
  std::atomic<int> looks{0};
  std::promise<void> saved;
  http::HttpServer server({});
  server.route("GET", "/raft/status", [&](const http::HttpRequest&) {
    const int number = ++looks;
    if (grows && number == kLooks) saved.set_value();
    return http::json_reply(200, R"({"progress":[{"kind":"snapshot","title":"Snapshot","unit":"bytes","done":)" +
                                     std::to_string(grows ? number : 1) + "}]}");
  });
  server.route("POST", "/raft/backup", [ready = saved.get_future().share()](const http::HttpRequest&) {
    ready.wait();
    return http::json_reply(200, R"({"id":"a","size":5})");
  });
  REQUIRE_FALSE(server.start());
  const raftctl::Node node{"http://127.0.0.1:" + std::to_string(server.port())};
  std::string outcome;
  try {
    outcome =
        std::to_string(raftctl::Download(raftctl::Cluster(node.url, std::chrono::seconds(2)), node, false).size());
  } catch (const raftctl::Unavailable& failure) {
    outcome = failure.what();
  }
  if (!grows || looks < kLooks) saved.set_value();
  CHECK(outcome == (grows ? "5" : node.url + " has shown no progress for 2 s."));
}

TEST_CASE("the status of a node shows the snapshot that it saves for a backup, and then the download") {
  struct Halting final : libraft::SnapshotTask {
    explicit Halting(std::function<void()> look) : in_the_middle(std::move(look)) {}
    std::error_code save(libraft::SnapshotSink& sink, const libraft::StopFlag&) override {
      const std::string half(1u << 20, 'x');
      if (const std::error_code error = sink.write(half)) return error;
      in_the_middle();
      return sink.write(half);
    }
    std::function<void()> in_the_middle;
  };
  struct Large final : libraft::StateMachine {
    void apply(libraft::ApplyBatch&) override {}
    std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override { return std::make_unique<Halting>(look); }
    std::error_code restore(libraft::SnapshotReader&) override { return {}; }
    std::function<void()> look;
  };
  raftctl::Node contact;
  std::optional<raftctl::Cluster> cluster;
  raftctl::Works saving;
  auto state = std::make_unique<Large>();
  state->look = [&] { saving = raftctl::saving_in(cluster->page(contact.url, "/raft/status")); };
  const libraft::LocalNetwork network;
  libraft::NodeOptions options;
  options.cluster = {1};
  options.id = {1};
  options.bootstrap.emplace().voters = {{{1}, "localhost:1"}};
  libraft::Components components;
  components.storage = libraft::memory_storage();
  components.transport = network.endpoint({1});
  components.state_machine = std::move(state);
  const auto node = libraft::RaftNode::create(options, std::move(components)).value();
  libraft::AdminPages pages(*node, {.changes = libraft::AdminChanges::everyone});
  contact.url = "http://127.0.0.1:" + std::to_string(pages.serve({}).value());
  cluster.emplace(contact.url, std::chrono::seconds(60));
  REQUIRE_FALSE(node->start());
  REQUIRE(node->wait_leader(std::chrono::seconds(60)));

  raftctl::Download download(*cluster, contact, false);
  REQUIRE(saving.size() == 1);
  CHECK((saving[0].title == "Snapshot on node 1" && saving[0].done >= 1u << 20 && saving[0].done < 2u << 20));
  const std::size_t piece = download.next_piece().size();
  raftctl::Works works;
  raftctl::add_works(works, cluster->page(contact.url, "/raft/status"));
  REQUIRE(works.size() == 1);
  CHECK((works[0].kind == "backup" && works[0].done == piece && works[0].total == download.size()));
}
