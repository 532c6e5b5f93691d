#include "config.hpp"

#include "kv/command.hpp"
#include "support/catch.hpp"
#include "support/temporary_directory.hpp"

#include <libraft/http/node_names.hpp>

#include <map>
#include <set>
#include <string>

using kvserver::Config;
using kvserver::Member;
using kvserver::StartRefused;

namespace {

using Variables = std::map<std::string, std::string>;

std::expected<Config, StartRefused> load(const Variables& variables) {
  return kvserver::load_config([&](const char* name) -> std::optional<std::string> {
    const auto at = variables.find(name);
    return at == variables.end() ? std::nullopt : std::optional(at->second);
  });
}

Config config_of(const Variables& variables) {
  auto loaded = load(variables);
  if (!loaded) FAIL(loaded.error().sentence);
  return *std::move(loaded);
}

std::string error_of(const Variables& variables) {
  auto loaded = load(variables);
  return loaded ? "(accepted)" : loaded.error().sentence;
}

const std::string kThree = "http://localhost:9081,http://localhost:9082,http://localhost:9083";

}  // namespace

TEST_CASE("without any variable, the node is alone and has the documented defaults") {
  const Config config = config_of({});
  CHECK(config.client_port == 8080);
  CHECK(config.raft_port == 9080);
  CHECK(config.bind == "127.0.0.1");
  CHECK(config.advertise == "http://localhost:8080");
  CHECK(config.node_id == "node-8080");
  CHECK(config.self == Member{"node-8080", "http://localhost:9080"});
  CHECK(config.peers.empty());
  CHECK(config.folder() == std::filesystem::path("./data/node-8080"));
  CHECK(config.snapshot_threshold == 50);
  CHECK(config.request_timeout == std::chrono::milliseconds(3000));
  CHECK(config.election_timeout == std::chrono::milliseconds(1000));
  CHECK(config.heartbeat == std::chrono::milliseconds(100));
  CHECK(config.log_level == libraft::LogLevel::info);
  CHECK_FALSE(config.is_bound_elsewhere());
}

TEST_CASE("PORT is used if KVSTORE_PORT is not set, and the Raft port follows") {
  CHECK(config_of({{"PORT", "8085"}}).client_port == 8085);
  CHECK(config_of({{"PORT", "8085"}}).raft_port == 9085);
  CHECK(config_of({{"PORT", "8085"}}).node_id == "node-8085");
  CHECK(config_of({{"PORT", "8085"}, {"KVSTORE_PORT", "8086"}}).client_port == 8086);
  CHECK(config_of({{"PORT", "8085"}, {"KVSTORE_PORT", ""}}).client_port == 8085);
  CHECK(config_of({{"PORT", "8085"}, {"KVSTORE_PORT", ""}}).client_port_variable == "PORT");
  CHECK(config_of({{"PORT", "8085"}, {"KVSTORE_PORT", "8086"}}).client_port_variable == "KVSTORE_PORT");
  CHECK(config_of({}).client_port_variable == "KVSTORE_PORT");
  CHECK(config_of({{"KVSTORE_PORT", "8085"}, {"RAFT_PORT", "7000"}}).raft_port == 7000);
}

TEST_CASE("an invalid port is refused with the name of its variable") {
  for (const char* bad : {"0", "65536", "-1", "80a", "x", "8 0", "1e3", "99999999999999999999"}) {
    CHECK(error_of({{"KVSTORE_PORT", bad}}) ==
          "KVSTORE_PORT: \"" + std::string(bad) + "\" is not a valid port. Use a whole number from 1 to 65535.");
  }
  CHECK(error_of({{"PORT", "x"}}) == "PORT: \"x\" is not a valid port. Use a whole number from 1 to 65535.");
  CHECK(error_of({{"RAFT_PORT", "x"}}) == "RAFT_PORT: \"x\" is not a valid port. Use a whole number from 1 to 65535.");
  CHECK(error_of({{"KVSTORE_PORT", "65000"}}) ==
        "RAFT_PORT: not set, and its default, KVSTORE_PORT + 1000, is above 65535. Set RAFT_PORT.");
  CHECK(error_of({{"KVSTORE_PORT", "8081"}, {"RAFT_PORT", "8081"}}) ==
        "RAFT_PORT: port 8081 is also the client port (KVSTORE_PORT). Choose two different ports.");
}

