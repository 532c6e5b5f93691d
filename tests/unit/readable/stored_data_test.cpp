// The folders and messages in tests/data, which the programs of earlier commits wrote. Its README.md describes them.
#include "codec/previous_wire.hpp"
#include "codec/rpc_codec.hpp"
#include "http_transport/message_json.hpp"
#include "json_storage_fixture.hpp"
#include "transport/tcp/frame.hpp"

#include <libraft/storage/wal_storage.hpp>

#include <fmt/format.h>

#include <cstdlib>
#include <expected>
#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>

namespace libraft::readable::test {
namespace {

namespace fs = std::filesystem;

/// ctest sets LIBRAFT_SOURCE. Without it, run the tests in the root of the project.
fs::path stored(std::string_view path) {
  const char* const root = std::getenv("LIBRAFT_SOURCE");
  return fs::path(root != nullptr ? root : ".") / "tests/data" / path;
}

std::string bytes_of(const fs::path& path) {
  const std::ifstream file(path, std::ios::binary);
  INFO(path);
  REQUIRE(file);
  std::ostringstream bytes;
  bytes << file.rdbuf();
  return bytes.str();
}

// --- Folders ---------------------------------------------------------------------------------------------------------

std::string text_of(const LogId& id) {
  return fmt::format("{}/{}", id.index.value, id.term.value);
}

std::string text_of(std::string_view role, const std::vector<Peer>& peers) {
  std::string text;
  for (const Peer& peer : peers) {
    text += fmt::format("  {} {:016x} {} {:016x}\n", role, peer.id.value, peer.address, peer.incarnation.value);
  }
  return text;
}

std::string text_of(const ConfigurationAt& configuration) {
  const Configuration& members = configuration.value;
  std::string text =
      fmt::format("configuration {} founder {:016x}\n", text_of(configuration.at), members.founder.value);
  text += text_of("voter", members.voters) + text_of("outgoing", members.outgoing_voters);
  text += text_of("learner", members.learners);
  if (members.goal)
    text += text_of("goal voter", members.goal->voters) + text_of("goal learner", members.goal->learners);
  return text;
}

std::string text_of(const Entry& entry) {
  if (entry.kind == EntryKind::configuration) {
    const auto members = decode_configuration(entry.data);
    REQUIRE(members);
    return "entry " + text_of(ConfigurationAt{entry.id, *members});
  }
  return fmt::format("entry {} {} <{}>\n", entry.kind == EntryKind::noop ? "noop" : "command", text_of(entry.id),
                     entry.data.view());
}

/// Opens the storage and returns all that it contains, in the form of the .txt files.
std::string content_of(Storage& storage) {
  const auto opened = storage.open();
  INFO(storage.error_detail());
  REQUIRE(opened);
  const RecoveredState state = opened->value_or(RecoveredState{});
  const Identity& own = state.identity;
  std::string text = fmt::format("cluster {:016x} group {} node {:016x} incarnation {:016x}\n", own.cluster.value,
                                 own.group.value, own.node.value, own.incarnation.value);
  text += fmt::format("term {} vote {:016x}\n", state.hard_state.term.value,
                      state.hard_state.vote.value_or(NodeId{}).value);
  text += fmt::format("log after {} up to {}\n", text_of(state.start), text_of(state.last));
  for (const LogId& run : state.term_runs) text += fmt::format("term ends at {}\n", text_of(run));
  for (const ConfigurationAt& configuration : state.configurations) text += text_of(configuration);
  if (const auto& meta = state.snapshot) {
    text += fmt::format("snapshot {} digest {:016x}{:016x} <{}>\nsnapshot {}", text_of(meta->last), meta->digest[1],
                        meta->digest[0], snapshot_data(storage), text_of(meta->configuration));
  }
  if (state.last == state.start) return text;
  const auto entries = storage.read(next(state.start.index), state.last.index, SIZE_MAX);
  REQUIRE(entries);
  for (const Entry& entry : *entries) text += text_of(entry);
  return text;
}

TEST_CASE("stored data: the folders of each commit open with their whole content") {
  const std::string cluster = GENERATE("03cd840/json", "912d36e/json", "912d36e/wal");
  const std::string node = GENERATE("n1", "n2", "n3");
  CAPTURE(cluster, node);
  FaultFileSystem disk;
  REQUIRE_FALSE(disk.create_directories(kFolder));
  for (const auto& file : fs::directory_iterator(stored(cluster) / node)) {
    disk.put((kFolder / file.path().filename()).generic_string(), bytes_of(file.path()));
  }
  const auto storage =
      cluster.ends_with("wal") ? wal_storage(kFolder, {.files = &disk}) : json_storage(kFolder, {.files = &disk});
  const std::string expected = bytes_of(stored(cluster) / (node + ".txt"));
  CHECK(content_of(*storage) == expected);
  storage->close();
  disk.crash(0);
  CHECK(content_of(*storage) == expected);
}

TEST_CASE("stored data: the folders of format 4 open with their memo and without a loss") {
  const std::string kind = GENERATE("json", "wal");
  const std::string node = GENERATE("n1", "n2", "n3");
  CAPTURE(kind, node);
  FaultFileSystem disk;
  REQUIRE_FALSE(disk.create_directories(kFolder));
  for (const auto& file : fs::directory_iterator(stored("00c1d59") / kind / node)) {
    disk.put((kFolder / file.path().filename()).generic_string(), bytes_of(file.path()));
  }
  const auto storage = kind == "wal" ? wal_storage(kFolder, {.files = &disk}) : json_storage(kFolder, {.files = &disk});
  const RecoveredState state = storage->open().value().value_or(RecoveredState{});
  REQUIRE_FALSE(state.configurations.empty());
  CHECK(state.configurations.back().value.versions.cluster == 4);
  CHECK_FALSE(state.memo.empty());
  CHECK(state.loss == LogLoss{});
}

// --- Messages --------------------------------------------------------------------------------------------------------

/// The number of kinds of messages at the oldest cluster version.
constexpr std::size_t kRecordedKinds = 12;

struct HttpExchange {
  std::string name;
  std::string path;
  std::string request;
  std::string reply;
};

std::vector<HttpExchange> exchanges_in(std::string_view folder) {
  std::vector<HttpExchange> exchanges;
  for (const auto& file : fs::directory_iterator(stored(folder))) {
    if (file.path().stem().extension() != ".request") continue;
    const std::string name = file.path().stem().stem().string();
    exchanges.push_back({name, "/raft/" + name.substr(0, name.find('-')), bytes_of(file.path()),
                         bytes_of(stored(folder) / (name + ".reply.json"))});
  }
  return exchanges;
}

/// Returns what this release sends in a cluster of version 9 if it has the same to say.
Message translated_twice(Message message) {
  codec::from_wire(message);
  CHECK_FALSE(codec::is_of_previous_wire(message));
  if (!message.note.empty() && codec::rpc_service_of(message) != RpcService::host) {
    const codec::Unpacked unpacked = codec::unpack(message);
    CHECK_FALSE(unpacked.error);
    codec::attach(unpacked.rpc.body, message);
  }
  codec::to_wire(9, message);
  return message;
}

WireMessage accepted(const std::expected<WireMessage, MessageRefused>& outcome) {
  if (!outcome) FAIL(outcome.error().sentence);
  return *outcome;
}

TEST_CASE("stored data: each JSON message of the previous release is decoded, and encoded to the same bytes") {
  NodeNames names;
  for (const char* name : {"n1", "n2", "n3"}) names.add(node_id_of(name), name);
  std::set<std::size_t> kinds;
  for (const HttpExchange& exchange : exchanges_in("0.13.0/http")) {
    INFO(exchange.name);
    const WireMessage request = accepted(read_request(exchange.path, exchange.request));
    const WireMessage reply = accepted(read_reply(request.message.body, exchange.reply));
    CHECK(path_of(request.message.body) == exchange.path);
    CHECK(write_message(request, names).value_or("") == exchange.request);
    CHECK(write_message(reply, names).value_or("") == exchange.reply);
    CHECK(translated_twice(request.message) == request.message);
    CHECK(translated_twice(reply.message) == reply.message);
    kinds.insert({request.message.body.index(), reply.message.body.index()});
  }
  CHECK(kinds.size() == kRecordedKinds);
}

TEST_CASE("stored data: each TCP frame of the previous release is decoded, and encoded to the same bytes") {
  constexpr std::size_t kMessageBytesMax = 1u << 20u;
  transport::FrameReader reader(kMessageBytesMax);
  const auto decode = [&reader](std::string_view bytes) {
    auto item = reader.next(bytes);
    CHECK(reader.problem().empty());
    CHECK(bytes.empty());
    return item;
  };
  const std::string hello = bytes_of(stored("0.13.0/tcp/hello.frame"));
  CHECK(transport::frame_of(std::get<transport::Hello>(decode(hello))).view() == hello);

  std::set<std::size_t> kinds;
  for (const auto& file : fs::directory_iterator(stored("0.13.0/tcp"))) {
    if (file.path().stem() == "hello") continue;
    INFO(file.path());
    const std::string frame = bytes_of(file.path());
    const Message message = std::get<Message>(decode(frame));
    transport::FrameWriter writer(kMessageBytesMax);
    std::string encoded;
    for (const Bytes& piece : writer.write(translated_twice(message))) encoded += piece.view();
    CHECK(encoded == frame);
    kinds.insert(message.body.index());
  }
  CHECK(kinds.size() == kRecordedKinds);
}

}  // namespace
}  // namespace libraft::readable::test
