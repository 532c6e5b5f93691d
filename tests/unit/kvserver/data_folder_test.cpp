#include "data_folder.hpp"

#include "support/catch.hpp"

#include <fmt/format.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

using kvserver::Config;
using libraft::errc;
using libraft::http::node_id_of;
using libraft::http::NodeNames;

namespace {

Config config_with(std::map<std::string, std::string> variables) {
  variables.try_emplace("KVSTORE_PORT", "8081");
  variables.try_emplace("PEERS", "http://localhost:9082,http://localhost:9083");
  variables.try_emplace("RAFT_DATA_DIR", "/data");
  auto loaded = kvserver::load_config([&](const char* name) -> std::optional<std::string> {
    const auto at = variables.find(name);
    return at == variables.end() ? std::nullopt : std::optional(at->second);
  });
  if (!loaded) FAIL(loaded.error().sentence);
  return *std::move(loaded);
}

libraft::RecoveredState state_of(const Config& config) {
  const libraft::NodeOptions options = config.node_options();
  libraft::RecoveredState state;
  state.identity = {options.cluster, options.group, options.id, {1}};
  state.configurations.push_back({{}, *options.bootstrap});
  return state;
}

struct DataFixture {
  kvserver::StartRefused refusal(const Config& given) {
    for (const kvserver::Member& node : given.everyone()) names.add(node_id_of(node.name), node.name);
    if (error) return kvserver::refusal_of(libraft::DataFolder(given.folder()).explain_storage_error(error, detail));
    const auto refused = state ? kvserver::check_owner(given, names, *state) : std::nullopt;
    return refused.value_or(kvserver::StartRefused{0, "(accepted)"});
  }

  Config config = config_with({});
  NodeNames names;
  std::error_code error;
  std::string detail;
  std::optional<libraft::RecoveredState> state;
};

}  // namespace

TEST_CASE_METHOD(DataFixture, "an empty folder means a first start, and the data of this node are accepted") {
  CHECK(refusal(config).exit_code == 0);
  state = state_of(config);
  CHECK(refusal(config).exit_code == 0);
}

TEST_CASE_METHOD(DataFixture, "new URLs for the same members are accepted") {
  state = state_of(config);
  state->configurations.back().value.voters[1].address = "http://elsewhere:1";
  CHECK(refusal(config).exit_code == 0);
}

TEST_CASE_METHOD(DataFixture,
                 "other members or another cluster than in the data cause a warning, and the data decide") {
  state = state_of(config);
  CHECK(kvserver::differences(config, names, *state).empty());
  names.add(node_id_of("node-8083"), "a third node");
  const Config fewer = config_with({{"PEERS", "http://localhost:9082"}});
  CHECK(refusal(fewer).exit_code == 0);
  CHECK(
      kvserver::differences(fewer, names, *state) ==
      std::vector<std::string>{
          "the cluster has the members a third node (http://localhost:9083), node-8081 (http://localhost:9081), "
          "node-8082 (http://localhost:9082), but PEERS and PEER_IDS say node-8081 (http://localhost:9081), node-8082 "
          "(http://localhost:9082). The cluster is right."});
  const Config renamed = config_with({{"KV_CLUSTER", "orders"}});
  CHECK(refusal(renamed).exit_code == 0);
  CHECK(kvserver::differences(renamed, names, *state) ==
        std::vector<std::string>{"this node does not belong to the cluster \"orders\" of KV_CLUSTER, but to the one in "
                                 "/data/node-8081."});
}

TEST_CASE_METHOD(DataFixture, "the data of another node are refused") {
  state = state_of(config);
  state->identity.node = node_id_of("node-8082");
  const auto refused = refusal(config);
  CHECK(refused.exit_code == kvserver::kExitData);
  CHECK(refused.sentence ==
        "/data/node-8081/raft_state.json belongs to the node node-8082, but this node is node-8081. Check NODE_ID, "
        "PEER_IDS and RAFT_DATA_DIR.");
}

TEST_CASE_METHOD(DataFixture, "data with the other name of this node are refused with the settings that decide it") {
  state = state_of(config);
  const auto refused = refusal(config_with({{"NODE_ID", "n1"}, {"PEER_IDS", "n2,n3"}}));
  CHECK(refused.exit_code == kvserver::kExitData);
  CHECK_THAT(refused.sentence,
             Catch::Matchers::StartsWith("/data/n1/raft_state.json belongs to the node node-8081, but this node is n1. "
                                         "PEER_IDS and KV_JOIN name a node by its NODE_ID"));
}

TEST_CASE_METHOD(DataFixture, "damaged data are refused with exit 3, and the sentence names the file") {
  error = errc::corrupt_data;
  detail = "/data/node-8081/raft_log.jsonl: line 7: the checksum is wrong";
  CHECK(refusal(config).exit_code == kvserver::kExitData);
  CHECK(refusal(config).sentence ==
        detail +
            ". Keep these files. If the other nodes have a leader, move the files away and start this node with "
            "KV_CLUSTER_STATE=existing. The leader then sends it all data.");
  error = errc::locked;
  detail = "";
  CHECK(refusal(config).exit_code == kvserver::kExitData);
  CHECK_THAT(refusal(config).sentence, Catch::Matchers::StartsWith("/data/node-8081: "));
}

TEST_CASE_METHOD(DataFixture, "an unusable folder is refused with exit 2 and names RAFT_DATA_DIR") {
  error = std::make_error_code(std::errc::permission_denied);
  CHECK(refusal(config).exit_code == kvserver::kExitConfig);
  CHECK_THAT(refusal(config).sentence,
             Catch::Matchers::StartsWith("RAFT_DATA_DIR: cannot use the folder /data/node-8081: "));
}

TEST_CASE_METHOD(DataFixture, "an unreadable file in a usable folder is refused with exit 3 and named") {
  for (const auto failure : {std::errc::permission_denied, std::errc::operation_not_permitted}) {
    error = std::make_error_code(failure);
    for (const char* name : {"raft_state.json", "raft_log.jsonl", "snapshot.json"}) {
      detail = "/data/node-8081/" + std::string(name) + ": Permission denied";
      CHECK(refusal(config).exit_code == kvserver::kExitData);
      CHECK(refusal(config).sentence == detail);
    }
    // The folder itself is unusable if the lock or the list of files is.
    for (const char* place : {"/data/node-8081/lock: Permission denied", "/data/node-8081: Permission denied"}) {
      detail = place;
      CHECK(refusal(config).exit_code == kvserver::kExitConfig);
      CHECK_THAT(refusal(config).sentence, Catch::Matchers::StartsWith("RAFT_DATA_DIR: "));
    }
  }
  error = std::make_error_code(std::errc::read_only_file_system);
  detail = "/data/node-8081/raft_log.jsonl: Read-only file system";
  CHECK(refusal(config).exit_code == kvserver::kExitConfig);
}