TEST_CASE("numbers out of range are refused") {
  for (const char* name :
       {"RAFT_SNAPSHOT_THRESHOLD", "KV_REQUEST_TIMEOUT_MS", "KV_ELECTION_TIMEOUT_MS", "KV_HEARTBEAT_MS"}) {
    for (const char* bad : {"0", "-5", "many", "5s", "99999999999999999999"}) {
      CHECK_THAT(error_of({{name, bad}}), Catch::Matchers::StartsWith(std::string(name) + ": \"" + bad + "\" is not "));
    }
  }
  CHECK(config_of({{"RAFT_SNAPSHOT_THRESHOLD", "1000000"}}).snapshot_threshold == 1000000);
  CHECK(error_of({{"KV_ELECTION_TIMEOUT_MS", "150"}}) ==
        "KV_ELECTION_TIMEOUT_MS: 150 is less than twice KV_HEARTBEAT_MS (100). Change one of them.");
  CHECK(config_of({{"KV_ELECTION_TIMEOUT_MS", "200"}}).election_timeout == std::chrono::milliseconds(200));
  CHECK(error_of({{"KV_LOG_LEVEL", "loud"}}) ==
        "KV_LOG_LEVEL: \"loud\" is unknown. Use one of: debug, info, warning, error.");
  CHECK(config_of({{"KV_LOG_LEVEL", "debug"}}).log_level == libraft::LogLevel::debug);
}

TEST_CASE("a NODE_ID that would leave the data folder is refused") {
  for (const char* bad : {"", ".", "..", "../n1", "a/b", "/tmp", "a\\b", "a\nb", "\x7f", "\xff"}) {
    INFO(bad);
    CHECK_THAT(error_of({{"NODE_ID", bad}}), Catch::Matchers::StartsWith("NODE_ID: "));
  }
  CHECK_THAT(error_of({{"NODE_ID", std::string(129, 'a')}}), Catch::Matchers::StartsWith("NODE_ID: "));
  CHECK(config_of({{"NODE_ID", "..."}}).node_id == "...");
  CHECK(config_of({{"NODE_ID", "n\xc3\xa9 1"}}).folder() == std::filesystem::path("./data/n\xc3\xa9 1"));
}

TEST_CASE("without PEER_IDS, the protocol name of a node comes from its Raft port, not from NODE_ID") {
  const Config config = config_of({{"KVSTORE_PORT", "8082"}, {"NODE_ID", "n2"}, {"PEERS", kThree}});
  CHECK(config.node_id == "n2");
  CHECK(config.self == Member{"node-8082", "http://localhost:9082"});
  CHECK(config.peers ==
        std::vector<Member>{{"node-8081", "http://localhost:9081"}, {"node-8083", "http://localhost:9083"}});
}

TEST_CASE("with PEER_IDS, the protocol name of a node is its NODE_ID") {
  const Config config = config_of({{"KVSTORE_PORT", "8081"},
                                   {"NODE_ID", "n1"},
                                   {"PEERS", "http://10.0.0.2:9000, http://10.0.0.3:9000/"},
                                   {"PEER_IDS", "n2,n3"}});
  CHECK(config.self == Member{"n1", "http://localhost:9081"});
  CHECK(config.peers == std::vector<Member>{{"n2", "http://10.0.0.2:9000"}, {"n3", "http://10.0.0.3:9000"}});
}

TEST_CASE("the URL of this node in PEERS is skipped, however its host is written") {
  for (const char* own :
       {"http://localhost:9082", "http://127.0.0.1:9082/", "HTTP://LocalHost:9082", "http://[::1]:9082"}) {
    const Config config = config_of({{"KVSTORE_PORT", "8082"}, {"PEERS", std::string(own) + ",http://localhost:9083"}});
    CHECK(config.peers == std::vector<Member>{{"node-8083", "http://localhost:9083"}});
    CHECK(config.self.name == "node-8082");
  }
  const Config named = config_of({{"KVSTORE_PORT", "8081"},
                                  {"NODE_ID", "b"},
                                  {"KV_BIND", "0.0.0.0"},
                                  {"KV_ALLOW_INSECURE", "1"},
                                  {"KV_ADVERTISE", "http://b.example:8081"},
                                  {"PEERS", "http://10.0.0.1:9081,http://10.0.0.2:9081"},
                                  {"PEER_IDS", "a,b"}});
  CHECK(named.self == Member{"b", "http://10.0.0.2:9081"});
  CHECK(named.peers == std::vector<Member>{{"a", "http://10.0.0.1:9081"}});
}

