#include "demo/demo.hpp"

#include "demo/client.hpp"
#include "demo/controls.hpp"
#include "demo/node_process.hpp"

#include <libraft/admin/admin_pages.hpp>
#include <libraft/http/http_server.hpp>
#include <libraft/http/json.hpp>

#include <fmt/format.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <string>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

namespace kvserver {
namespace {

using libraft::http::error_reply;
using libraft::http::HttpReply;
using libraft::http::HttpRequest;
using libraft::http::HttpServer;

constexpr int kNodes = 3;
constexpr std::chrono::seconds kStartMax{30};

std::string url_of(int port) {
  return fmt::format("http://127.0.0.1:{}", port);
}

/// A temporary folder. The destructor deletes it.
class Folder {
 public:
  Folder() {
    std::string name = std::filesystem::temp_directory_path() / "kvserver-demo-XXXXXX";
    if (::mkdtemp(name.data()) == nullptr) {
      throw std::system_error(errno, std::generic_category(), "cannot make a temporary folder");
    }
    path_ = name;
  }
  ~Folder() {
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
  }
  Folder(const Folder&) = delete;
  Folder& operator=(const Folder&) = delete;
  [[nodiscard]] const std::filesystem::path& path() const { return path_; }

 private:
  std::filesystem::path path_;
};

/// Returns a port such that it and all ports of the nodes are free. Node i uses this port + i for clients, and the
/// ports 1000 and 2000 above.
int find_free_ports() {
  const auto is_free = [](int port) {
    HttpServer probe({.port = static_cast<std::uint16_t>(port)});
    return !probe.start();
  };
  for (int first = 8080; first < 9000; first += 10) {
    bool are_free = is_free(first);
    for (int i = 1; i <= kNodes; ++i) {
      for (const int port : {first + i, first + 1000 + i, first + 2000 + i}) are_free = are_free && is_free(port);
    }
    if (are_free) return first;
  }
  throw std::runtime_error("no free ports were found from 8080 on");
}

class Demo {
 public:
  explicit Demo(const char* program);
  ~Demo() { server_.stop(); }
  Demo(const Demo&) = delete;
  Demo& operator=(const Demo&) = delete;

  /// Returns the URL of the leader, which is empty until the cluster has accepted a write.
  [[nodiscard]] std::string leader() const { return client_->report().leader; }
  [[nodiscard]] std::string url() const { return url_of(first_port_); }

 private:
  void add_pages();
  [[nodiscard]] HttpReply states();
  [[nodiscard]] HttpReply act(const HttpRequest& request);
  [[nodiscard]] HttpReply redirect();

