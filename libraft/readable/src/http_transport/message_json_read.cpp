#include "http_transport/message_json.hpp"
#include "http_transport/wire_names.hpp"
#include "json/base64.hpp"
#include "json/hex.hpp"
#include "schema/entry_json.hpp"
#include "schema/fields.hpp"

#include <libraft/status.hpp>

#include <algorithm>
#include <limits>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace libraft::http {
namespace {

using json::Fields;
using Read = std::expected<WireMessage, MessageRefused>;

// Names and URLs stay in memory, so their length is limited.
constexpr std::size_t kTextBytesMax = 1024;

/// Reads the members of a body. Stores the first error in `trouble`; the caller then ignores the result.
class BodyReader {
 public:
  BodyReader(Fields& in, MessageRefused& trouble) : in_(in), trouble_(trouble) {}

  WireMessage head() {
    WireMessage wire;
    Routing& route = wire.message.route;
    route.cluster.value = in_.hex("cluster");
    route.group.value = in_.u64("group");
    wire.request_id = in_.u64("requestId");
    route.from = id_on_wire(in_.string("from"));
    route.to = id_on_wire(in_.string("to"));
    route.from_incarnation.value = in_.hex("fromIncarnation");
    route.to_incarnation.value = in_.hex("toIncarnation");
    route.founder.value = in_.hex("founder");
    wire.display_name = in_.string_or("displayName", "");
    wire.client_url = in_.string_or("clientUrl", "");
    for (const std::string_view name : {"from", "displayName", "clientUrl"}) {
      if (in_.string_or(name, "").size() > kTextBytesMax) in_.fail(name, "is too long");
    }
    if (in_.has("introduces")) wire.introductions = introductions();
    if (in_.ok() && route.from == NodeId{}) in_.fail("from", "is empty");
    if (in_.ok() && route.to == NodeId{}) in_.fail("to", "is empty");
    from_ = route.from;
    return wire;
  }

  Bytes note() {
    std::optional<std::string> bytes = base64_decode(in_.string_or("note", ""));
    if (!bytes) in_.fail("note", "is not base64");
    return bytes && !bytes->empty() ? Bytes(*std::move(bytes)) : Bytes();
  }

  MessageBody vote() {
    check_sender("candidateId");
    const Term of = term();
    const LogId last = log_id("lastLogIndex", "lastLogTerm");
    const bool is_transfer = in_.boolean_or("leadershipTransfer", false);
    if (in_.boolean_or("preVote", false)) return PreVote{of, last};
    return RequestVote{of, last, is_transfer};
  }

  MessageBody append_entries() {
    check_sender("leaderId");
    AppendEntries body;
    body.term = term();
    body.previous = log_id("prevLogIndex", "prevLogTerm");
    body.entries = entries();
    body.commit.value = in_.u64("leaderCommit");
    body.read_sequence = in_.u64_or("readSequence", 0);
    return body;
  }

  MessageBody install_snapshot() {
    check_sender("leaderId");
    InstallSnapshot body;
    body.term = term();
    body.meta.last = log_id("lastIncludedIndex", "lastIncludedTerm");
    body.meta.configuration = readable::read_configuration(in_);
    body.meta.size = in_.u64("size");
    read_digest(body.meta.digest);
    body.offset = in_.u64("offset");
    body.data = Bytes(in_.bytes("data"));
    const bool fits = body.offset <= body.meta.size && body.data.size() <= body.meta.size - body.offset;
    if (in_.ok() && !fits) in_.fail("offset", "and the data lie beyond the size");
    return body;
  }

  MessageBody timeout_now() { return TimeoutNow{term()}; }

  MessageBody read_index() { return ReadIndex{term(), in_.hex("number")}; }

  MessageBody rpc() { return RpcRequest{service()}; }