TEST_CASE("the same port on another loopback address is another node") {
  const Config config = config_of({{"KVSTORE_PORT", "8081"},
                                   {"NODE_ID", "a"},
                                   {"KV_BIND", "127.1.0.1"},
                                   {"PEERS", "http://127.1.0.1:9081,http://127.1.0.2:9081"},
                                   {"PEER_IDS", "a,b"}});
  CHECK(config.peers == std::vector<Member>{{"b", "http://127.1.0.2:9081"}});
  CHECK(config.advertise == "http://localhost:8081");
  CHECK(config.is_hint_misleading());
  CHECK(config.is_bound_elsewhere());
  CHECK_THAT(error_of({{"KVSTORE_PORT", "8081"},
                       {"NODE_ID", "a"},
                       {"KV_BIND", "127.1.0.1"},
                       {"PEERS", "http://127.1.0.2:9081"},
                       {"PEER_IDS", "a"}}),
             Catch::Matchers::StartsWith("PEER_IDS: http://127.1.0.2:9081 is called \"a\""));
}

TEST_CASE("nodes that use the same port on several machines need PEER_IDS") {
  CHECK_THAT(error_of({{"KVSTORE_PORT", "8081"}, {"PEERS", "http://10.0.0.2:9081"}}),
             libraft::test::contains_text("PEER_IDS"));
  CHECK_THAT(error_of({{"PEERS", "http://10.0.0.2:9081,http://10.0.0.3:9081"}}),
             libraft::test::contains_text("PEER_IDS"));
}

TEST_CASE("PEER_IDS must match PEERS") {
  const std::string two = "http://localhost:9082,http://localhost:9083";
  const Variables base{{"KVSTORE_PORT", "8081"}, {"NODE_ID", "n1"}, {"PEERS", two}};
  const auto with_ids = [&](const char* ids) {
    Variables variables = base;
    variables["PEER_IDS"] = ids;
    return error_of(variables);
  };
  CHECK(with_ids("n2") == "PEER_IDS: number of names: 1, number of URLs in PEERS: 2. Give one name for each URL.");
  CHECK(with_ids("n2,n3,n4") ==
        "PEER_IDS: number of names: 3, number of URLs in PEERS: 2. Give one name for each URL.");
  CHECK(with_ids("n2,n2") == "PEER_IDS: \"n2\" is listed twice. Each node needs its own name.");
  CHECK(with_ids("n2,") == with_ids("n2"));
  CHECK(with_ids("\"n2,n3") == "PEER_IDS: \"\"n2\" has a stray quote or bracket. Write the list as n1,n2,n3.");
  CHECK_THAT(with_ids("[n2, n3]"), libraft::test::contains_text("stray"));
  CHECK_THAT(with_ids("N1,n3"), libraft::test::contains_text("differ only in letter case"));
  CHECK(with_ids("n2,a/b") == "PEER_IDS: \"a/b\" contains a slash.");
  CHECK_THAT(with_ids("n2,n1"), Catch::Matchers::StartsWith("PEER_IDS: http://localhost:9083 is called \"n1\""));
  CHECK(with_ids("n2,n3") == "(accepted)");
  CHECK_THAT(error_of({{"KVSTORE_PORT", "8081"}, {"NODE_ID", "n1"}, {"PEERS", kThree}, {"PEER_IDS", "x,n2,n3"}}),
             Catch::Matchers::StartsWith("PEER_IDS: http://localhost:9081 is called \"x\", but it is this node"));
}

TEST_CASE("PEERS accepts only http URLs, and each URL once") {
  CHECK(error_of({{"PEERS", "https://a:9081"}}) ==
        "PEERS: \"https://a:9081\" uses https, but the Raft port speaks http. See KV_HTTPS.");
  CHECK(error_of({{"RAFT_NODES", "localhost"}}) == "RAFT_NODES: \"localhost\" has no port. Use http://host:port.");
  for (const char* bad :
       {"ftp://a:1", "http://", "http://:9081", "http://a:0", "http://a:70000", "http://a:9081/x", "http://u@a:1",
        "http://a:1?b", "http://a%b:1", "http://[::1:9081", "http://[x]:1", "http://a:"}) {
    INFO(bad);
    CHECK_THAT(error_of({{"PEERS", bad}}), Catch::Matchers::StartsWith("PEERS: "));
  }
  CHECK_THAT(error_of({{"PEERS", "http://a:9081,http://A:9081/"}}), libraft::test::contains_text("twice"));
}

