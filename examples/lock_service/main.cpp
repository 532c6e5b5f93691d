// A lock service with fencing tokens. Start it in three terminals: lock_service 1, lock_service 2 and lock_service 3.
// docs/using/examples.md explains it and shows the requests of its clients.
#include <libraft/admin/admin_pages.hpp>
#include <libraft/http/http_server.hpp>
#include <libraft/libraft.hpp>

#include <unistd.h>

#include <chrono>
#include <iostream>
#include <map>
#include <sstream>
#include <stdexcept>
#include <string>

using namespace libraft::http;

// A lock that a client holds. As text, it is one line.
struct Lock {
  std::string name;
  std::string client;
  std::uint64_t token = 0;    // the log entry that granted the lock, so later tokens are higher
  std::uint64_t renewal = 0;  // the log entry that granted the lock or last renewed it
  int seconds = 0;            // the lock ends if it is not renewed for so long
};

std::ostream& operator<<(std::ostream& out, const Lock& lock) {
  return out << lock.name << ' ' << lock.client << ' ' << lock.token << ' ' << lock.renewal << ' ' << lock.seconds
             << '\n';
}

std::istream& operator>>(std::istream& in, Lock& lock) {
  return in >> lock.name >> lock.client >> lock.token >> lock.renewal >> lock.seconds;
}

// The state that the cluster replicates. It never reads a clock, because the clocks of the nodes differ.
class Locks final : public libraft::StateMachine {
 public:
  void apply(libraft::ApplyBatch& batch) override {
    for (auto& command : batch) {
      command.reply(execute(std::string(command.command()), command.id().index.value) + '\n');
    }
  }
  libraft::Result<libraft::Bytes> query(std::string_view) override { return text(); }
  std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override { return libraft::snapshot_of(text()); }
  std::error_code restore(libraft::SnapshotReader& snapshot) override {
    const auto text = libraft::read_all(snapshot, 1u << 30);
    if (!text) return text.error();
    std::istringstream lines{std::string(text->view())};
    locks_.clear();
    for (Lock lock; lines >> lock;) locks_[lock.name] = lock;
    return lines.eof() ? std::error_code() : libraft::errc::corrupt_data;
  }

 private:
  // Executes "VERB LOCK ARGUMENTS". Returns the status and the text of the HTTP reply.
  std::string execute(const std::string& command, std::uint64_t entry) {
    std::istringstream words(command);
    std::string verb, name;
    words >> verb >> name;
    const auto held = locks_.find(name);
    if (verb == "acquire") {
      Lock lock{name, "", entry, entry, 0};
      if (!(words >> lock.client >> lock.seconds) || lock.seconds < 1 || lock.seconds > 3600) {
        return "400 Send: LOCK CLIENT SECONDS, with at most 3600 seconds";
      }
      if (held != locks_.end() && held->second.client != lock.client) return "409 held by " + held->second.client;
      locks_[name] = lock;
      return "200 " + std::to_string(lock.token);
    }
    // A newer release may know the verb, and its nodes would then have other locks than this one.
    if (verb != "expire" && verb != "renew" && verb != "release") throw std::runtime_error("unknown command " + verb);
    std::uint64_t number = 0;
    if (!(words >> number)) return "400 Send: LOCK TOKEN";
    if (verb == "expire") {
      if (held != locks_.end() && held->second.renewal == number) locks_.erase(held);
      return "200 done";
    }
    if (held == locks_.end() || held->second.token != number) return "409 this token does not hold the lock";
    if (verb == "renew") held->second.renewal = entry;
    if (verb == "release") locks_.erase(held);
    return "200 done";
  }

  libraft::Bytes text() const {
    std::ostringstream lines;
    for (const auto& [name, lock] : locks_) lines << lock;
    return libraft::Bytes(lines.str());
  }

  std::map<std::string, Lock> locks_;
};

// Ends the locks that were not renewed in time. Only the leader measures the time, from when it first saw each renewal.
// All nodes then end the lock at the same entry of the log.
void end_old_locks(libraft::RaftNode& node, const libraft::Leadership& leadership) {
  std::map<std::uint64_t, std::chrono::steady_clock::time_point> seen;
  while (leadership.wait(std::chrono::milliseconds(100))) {
    const auto locks = node.query("");
    if (!locks) continue;
    const auto now = std::chrono::steady_clock::now();
    const auto before = std::exchange(seen, {});
    std::istringstream lines{std::string(locks->reply.view())};
    for (Lock lock; lines >> lock;) {
      seen[lock.renewal] = before.contains(lock.renewal) ? before.at(lock.renewal) : now;
      if (now - seen[lock.renewal] < std::chrono::seconds(lock.seconds)) continue;
      // If this fails, the next round repeats it. That does no harm, because the command names the renewal.
      static_cast<void>(node.propose("expire " + lock.name + ' ' + std::to_string(lock.renewal)));
    }
  }
}