  MessageBody reply_to(const PreVote&) {
    expect_pre_vote(true);
    return PreVoteReply{term(), Term{in_.u64("proposedTerm")}, in_.boolean("voteGranted"), in_.boolean("removed")};
  }
  MessageBody reply_to(const RequestVote&) {
    expect_pre_vote(false);
    return RequestVoteReply{term(), in_.boolean("voteGranted"), in_.boolean("removed")};
  }
  MessageBody reply_to(const AppendEntries&) {
    AppendEntriesReply body;
    body.term = term();
    body.accepted = in_.boolean("success");
    body.match.value = in_.u64("matchIndex");
    body.rejected.value = in_.u64("rejectedIndex");
    body.hint = log_id("hintIndex", "hintTerm");
    body.read_sequence = in_.u64_or("readSequence", 0);
    if (in_.has("announcement")) body.announcement = announcement(in_.object("announcement"));
    return body;
  }
  MessageBody reply_to(const InstallSnapshot&) {
    InstallSnapshotReply body;
    body.term = term();
    body.last = log_id("lastIncludedIndex", "lastIncludedTerm");
    body.installed = in_.boolean("installed");
    body.next_offset = in_.u64("nextOffset");
    return body;
  }
  MessageBody reply_to(const TimeoutNow&) { return TimeoutNowReply{term()}; }
  MessageBody reply_to(const ReadIndex&) {
    return ReadIndexReply{term(), in_.hex("number"), in_.boolean("confirmed"), LogIndex{in_.u64("index")}};
  }
  MessageBody reply_to(const ProbeRequest&) { return ProbeReply{term()}; }
  MessageBody reply_to(const RpcRequest&) { return RpcReply{service()}; }
  template <class Reply>
  MessageBody reply_to(const Reply&) {
    in_.fail("requestId", "does not belong to a request");
    return TimeoutNowReply{};
  }

 private:
  Term term() { return {in_.u64("term")}; }

  RpcService service() {
    const std::string_view name = in_.string("service");
    if (name != "node" && name != "host") in_.fail("service", "is unknown");
    return name == "host" ? RpcService::host : RpcService::node;
  }

  static Announcement announcement(Fields in) {
    const auto version = [&in](std::string_view name) {
      const std::uint64_t number = in.u64(name);
      if (number > std::numeric_limits<std::uint32_t>::max()) in.fail(name, "is too large");
      return static_cast<std::uint32_t>(number);
    };
    const auto duration = [&in](std::string_view name) { return Duration(static_cast<Duration::rep>(in.u64(name))); };
    return {{{version("newestClusterVersion"), version("stateMachineVersion")}, version("allowedClusterVersion")},
            impairment(in),
            {in.boolean("applying"), in.boolean("stopping"), in.boolean("loading")},
            {duration("electionTimeoutNs"), duration("heartbeatIntervalNs"), in.boolean("maySleep")}};
  }

  static Impairment impairment(Fields& in) {
    const std::string_view name = in.string("impairment");
    for (int each = 0; each <= std::to_underlying(Impairment::stalled_replication); ++each) {
      if (name == to_string(static_cast<Impairment>(each))) return static_cast<Impairment>(each);
    }
    in.fail("impairment", "is unknown");
    return Impairment::none;
  }

  std::vector<NodeCard> introductions() {
    const json::Array& elements = in_.array("introduces");
    std::vector<NodeCard> read;
    for (std::size_t at = 0; at < elements.size() && in_.ok(); ++at) {
      Fields third = in_.element("introduces", elements, at);
      for (const std::string_view name : {"id", "displayName", "clientUrl"}) {
        if (third.string(name).size() > kTextBytesMax) third.fail(name, "is too long");
      }
      read.push_back({std::string(third.string("id")), std::string(third.string("displayName")),
                      std::string(third.string("clientUrl"))});
    }
    return read;
  }

  LogId log_id(std::string_view index, std::string_view of_term) {
    const LogIndex at{in_.u64(index)};
    return {at, Term{in_.u64(of_term)}};
  }