TEST_CASE("RAFT_NODES is another name for PEERS, and both must be equal") {
  const std::string list = "http://localhost:9081,http://localhost:9082";
  CHECK(config_of({{"RAFT_NODES", list}}).peers.size() == 2);
  CHECK(config_of({{"RAFT_NODES", list}, {"PEERS", ""}}).peers.size() == 2);
  CHECK(config_of({{"RAFT_NODES", list}, {"PEERS", "http://localhost:9081/, http://localhost:9082"}}).peers.size() ==
        2);
  CHECK_THAT(error_of({{"RAFT_NODES", list}, {"PEERS", "http://localhost:9081"}}),
             Catch::Matchers::StartsWith("PEERS and RAFT_NODES differ"));
}

TEST_CASE("a node that joins a cluster needs only KV_JOIN, and is known by its NODE_ID") {
  const Config config = config_of({{"NODE_ID", "n4"}, {"KV_JOIN", "http://localhost:9081/"}});
  CHECK(config.join == "http://localhost:9081");
  CHECK(config.self.name == "n4");
  CHECK_FALSE(config.node_options().bootstrap);
  CHECK_THAT(error_of({{"KV_JOIN", "here"}}), Catch::Matchers::StartsWith("KV_JOIN: "));
  const auto both = error_of({{"KV_JOIN", "http://localhost:9081"}, {"PEERS", "http://localhost:9082"}});
  CHECK_THAT(both, Catch::Matchers::StartsWith("KV_JOIN and PEERS are both set"));
}

TEST_CASE("the address for tcp contains the name of the node, and gives the Raft URL back") {
  const Config tcp = config_of({{"KV_TRANSPORT", "tcp"}});
  const Member member{"n2", "http://10.0.0.2:9080"};
  CHECK(tcp.addresses().address_of(member) == "n2@10.0.0.2:10080");
  CHECK(tcp.addresses().member_at("n2@10.0.0.2:10080") == member);
  CHECK(tcp.addresses().member_at("10.0.0.2:10080") == Member{"", "http://10.0.0.2:9080"});
}

TEST_CASE("localhost is another node if this node listens on another address, unless it advertises localhost") {
  Variables given{{"KV_BIND", "127.0.0.2"}, {"KVSTORE_PORT", "8081"}};
  for (const char* peers : {"http://localhost:9081", "http://127.0.0.2:9081,http://localhost:9081"}) {
    given["PEERS"] = peers;
    CHECK(error_of(given) ==
          "PEERS: http://localhost:9081 has the same port as another node, so both would be called node-8081. Name the "
          "nodes "
          "with PEER_IDS.");
  }
  given["PEERS"] = "http://localhost:9082,http://localhost:9081";
  given["KV_ADVERTISE"] = "http://localhost:8081";
  CHECK(config_of(given).peers == std::vector<Member>{{"node-8082", "http://localhost:9082"}});
}

TEST_CASE("other machines may reach any KV_BIND except 127.0.0.1, and a wildcard needs KV_ADVERTISE") {
  CHECK(error_of({{"KV_BIND", "here"}}) == "KV_BIND: \"here\" is not an IP address.");
  CHECK_THAT(error_of({{"KV_BIND", "0.0.0.0"}}), Catch::Matchers::StartsWith("KV_ADVERTISE: not set"));
  CHECK_THAT(error_of({{"KV_BIND", "::"}}), Catch::Matchers::StartsWith("KV_ADVERTISE: not set"));
  const Config open =
      config_of({{"KV_BIND", "0.0.0.0"}, {"KV_ALLOW_INSECURE", "1"}, {"KV_ADVERTISE", "https://kv.example/"}});
  CHECK(open.is_bound_elsewhere());
  CHECK(open.advertise == "https://kv.example");
  CHECK_FALSE(open.is_hint_misleading());
  CHECK(config_of({{"KV_BIND", "localhost"}}).bind == "127.0.0.1");
  CHECK(error_of({{"KV_ADVERTISE", "localhost"}}) == "KV_ADVERTISE: \"localhost\" has no port. Use http://host:port.");
}

