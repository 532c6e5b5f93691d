// The samples of the admin endpoints: on a server of cpp-httplib, and on a port of their own.
#include <libraft/admin/admin_pages.hpp>
#include <libraft/libraft.hpp>
#include <libraft/storage/memory_storage.hpp>
#include <libraft/transport/local_transport.hpp>

#include <httplib.h>

#include <chrono>
#include <iostream>
#include <memory>
#include <string>
#include <system_error>
#include <thread>
#include <utility>

namespace {

struct NoState final : libraft::StateMachine {
  void apply(libraft::ApplyBatch&) override {}
  std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override { return libraft::snapshot_of({}); }
  std::error_code restore(libraft::SnapshotReader&) override { return {}; }
};

std::unique_ptr<libraft::RaftNode> start_node(const libraft::LocalNetwork& network) {
  const libraft::NodeOptions options{.id = {1},
                                     .bootstrap = libraft::Configuration{.voters = {{{1}, "127.0.0.1:7000"}}}};
  libraft::Components components{.transport = network.endpoint({1}),
                                 .storage = libraft::memory_storage(),
                                 .state_machine = std::make_unique<NoState>()};
  auto node = libraft::RaftNode::create(options, std::move(components)).value();
  if (const auto error = node->start()) throw std::system_error(error);
  return node;
}

// sample: mount
void answer(const libraft::AdminPages& pages, const httplib::Request& request, httplib::Response& response) {
  const std::size_t mark = request.target.find('?');
  const std::string query = mark == std::string::npos ? "" : request.target.substr(mark + 1);
  const std::string origin = request.get_header_value("Origin");  // lets the live view of other members read the reply
  const auto reply = pages.respond(request.method, request.path, query, request.body, false, origin);
  response.status = reply.status;
  response.set_content(reply.body, reply.content_type);
  for (const auto& [name, value] : reply.headers) response.set_header(name, value);
}
// end of sample

void add_pages(httplib::Server& server, const libraft::AdminPages& pages) {
  // sample: get
  server.Get(".*", [&pages](const auto& request, auto& response) { answer(pages, request, response); });
  // end of sample
  // sample: changes
  const auto change = [&pages](const httplib::Request& request, httplib::Response& response) {
    const std::string origin = request.get_header_value("Origin");
    if (libraft::http::may_be_forged(origin, request.get_header_value("Host"))) {
      response.status = 403;
    } else {
      answer(pages, request, response);
    }
  };
  server.Post(".*", change);
  server.Delete(".*", change);
  // end of sample
}

void show(int port) {
  for (const char* page : {"/readyz?verbose", "/explain"}) {
    const auto reply = httplib::Client("127.0.0.1", port).Get(page);
    if (!reply || reply->status != 200) throw std::runtime_error("an endpoint does not answer");
    std::cout << reply->body;
  }
}

/// Returns true if the administrator can change the node, and a web page of another site cannot.
bool can_change(int port) {
  httplib::Client client("127.0.0.1", port);
  const auto taken = client.Post("/raft/snapshot");
  const auto forged = client.Post("/raft/snapshot", {{"Origin", "http://other.example"}}, "", "text/plain");
  return taken && taken->status == 200 && forged && forged->status == 403;
}

bool knows_urls(libraft::RaftNode& node) {
  // sample: port offset
  // Each machine has its Raft port at 7000, and its admin endpoints at 8000.
  libraft::AdminPages pages(node, {.port_offset = 1000});
  // end of sample
  return pages.respond("GET", "/raft/members", "", "").body.find("http://127.0.0.1:8000") != std::string::npos;
}

}  // namespace

int main() {
  const libraft::LocalNetwork network;
  const auto node = start_node(network);
  if (!node->wait_leader(std::chrono::seconds(10))) return 1;
  libraft::AdminPages pages(*node, {.changes = libraft::AdminChanges::everyone});

  httplib::Server server;
  add_pages(server, pages);
  const int port = server.bind_to_any_port("127.0.0.1");
  std::thread serving([&server] { server.listen_after_bind(); });
  show(port);
  if (!can_change(port)) return 1;
  server.stop();
  serving.join();

  const std::uint16_t wanted_port = 0;  // any free one
  // sample: own port
  const auto own_port = pages.serve({.address = "127.0.0.1", .port = wanted_port});
  // end of sample
  if (!own_port) throw std::system_error(own_port.error());
  show(*own_port);
  return knows_urls(*node) ? 0 : 1;
}