  const Folder folder_;
  const int first_port_ = find_free_ports();
  std::mutex mutex_;
  std::vector<std::unique_ptr<NodeProcess>> nodes_;  // guarded by mutex_
  std::optional<Client> client_;
  HttpServer server_{{.port = static_cast<std::uint16_t>(first_port_)}};
};

Demo::Demo(const char* program) {
  std::string peers;
  std::vector<std::string> client_urls;
  for (int i = 1; i <= kNodes; ++i) peers += (i > 1 ? "," : "") + url_of(first_port_ + 1000 + i);
  for (int i = 1; i <= kNodes; ++i) {
    const std::string name = fmt::format("n{}", i);
    const std::vector<std::string> settings{"NODE_ID=" + name,
                                            fmt::format("KVSTORE_PORT={}", first_port_ + i),
                                            fmt::format("KV_ADVERTISE={}", url_of(first_port_ + i)),
                                            "PEERS=" + peers,
                                            "PEER_IDS=n1,n2,n3",
                                            "KV_STORAGE=wal",
                                            "KV_TRANSPORT=tcp",
                                            "RAFT_SNAPSHOT_THRESHOLD=2000",
                                            "RAFT_DATA_DIR=" + folder_.path().string()};
    client_urls.push_back(url_of(first_port_ + i));
    nodes_.push_back(std::make_unique<NodeProcess>(program, name, settings, folder_.path()));
  }
  client_.emplace(std::move(client_urls));
  add_pages();
  if (const auto error = server_.start()) throw std::system_error(error, "cannot serve the page of the demo");
}

void Demo::add_pages() {
  server_.route("GET", "/", [](const HttpRequest&) { return libraft::redirect_to_live_view(); });
  server_.route("GET", "/ui", [](const HttpRequest&) {
    HttpReply reply;
    reply.body = std::string(libraft::live_view_page()) + std::string(kControls);
    reply.content_type = "text/html; charset=utf-8";
    reply.headers.emplace_back("Content-Security-Policy", "frame-ancestors 'none'");  // other sites cannot hide it
    return reply;
  });
  server_.route("GET", "/raft/status", [this](const HttpRequest&) { return redirect(); });
  server_.route("GET", "/demo", [this](const HttpRequest&) { return states(); });
  server_.route("POST", "/demo", [this](const HttpRequest& request) { return act(request); });
}

HttpReply Demo::states() {
  const auto in_ms = [](Client::Clock::duration time) {
    return static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::milliseconds>(time).count());
  };
  const Client::Report client = client_->report();
  libraft::http::json::Writer out;
  out.begin_object().key("client").begin_object().member("acknowledged", client.acknowledged);
  out.member("verified", client.verified).member("lost", client.lost);
  out.member("waitingMs", in_ms(Client::Clock::now() - client.acknowledged_at));
  out.member("interruptionMs", in_ms(client.interruption)).end_object().key("nodes").begin_object();
  const std::lock_guard lock(mutex_);
  for (const auto& node : nodes_) out.member(node->name(), node->state());
  out.end_object().end_object();
  return libraft::http::json_reply(200, out.take().value_or("{}"));
}

HttpReply Demo::act(const HttpRequest& request) {
  const auto parameter = [&request](const char* name) {
    const auto found = request.query.find(name);
    return found == request.query.end() ? std::string() : found->second;
  };
  const std::string action = parameter("action");
  bool is_known = false;
  {
    const std::lock_guard lock(mutex_);
    for (const auto& node : nodes_) {
      if (node->name() != parameter("node")) continue;
      if (action == "kill") node->kill();
      if (action == "pause") node->pause();
      if (action == "cut") node->cut_off();
      if (action == "repair") node->repair();
      is_known = action == "kill" || action == "pause" || action == "cut" || action == "repair";
    }
  }
  if (!is_known) return error_reply(400, "bad_query", "Name a node, and kill, pause, cut or repair as the action.");
  return states();
}

/// The live view asks for a status once, and then knows all nodes.
HttpReply Demo::redirect() {
  const std::lock_guard lock(mutex_);
  for (int i = 1; i <= kNodes; ++i) {
    if (nodes_[static_cast<std::size_t>(i - 1)]->state() != "running") continue;
    HttpReply reply;
    reply.status = 307;
    reply.headers.emplace_back("Location", url_of(first_port_ + 1000 + i) + "/raft/status");
    return reply;
  }
  return error_reply(503, "unavailable", "No node is running.");
}

}  // namespace

int run_demo(const char* program) {
  std::signal(SIGPIPE, SIG_IGN);
  constexpr std::array kEndSignals{SIGINT, SIGTERM, SIGHUP};
  sigset_t ends;
  sigemptyset(&ends);
  for (const int signal : kEndSignals) sigaddset(&ends, signal);
  pthread_sigmask(SIG_BLOCK, &ends, nullptr);  // before any thread starts

  Demo demo(program);
  const auto give_up = std::chrono::steady_clock::now() + kStartMax;
  while (demo.leader().empty()) {
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
    if (std::chrono::steady_clock::now() > give_up) {
      fmt::print(stderr, "kvserver: the nodes of the demo accepted no write within {} s.\n", kStartMax.count());
      return 1;
    }
    sigset_t pending;
    sigpending(&pending);
    for (const int signal : kEndSignals) {
      if (sigismember(&pending, signal) == 1) return 0;
    }
  }
  const std::string url = demo.leader();
  fmt::print(
      "Three nodes are running on this machine. Watch them in your browser, and kill some:\n\n"
      "  {}/ui\n\n"
      "Or use them:\n\n"
      "  curl -X PUT {}/set -d '{{\"key\":\"name\",\"value\":\"luffy\"}}'\n"
      "  curl '{}/get?key=name'\n\n"
      "Ctrl-C stops them and deletes their data.\n",
      demo.url(), url, url);
  std::fflush(stdout);
  int signal = 0;
  sigwait(&ends, &signal);
  return 0;
}

}  // namespace kvserver