TEST_CASE("without KV_ADVERTISE, clients are sent to localhost, with a warning if the node listens elsewhere") {
  CHECK(config_of({}).advertise == "http://localhost:8080");
  CHECK_FALSE(config_of({}).is_hint_misleading());
  CHECK_FALSE(config_of({{"KV_BIND", "localhost"}}).is_hint_misleading());
  for (const char* address : {"10.0.0.1", "127.1.0.1", "::1"}) {
    CAPTURE(address);
    Variables given{{"KV_BIND", address}, {"KV_ALLOW_INSECURE", "1"}};
    CHECK(config_of(given).advertise == "http://localhost:8080");
    CHECK(config_of(given).is_hint_misleading());
    given["KV_ADVERTISE"] = "http://localhost:8080";
    CHECK_FALSE(config_of(given).is_hint_misleading());
  }
}

TEST_CASE("the cluster id depends on the members or on KV_CLUSTER") {
  const auto cluster_of = [](const Variables& variables) { return config_of(variables).node_options().cluster; };
  const auto first = cluster_of({{"KVSTORE_PORT", "8081"}, {"PEERS", kThree}});
  CHECK(first == cluster_of({{"KVSTORE_PORT", "8083"}, {"PEERS", "http://localhost:9082,http://localhost:9081"}}));
  CHECK(first != cluster_of({{"KVSTORE_PORT", "8081"}, {"PEERS", "http://localhost:9082"}}));
  CHECK(cluster_of({{"KV_CLUSTER", "a"}}) == cluster_of({{"KV_CLUSTER", "a"}, {"PEERS", kThree}}));
  CHECK(cluster_of({{"KV_CLUSTER", "a"}}) != cluster_of({{"KV_CLUSTER", "b"}}));
  CHECK(cluster_of({{"KV_CLUSTER", "a"}}) == libraft::http::cluster_id_of("a"));
}

TEST_CASE("the options of the node are valid and allow the largest key and value") {
  const Config config = config_of({{"KVSTORE_PORT", "8081"}, {"PEERS", kThree}, {"RAFT_SNAPSHOT_THRESHOLD", "7"}});
  const libraft::NodeOptions options = config.node_options();
  CHECK(libraft::validate(options).empty());
  CHECK(options.id == libraft::http::node_id_of("node-8081"));
  REQUIRE(options.bootstrap);
  CHECK(options.bootstrap->voters.size() == 3);
  CHECK(options.core.snapshot_after_entries == 7);
  CHECK(options.core.trailing_entries == 0);
  CHECK(options.core.snapshot_bytes_per_trailing_entry == 1024);
  CHECK(options.core.command_bytes_max >= kvserver::kCommandBytesMax);
}

TEST_CASE("with tcp, the nodes find each other on their Raft ports + 1000") {
  const Config http = config_of({{"PEERS", "http://n2:9080"}, {"PEER_IDS", "n2"}});
  const Config tcp = config_of({{"PEERS", "http://n2:9080"}, {"PEER_IDS", "n2"}, {"KV_TRANSPORT", "tcp"}});
  const auto addresses = [](const Config& config) {
    std::set<std::string> all;
    for (const libraft::Peer& peer : config.members().voters) all.insert(peer.address);
    return all;
  };
  CHECK(addresses(http) == std::set<std::string>{"http://localhost:9080", "http://n2:9080"});
  CHECK(addresses(tcp) == std::set<std::string>{"node-8080@localhost:10080", "n2@n2:10080"});
  CHECK(http.peer_port() == 9080);
  CHECK(tcp.peer_port() == 10080);
}

