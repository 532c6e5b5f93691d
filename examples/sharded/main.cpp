// A key-value store that spreads its keys over many Raft groups. Start it in three terminals: sharded 1, sharded 2 and
// sharded 3. docs/using/examples.md explains it, and docs/operating/host_deployment.md puts it on three machines.
#include <libraft/admin/host_pages.hpp>
#include <libraft/group_host.hpp>
#include <libraft/http/http_server.hpp>
#include <libraft/http/node_names.hpp>
#include <libraft/http/settings.hpp>
#include <libraft/libraft.hpp>

#include <algorithm>
#include <cstdlib>
#include <iomanip>
#include <iostream>
#include <map>
#include <optional>
#include <sstream>
#include <stdexcept>
#include <string>
#include <vector>

using namespace libraft::http;

// The number is part of the data: with another one, most keys would belong to another group.
constexpr std::uint64_t kShards = 60;
// Clients reach a host at its Raft port plus this number. So does raftctl, unless the host uses TLS.
constexpr int kClientOffset = 1000;
// With TLS, the admin endpoints need a port of their own, because they trust another CA than the port of the clients.
constexpr int kTlsAdminOffset = 2000;

libraft::GroupId shard_of(const std::string& key) {
  return {libraft::stable_hash(key) % kShards + 1};
}

// The keys of one group. A command is a verb, a quoted key and a quoted value.
class Shard final : public libraft::StateMachine {
 public:
  void apply(libraft::ApplyBatch& batch) override {
    for (const auto& command : batch) {
      std::istringstream words{std::string(command.command())};
      std::string verb, key, value;
      words >> verb >> std::quoted(key) >> std::quoted(value);
      // A newer release may know the verb, and its nodes would then have other values than this one.
      if (verb != "put" && verb != "delete") throw std::runtime_error("unknown command " + verb);
      if (verb == "put") values_[key] = value;
      if (verb == "delete") values_.erase(key);
    }
  }

  // The answer is empty for a missing key, and otherwise "=" and the value.
  libraft::Result<libraft::Bytes> query(std::string_view key) override {
    const auto found = values_.find(key);
    return libraft::Bytes(found == values_.end() ? std::string() : '=' + found->second);
  }

  std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override {
    std::ostringstream text;
    for (const auto& [key, value] : values_) text << std::quoted(key) << std::quoted(value);
    return libraft::snapshot_of(libraft::Bytes(text.str()));
  }

  std::error_code restore(libraft::SnapshotReader& snapshot) override {
    const auto bytes = libraft::read_all(snapshot, 1u << 30);
    if (!bytes) return bytes.error();
    std::istringstream text{std::string(bytes->view())};
    values_.clear();
    for (std::string key, value; text >> std::quoted(key) >> std::quoted(value);) values_[key] = value;
    return text.eof() ? std::error_code() : libraft::errc::corrupt_data;
  }

 private:
  std::map<std::string, std::string, std::less<>> values_;
};

// Every host answers for every key, with or without a replica. A write is applied once, and a read is linearizable.
// A client that waits for its reply needs no thread.
void handle(const libraft::GroupHost& host, const HttpRequest& request, const HttpAnswer& answer) {
  const std::string key = request.parameter("key");
  if (key.empty()) return answer(error_reply(400, "no_key", "Name a key, as in /values?key=color."));
  const libraft::GroupId shard = shard_of(key);
  if (request.method == "GET") {
    return host.async_query(shard, key, [answer](std::error_code error, const libraft::Applied& found) {
      if (error) return answer(error_reply(error));
      if (found.reply.empty()) return answer(error_reply(404, "not_found", "This key has no value."));
      answer({200, std::string(found.reply.view().substr(1)) + '\n', {}, "text/plain"});
    });
  }
  std::ostringstream command;
  command << (request.method == "PUT" ? "put " : "delete ") << std::quoted(key) << std::quoted(request.body);
  host.async_submit(shard, command.str(), [answer, shard](std::error_code error, const auto&) {
    if (error) return answer(error_reply(error));
    answer({200, "done in group " + std::to_string(shard.value) + '\n', {}, "text/plain"});
  });
}

// The call waits until the other hosts run. Each of them may ask, because a repeated call changes nothing.
void create_shards(libraft::GroupHost& host) {
  std::vector<libraft::GroupId> shards(kShards);
  for (std::size_t i = 0; i < kShards; ++i) shards[i] = {i + 1};
  host.placement().async_create_groups(shards, {.timeout = std::chrono::days(1)}, [](auto error, const auto& reason) {
    if (error) std::cerr << "The groups are not complete: " << reason << '\n';
  });
}

std::string ip_of(const std::string& address) {
  return address.substr(0, address.rfind(':'));
}

std::uint16_t port_beside(const std::string& address, int offset) {
  return static_cast<std::uint16_t>(std::stoi(address.substr(address.rfind(':') + 1)) + offset);
}