  // `leaderId` and `candidateId` repeat the sender and may be absent.
  void check_sender(std::string_view name) {
    if (in_.has(name) && id_on_wire(in_.string(name)) != from_ && in_.ok()) in_.fail(name, "is not the sender");
  }

  void expect_pre_vote(bool expected) {
    if (in_.boolean_or("preVote", false) != expected && in_.ok()) in_.fail("preVote", "does not match the request");
  }

  Entries entries() {
    const json::Array& elements = in_.array("entries");
    std::vector<Entry> read;
    read.reserve(elements.size());
    for (std::size_t at = 0; at < elements.size() && in_.ok(); ++at) {
      Fields element = in_.element("entries", elements, at);
      read.push_back(entry(element));
      const bool follows = at == 0 || read[at].id.index == libraft::next(read[at - 1].id.index);
      if (element.ok() && (!follows || read[at].id.index == LogIndex{})) element.fail("index", "is out of order");
    }
    return read.empty() ? Entries() : Entries(std::move(read));
  }

  Entry entry(Fields& in) {
    Entry entry;
    entry.id.index.value = in.u64("index");
    entry.id.term.value = in.u64("term");
    if (!readable::read_content(in, entry)) trouble_.word = "unknown_kind";
    return entry;
  }

  void read_digest(std::array<std::uint64_t, 2>& digest) {
    const json::Array& halves = in_.array("digest");
    bool is_right = halves.size() == digest.size();
    for (std::size_t at = 0; at < digest.size() && is_right; ++at) {
      const std::string* half = halves[at].string();
      const auto number = half != nullptr ? from_hex(*half) : std::nullopt;
      is_right = number.has_value();
      digest[at] = number.value_or(0);
    }
    if (in_.ok() && !is_right) in_.fail("digest", "is not two texts of 16 hexadecimal digits");
  }

  Fields& in_;
  MessageRefused& trouble_;
  NodeId from_;
};

/// Reads the common members, and the others with `read_body`.
template <class ReadBody>
Read read_message(std::string_view text, const ReadBody& read_body) {
  MessageRefused trouble{.word = "malformed"};
  // No message has fewer than eight bytes for each value. A denser text would need forty times its size.
  json::ReadLimits limits;
  limits.values_max = std::min(limits.values_max, 1024 + text.size() / 8);
  const std::optional<json::Value> value = json::parse(text, trouble.sentence, limits);
  if (!value) return std::unexpected(trouble);
  Fields in(*value, trouble.sentence);
  const std::uint64_t version = in.u64("version");
  if (in.ok() && (version < kUnsetClusterVersion || version > kNewestClusterVersion)) {
    trouble.word = "unsupported_version";
    in.fail("version", std::to_string(version) + " is unknown; this release only reads " +
                           std::to_string(kUnsetClusterVersion) + " to " + std::to_string(kNewestClusterVersion));
  }
  if (!in.ok()) return std::unexpected(trouble);
  BodyReader reader(in, trouble);
  WireMessage wire = reader.head();
  wire.message.body = read_body(reader);
  wire.message.note = reader.note();
  if (!in.ok()) return std::unexpected(trouble);
  return wire;
}

}  // namespace

Read read_request(std::string_view path, std::string_view body) {
  return read_message(body, [path](BodyReader& reader) -> MessageBody {
    if (path == "/raft/appendentries") return reader.append_entries();
    if (path == "/raft/requestvote") return reader.vote();
    if (path == "/raft/installsnapshot") return reader.install_snapshot();
    if (path == "/raft/readindex") return reader.read_index();
    if (path == "/raft/probe") return ProbeRequest{};
    if (path == "/raft/rpc") return reader.rpc();
    return reader.timeout_now();
  });
}

Read read_reply(const MessageBody& request, std::string_view body) {
  return read_message(body, [&request](BodyReader& reader) {
    return std::visit([&reader](const auto& asked) { return reader.reply_to(asked); }, request);
  });
}

}  // namespace libraft::http