TEST_CASE("other machines reach a node only with TLS on all ports, or if it is allowed") {
  CHECK_THAT(error_of({{"KV_BIND", "10.0.0.1"}}), Catch::Matchers::StartsWith("KV_BIND: other machines can reach "));
  const std::map<std::string, std::string> elsewhere{{"KV_TRANSPORT", "tcp"}, {"KV_BIND", "10.0.0.1"}};
  CHECK_THAT(error_of(elsewhere), Catch::Matchers::StartsWith("KV_BIND: other machines can reach 10.0.0.1, "));
  auto allowed = elsewhere;
  allowed["KV_ALLOW_INSECURE"] = "1";
  CHECK(config_of(allowed).allow_insecure);
  auto secure = elsewhere;
  secure["KV_TLS_CERT"] = "n1.pem";
  secure["KV_TLS_KEY"] = "n1.key";
  CHECK_THAT(error_of(secure), Catch::Matchers::EndsWith("only some of them are set. Set all three."));
  secure["KV_TLS_CA"] = "ca.pem";
  for (const std::string https : {"none", "admin", "client"}) {
    secure["KV_HTTPS"] = https;
    if (https == "client") secure["KV_TLS_CLIENT_CA"] = "clients.pem";
    CHECK_THAT(error_of(secure), Catch::Matchers::StartsWith("KV_BIND: other machines can reach "));
  }
  secure["KV_HTTPS"] = "all";
  CHECK(config_of(secure).tls->key == "n1.key");
}

TEST_CASE("KV_CLUSTER_STATE says whether the cluster exists") {
  CHECK_FALSE(config_of({}).node_options().cluster_exists);
  CHECK_FALSE(config_of({{"KV_CLUSTER_STATE", "new"}}).node_options().cluster_exists);
  CHECK(config_of({{"KV_CLUSTER_STATE", "existing"}}).node_options().cluster_exists);
  CHECK(error_of({{"KV_CLUSTER_STATE", "old"}}) == "KV_CLUSTER_STATE: \"old\" is unknown. Use one of: new, existing.");
}

TEST_CASE("every variable is described once, with its default") {
  std::map<std::string_view, int> seen;
  for (const auto& variable : kvserver::variables()) {
    ++seen[variable.name];
    CHECK_FALSE(variable.default_value.empty());
    CHECK_FALSE(variable.meaning.empty());
  }
  CHECK(seen.size() == 31);
  for (const auto& [name, count] : seen) CHECK(count == 1);
}

TEST_CASE("KV_ALLOWED_ORIGINS is a list of origins, and a wrong one is refused by name") {
  using libraft::http::NodeUrl;
  CHECK(config_of({}).allowed_origins.empty());
  CHECK(config_of({{"KV_ALLOWED_ORIGINS", "https://KV.example/, http://proxy:8000,"}}).allowed_origins ==
        std::vector<NodeUrl>{{"https", "kv.example", 443}, {"http", "proxy", 8000}});
  CHECK(error_of({{"KV_ALLOWED_ORIGINS", "https://a.example,kv.example"}}) ==
        "KV_ALLOWED_ORIGINS: \"kv.example\" is not a URL. Write each origin as https://host[:port] or "
        "http://host[:port].");
}

TEST_CASE("ordinary spellings of the settings give the same result as clean ones") {
  const Variables clean{{"KVSTORE_PORT", "8082"}, {"NODE_ID", "n2"},
                        {"PEERS", kThree},        {"PEER_IDS", "n1,n2,n3"},
                        {"KV_STORAGE", "wal"},    {"KV_LOG_LEVEL", "warning"},
                        {"KV_HOLD_VERSION", "1"}, {"RAFT_DATA_DIR", "/h/d"},
                        {"KV_CLUSTER", "c"},      {"HOME", "/h"}};
  const auto essence = [](const Variables& variables) {
    const Config c = config_of(variables);
    return std::tuple(c.client_port, c.self, c.peers, c.folder(), c.is_wal, c.log_level, c.hold_version, c.cluster);
  };
  std::vector<std::pair<std::string, std::string>> forms{{"PEERS", "LocalHost:9081 localhost:9082,\nlocalhost:9083,"},
                                                         {"PEER_IDS", "n1 n2 n3"},
                                                         {"PEER_IDS", "\"n1\", \"n2\",\n\"n3\","},
                                                         {"KV_STORAGE", "WAL"},
                                                         {"KV_LOG_LEVEL", "Warn"},
                                                         {"KV_HOLD_VERSION", "True"},
                                                         {"KV_HOLD_VERSION", "yes"},
                                                         {"RAFT_DATA_DIR", "~/d"}};
  for (const auto& [name, value] : clean) {
    for (const std::string& form : {value + "\r", " " + value + " ", '"' + value + "\"\r", "'" + value + "'"}) {
      forms.emplace_back(name, form);
    }
  }
  for (const auto& [name, form] : forms) {
    CAPTURE(name, form);
    Variables typed = clean;
    typed[name] = form;
    CHECK((essence(typed) == essence(clean)));
  }
  CHECK(config_of({{"KV_JOIN", "localhost:9081"}, {"PEER_IDS", "n1,n2,n3"}}).join == "http://localhost:9081");
}

