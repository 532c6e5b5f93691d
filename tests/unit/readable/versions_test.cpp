// JSON files and messages state the oldest version that can express them, as those of release 0.13.0 do.
#include "codec/old_versions.hpp"
#include "http_transport/message_json.hpp"
#include "json_storage_fixture.hpp"

#include <string>
#include <vector>

namespace libraft::readable::test {
namespace {

Configuration members_in_version(std::uint32_t version) {
  Configuration members;
  members.voters = {{{1}, "a", {7}}};
  if (version == kUnsetClusterVersion) return members;
  members.versions = {version, 5};
  members.addresses = {{{1}}, {{2}, {3}}};
  if (version < codec::kAttributesVersion) return members;
  members.learners = {{{4}, "b"}};
  members.goal = Membership{members.learners, {}};
  members.joiners = {{4}};
  members.attributes = {{{1}, 0, "\xff"}, {{4}, 3, "zone \"a\""}};
  return members;
}

TEST_CASE("a JSON message has the version of the configuration in it, and carries all of that configuration") {
  const std::uint32_t version = GENERATE(2u, 3u, 4u, 7u, kOldestClusterVersion, kNewestClusterVersion);
  SnapshotMeta meta;
  meta.configuration.value = members_in_version(version);
  const Entries entries({noop(1, 1), configuration(2, 1, meta.configuration.value)});
  for (const MessageBody& body :
       {MessageBody(AppendEntries{{1}, {}, entries, {}, 0}), MessageBody(InstallSnapshot{{1}, meta, 0, {}})}) {
    WireMessage wire;
    wire.message = {{{1}, {}, {1}, {2}, {}, {}}, body};
    const std::string text = write_message(wire, NodeNames()).value_or("");
    CHECK(text.starts_with("{\"version\":" + std::to_string(version) + ","));
    CHECK(read_request(path_of(body), text).value().message == wire.message);
  }
}

TEST_CASE("a JSON message with a note has version 4, and the note in base64") {
  WireMessage wire;
  wire.message = {{{1}, {}, {1}, {2}, {}, {}}, ReadIndex{{}, 7}, Bytes("hi")};
  const std::string text = write_message(wire, NodeNames()).value_or("");
  CHECK(text.starts_with(R"({"version":4,)"));
  CHECK(text.ends_with(R"(,"note":"aGk="})"));
  CHECK(read_request("/raft/readindex", text).value().message == wire.message);
  const auto cut = read_request("/raft/readindex", text.substr(0, text.size() - 3) + "\"}");
  REQUIRE_FALSE(cut);
  CHECK(cut.error().sentence == "`note` is not base64");
}

TEST_CASE("json storage: raft_state.json has the format of a cluster version from its first entry on") {
  FaultFileSystem disk;
  const auto storage = json_storage(kFolder, {.files = &disk});
  REQUIRE(storage->open());
  REQUIRE_FALSE(storage->format({{1}, {}, {1}, {7}}, members_in_version(2)));
  std::uint64_t index = 0;
  for (const std::uint32_t version : {2u, 3u, 4u, kOldestClusterVersion, kNewestClusterVersion}) {
    const std::vector<Entry> entries{configuration(++index, 1, members_in_version(version))};
    REQUIRE_FALSE(storage->write({HardState{{2 * index}, {}}, {}, {}, entries}));
    storage->close();
    disk.crash(0);
    const RecoveredState state = storage->open().value().value_or(RecoveredState{});
    REQUIRE_FALSE(state.configurations.empty());
    CHECK(state.configurations.back().value == members_in_version(version));
    REQUIRE_FALSE(storage->write({HardState{{2 * index + 1}, {}}, {}, {}, {}}));
    CHECK(read_file(disk, kStatePath, SIZE_MAX).value().starts_with("{\n  \"format\": " + std::to_string(version)));
  }
}

}  // namespace
}  // namespace libraft::readable::test