void serve(std::uint64_t number, const std::vector<std::string>& addresses, const std::string& mode) {
  const libraft::StopSignals signals;
  const Settings settings([](const char* name) {
    const char* const value = std::getenv(name);
    return value == nullptr ? std::nullopt : std::optional<std::string>(value);
  });
  std::optional<libraft::TlsFiles> tls, client_tls;
  if (const auto folder = settings.path("SHARDED_TLS")) {
    const std::string own = *folder + '/' + std::to_string(number);
    tls = client_tls = libraft::TlsFiles{.certificate = own + ".pem", .key = own + ".key", .ca = *folder + "/ca.pem"};
    client_tls->ca = *folder + "/clients.pem";
  }

  const auto logger = libraft::default_logger();
  libraft::HostSetup setup{.id = {number}, .folder = "shards-" + std::to_string(number), .tls = tls, .logger = logger};
  for (const std::string& address : addresses) setup.members.push_back({{setup.members.size() + 1}, address});
  setup.make_state_machine = [](libraft::GroupId) { return std::make_unique<Shard>(); };
  setup.cluster_exists = mode == "--join";
  if (const auto name = settings.text("SHARDED_CLUSTER")) setup.cluster = cluster_id_of(*name);
  setup.zone = settings.text("SHARDED_ZONE").value_or("");
  const auto host = libraft::start_host(std::move(setup)).value();

  // Through these pages, raftctl adds and removes hosts, makes and restores backups, and recovers groups.
  // With TLS, only administrators can connect to them, so they take changes from any machine.
  const int offset = tls ? kTlsAdminOffset : kClientOffset;
  const auto url_of = [offset, scheme = tls ? "https://" : "http://"](const libraft::Peer& peer) {
    if (peer.address.empty()) return std::string();
    return scheme + ip_of(peer.address) + ':' + std::to_string(port_beside(peer.address, offset));
  };
  const auto changes = tls ? libraft::AdminChanges::everyone : libraft::AdminChanges::local_only;
  libraft::HostPages pages(*host, {.changes = changes, .url_of = url_of, .port_offset = offset});

  const libraft::Peer self{{number}, addresses[static_cast<std::size_t>(number - 1)]};
  const std::string ip = ip_of(self.address);
  const std::uint16_t port = port_beside(self.address, kClientOffset);
  HttpServer server({.address = ip, .port = port, .body_bytes_max = 64u << 10, .tls = client_tls, .logger = logger});
  for (const char* method : {"GET", "PUT", "DELETE"}) {
    server.route(method, "/values", [&](auto& request, const auto& answer) { handle(*host, request, answer); });
  }
  if (tls) {
    const auto served =
        pages.serve({.address = ip, .port = port_beside(self.address, offset), .tls = tls, .logger = logger});
    if (!served) throw std::system_error(served.error(), url_of(self));
  } else {
    pages.install(server);
  }
  if (const auto error = server.start()) throw std::system_error(error, ip + ':' + std::to_string(port));
  if (mode.empty() && host->groups().empty()) create_shards(*host);
  std::cout << "Node " << number << " runs. See its groups at " << url_of(self) << "/ui" << std::endl;

  signals.wait();
  const auto error = host->stop();
  server.stop();
  if (error) throw std::system_error(error, "the host did not stop");
}

int main(int argc, char** argv) {
  std::vector<std::string> words(argv + std::min(argc, 2), argv + argc);
  const std::string mode = !words.empty() && words.back().starts_with('-') ? words.back() : "";
  if (!mode.empty()) words.pop_back();
  if (words.empty()) words = {"127.0.0.1:7031", "127.0.0.1:7032", "127.0.0.1:7033"};
  std::size_t number = words.size();
  while (number > 0 && (argc < 2 || argv[1] != std::to_string(number))) --number;
  if (number == 0 || (!mode.empty() && mode != "--join" && mode != "--empty")) {
    std::cerr
        << "Usage: sharded NUMBER [ADDRESS...] [--join | --empty]\n"
           "  NUMBER   the position of this host among the addresses, from 1 on\n"
           "  ADDRESS  of each host (default: 127.0.0.1:7031 127.0.0.1:7032 127.0.0.1:7033)\n"
           "  --join   the cluster exists: this host is new, or has lost its disk\n"
           "  --empty  create no groups, so that the cluster can restore a backup\n"
           "Environment:\n"
           "  SHARDED_CLUSTER  the name of the cluster, which gives it its id\n"
           "  SHARDED_ZONE     the rack or availability zone of this host\n"
           "  SHARDED_TLS      a folder with NUMBER.pem, NUMBER.key, ca.pem, and clients.pem, the CA of the clients;\n"
           "                   other addresses than loopback need it\n";
    return 2;
  }
  try {
    serve(number, words, mode);
  } catch (const std::exception& error) {
    std::cerr << error.what() << '\n';
    return 1;
  }
}