TEST_CASE("data in a folder whose name an older release took literally are not left behind") {
  const libraft::test::TemporaryDirectory root;
  const Variables given{{"RAFT_DATA_DIR", root.path() + "/data\r"},
                        {"NODE_ID", "\"n1\""},
                        {"PEERS", "http://localhost:9082"},
                        {"PEER_IDS", "\"n2\""}};
  CHECK(config_of(given).folder() == root.path() + "/data/n1");
  std::filesystem::create_directories(root.path() + "/data\r/\"n1\"");
  CHECK_THAT(error_of(given), libraft::test::contains_text("data\\x0d/\"n1\"\" from them"));
  std::filesystem::rename(root.path() + "/data\r", root.path() + "/data");
  Variables quoted = given;
  quoted["NODE_ID"] = "'\"n1\"'";
  quoted["PEER_IDS"] = "'\"n2\"',";
  CHECK(config_of(quoted).folder() == root.path() + "/data/\"n1\"");
  CHECK(config_of(quoted).peers.at(0).name == "\"n2\"");
}

TEST_CASE("a node that has joined keeps the white space that an older release has put into its name") {
  const libraft::test::TemporaryDirectory root;
  const std::string name = GENERATE("n1 ", " n1", "n1\r");
  const Variables given{{"RAFT_DATA_DIR", root.path()}, {"NODE_ID", name}, {"KV_JOIN", "http://localhost:9082"}};
  CHECK(config_of(given).node_id == "n1");
  std::filesystem::create_directories(root.path() + "/" + name);
  CHECK(config_of(given).self.name == name);
  CHECK_THAT(error_of({{"RAFT_DATA_DIR", root.path()}, {"NODE_ID", name}}),
             libraft::test::contains_text("before 0.4.0"));
  std::filesystem::create_directories(root.path() + "/n1");
  CHECK_THAT(error_of(given), libraft::test::contains_text("before 0.4.0"));
}

TEST_CASE("a comment behind the name of a new cluster is refused") {
  const libraft::test::TemporaryDirectory root;
  const Variables given{{"RAFT_DATA_DIR", root.path()}, {"NODE_ID", "n1"}, {"KV_CLUSTER", "orders # prod"}};
  CHECK_THAT(error_of(given), libraft::test::contains_text("contains a comment"));
  std::filesystem::create_directories(root.path() + "/n1");
  CHECK(config_of(given).cluster == "orders # prod");
}

TEST_CASE("KV_HTTPS protects the HTTP ports, and their URLs follow") {
  Variables given{{"KV_HTTPS", "all"}, {"PEERS", "localhost:9081,http://localhost:9082"}};
  CHECK_THAT(error_of(given), Catch::Matchers::StartsWith("KV_HTTPS: needs KV_TLS_CERT"));
  given.insert({{"KV_TLS_CERT", "n.pem"}, {"KV_TLS_KEY", "n.key"}, {"KV_TLS_CA", "ca.pem"}});
  CHECK_THAT(error_of(given), Catch::Matchers::EndsWith("Set KV_TRANSPORT=tcp."));
  given["KV_TRANSPORT"] = "tcp";
  CHECK_THAT(error_of(given), Catch::Matchers::StartsWith("KV_TLS_CLIENT_CA: not set"));
  given["KV_TLS_CLIENT_CA"] = "clients.pem";
  const Config all = config_of(given);
  CHECK(all.advertise == "https://localhost:8080");
  CHECK(all.peers.at(1).raft_url == "https://localhost:9082");
  CHECK(all.addresses().member_at(all.addresses().address_of(all.self)) == all.self);
  CHECK(all.client_tls.value().ca == "clients.pem");
  given["KV_ADVERTISE"] = "http://kv.example:8080";
  CHECK(config_of(given).advertise == "https://kv.example:8080");
  given["KV_TLS_CLIENT_CA"] = "None";
  CHECK(config_of(given).client_tls.value().ca.empty());
  CHECK(config_of(given).admin_tls.value().ca == "ca.pem");
  given["KV_HTTPS"] = "admin";
  CHECK_THAT(error_of(given), Catch::Matchers::StartsWith("KV_TLS_CLIENT_CA: "));
}