// Returns a completion handler that answers a client, which needs no thread until then. A reply begins with its status.
auto reply_through(const HttpAnswer& answer, const char* prefix = "") {
  return [answer, prefix](std::error_code error, const libraft::Applied& applied) {
    const std::string reply = prefix + std::string(applied.reply.view());
    answer(error ? error_reply(error) : HttpReply{std::stoi(reply), reply.substr(4), {}, "text/plain"});
  };
}

// A client that waits until a lock is free. The feed tells it when to look at the locks again. Each answer comes from a
// linearizable query, so it is never stale.
struct Waiter {
  void look() const {
    node->async_query("", [*this](std::error_code error, const libraft::Applied& locks) {
      if (error) return answer(error_reply(error));
      std::istringstream lines{std::string(locks.reply.view())};
      for (Lock lock; lines >> lock;) {
        if (lock.name != name) continue;
        return is_late() ? answer({409, "still held\n", {}, "text/plain"}) : watch(next(locks.index));
      }
      answer({200, "free\n", {}, "text/plain"});
    });
  }
  void watch(libraft::LogIndex from) const {
    node->async_read_commands(from, {}, [*this](std::error_code error, const libraft::CommandBatch& batch) {
      for (const libraft::CommittedCommand& each : batch.commands) {
        std::string verb, lock;
        std::istringstream(std::string(each.command.view())) >> verb >> lock;
        if (lock == name) return look();
      }
      // After errc::compacted, the state has what the feed lacks. On a node that is cut off, the query fails too.
      error || is_late() ? look() : watch(batch.next);
    });
  }
  bool is_late() const { return std::chrono::steady_clock::now() >= deadline; }

  libraft::RaftNode* node;
  HttpAnswer answer;
  std::string name = {};
  std::chrono::steady_clock::time_point deadline = std::chrono::steady_clock::now() + std::chrono::seconds(20);
};

void serve(std::uint64_t number) {
  const std::vector<libraft::Peer> members{{{1}, "127.0.0.1:7011"}, {{2}, "127.0.0.1:7012"}, {{3}, "127.0.0.1:7013"}};
  const libraft::NodeSetup setup{.id = {number}, .folder = "locks-" + std::to_string(number), .members = members};
  const auto node = libraft::start_node(setup, std::make_unique<Locks>()).value();
  const auto expiry = node->while_leading([&](const auto& leadership) { end_old_locks(*node, leadership); });
  const std::string url = "http://127.0.0.1:" + std::to_string(8010 + number);
  const libraft::AdminPages pages(*node, {.port_offset = 1000});
  HttpServer server({.port = static_cast<std::uint16_t>(8010 + number), .body_bytes_max = 1000});
  for (const std::string verb : {"acquire", "renew", "release"}) {
    server.route("POST", '/' + verb, [&, verb](const HttpRequest& request, const HttpAnswer& answer) {
      node->async_submit(verb + ' ' + std::string(request.body), reply_through(answer));
    });
  }
  server.route("POST", "/wait", [&](const HttpRequest& request, const HttpAnswer& answer) {
    Waiter waiter{node.get(), answer};
    std::istringstream(std::string(request.body)) >> waiter.name;
    waiter.name.empty() ? answer({400, "Send: LOCK\n", {}, "text/plain"}) : waiter.look();
  });
  server.route("GET", "/locks", [&](const HttpRequest&, const HttpAnswer& answer) {
    node->async_query("", reply_through(answer, "200 "));  // linearizable, on every node
  });
  pages.install(server);
  if (const auto error = server.start()) throw std::system_error(error, url);
  std::cout << "Node " << number << " runs. Watch the cluster at " << url << "/ui" << std::endl;
  ::pause();
}

int main(int argc, char** argv) {
  const std::string number = argc == 2 ? argv[1] : "";
  if (number != "1" && number != "2" && number != "3") {
    std::cerr << "Usage: lock_service 1|2|3\n";
    return 2;
  }
  try {
    serve(std::stoull(number));
  } catch (const std::exception& error) {
    std::cerr << error.what() << '\n';
    return 1;
  }
}
