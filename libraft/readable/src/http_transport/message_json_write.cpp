#include "codec/old_versions.hpp"
#include "codec/previous_wire.hpp"
#include "http_transport/message_json.hpp"
#include "http_transport/wire_names.hpp"
#include "json/base64.hpp"
#include "json/hex.hpp"
#include "schema/entry_json.hpp"

#include <libraft/http/json.hpp>
#include <libraft/status.hpp>

#include <algorithm>
#include <array>
#include <cstdint>
#include <vector>

namespace libraft::http {
namespace {

using json::Writer;

/// Writes the members that depend on the kind of the message.
class BodyWriter {
 public:
  BodyWriter(Writer& out, const WireMessage& wire, const NodeNames& names) : out_(out), wire_(wire), names_(names) {}

  void operator()(const PreVote& body) { write_vote(body.term, body.last, true, false); }
  void operator()(const RequestVote& body) { write_vote(body.term, body.last, false, body.leadership_transfer); }
  void operator()(const PreVoteReply& body) {
    write_vote_reply(body, true);
    out_.member("proposedTerm", body.proposed.value);
  }
  void operator()(const RequestVoteReply& body) { write_vote_reply(body, false); }
  void operator()(const AppendEntries& body) {
    term(body.term).member("leaderId", wire_name(names_, wire_.message.route.from));
    out_.member("prevLogIndex", body.previous.index.value).member("prevLogTerm", body.previous.term.value);
    out_.key("entries").begin_array();
    for (const Entry& entry : body.entries) write_entry(entry);
    out_.end_array();
    out_.member("leaderCommit", body.commit.value).member("readSequence", body.read_sequence);
  }
  void operator()(const AppendEntriesReply& body) {
    term(body.term).member("success", body.accepted);
    out_.member("matchIndex", body.match.value).member("rejectedIndex", body.rejected.value);
    out_.member("hintIndex", body.hint.index.value).member("hintTerm", body.hint.term.value);
    out_.member("readSequence", body.read_sequence);
    if (body.announcement) write_announcement(*body.announcement);
  }
  void operator()(const InstallSnapshot& body) {
    term(body.term).member("leaderId", wire_name(names_, wire_.message.route.from));
    write_last(body.meta.last);
    readable::write_configuration(out_, body.meta.configuration, names_);
    out_.member("size", body.meta.size);
    out_.key("digest").begin_array();
    for (const std::uint64_t half : body.meta.digest) out_.string(to_hex(half));
    out_.end_array();
    out_.member("offset", body.offset).bytes("data", body.data.view());
  }
  void operator()(const InstallSnapshotReply& body) {
    term(body.term);
    write_last(body.last);
    out_.member("installed", body.installed).member("nextOffset", body.next_offset);
  }
  void operator()(const TimeoutNow& body) { term(body.term); }
  void operator()(const TimeoutNowReply& body) { term(body.term); }
  void operator()(const ReadIndex& body) { term(body.term).member("number", to_hex(body.number)); }
  void operator()(const ReadIndexReply& body) {
    term(body.term).member("number", to_hex(body.number)).member("confirmed", body.confirmed);
    out_.member("index", body.index.value);
  }
  void operator()(const ProbeRequest&) {}
  void operator()(const ProbeReply& body) { term(body.term); }
  void operator()(const RpcRequest& body) { write_service(body.service); }
  void operator()(const RpcReply& body) { write_service(body.service); }

 private:
  Writer& term(Term term) { return out_.member("term", term.value); }

  void write_vote(Term term_asked, LogId last, bool is_pre_vote, bool is_transfer) {
    term(term_asked).member("candidateId", wire_name(names_, wire_.message.route.from));
    out_.member("lastLogIndex", last.index.value).member("lastLogTerm", last.term.value);
    out_.member("preVote", is_pre_vote).member("leadershipTransfer", is_transfer);
  }

  template <class Reply>
  void write_vote_reply(const Reply& body, bool is_pre_vote) {
    term(body.term).member("voteGranted", body.granted).member("removed", body.removed);
    out_.member("preVote", is_pre_vote);
  }

  void write_announcement(const Announcement& announcement) {
    const auto& [versions, impairment, readiness, timers] = announcement;
    out_.key("announcement").begin_object().member("newestClusterVersion", std::uint64_t{versions.newest.cluster});
    out_.member("allowedClusterVersion", std::uint64_t{versions.allowed});
    out_.member("stateMachineVersion", std::uint64_t{versions.newest.state_machine});
    out_.member("impairment", to_string(impairment)).member("applying", readiness.is_applying);
    out_.member("stopping", readiness.is_stopping).member("loading", readiness.is_loading);
    out_.member("electionTimeoutNs", static_cast<std::uint64_t>(timers.election_timeout.count()));
    out_.member("heartbeatIntervalNs", static_cast<std::uint64_t>(timers.heartbeat_interval.count()));
    out_.member("maySleep", timers.may_quiesce).end_object();
  }

  void write_service(RpcService service) {
    out_.member("service", std::string_view(service == RpcService::host ? "host" : "node"));
  }

  void write_entry(const Entry& entry) {
    out_.begin_object().member("index", entry.id.index.value).member("term", entry.id.term.value);
    readable::write_content(out_, entry, names_);
    out_.end_object();
  }

  void write_last(LogId last) {
    out_.member("lastIncludedIndex", last.index.value).member("lastIncludedTerm", last.term.value);
  }

  Writer& out_;
  const WireMessage& wire_;
  const NodeNames& names_;
};

}  // namespace

std::string_view path_of(const MessageBody& request) {
  // One for each pair of a request and its reply in MessageBody.
  constexpr auto kPaths = std::to_array<std::string_view>(
      {"/raft/requestvote", "/raft/requestvote", "/raft/appendentries", "/raft/installsnapshot", "/raft/timeoutnow",
       "/raft/readindex", "/raft/probe", "/raft/rpc"});
  static_assert(2 * kPaths.size() == std::variant_size_v<MessageBody>);
  return is_request(request) ? kPaths.at(request.index() / 2) : std::string_view();
}

namespace {

/// Returns the oldest version that can express the message.
std::uint64_t version_of(const Message& message) {
  std::uint32_t version = message.note.empty() ? kUnsetClusterVersion : codec::kNotesVersion;
  if (codec::is_too_new_for_previous_wire(message.body)) {
    version = codec::kPlainMessagesVersion;
  } else if (const auto* chunk = std::get_if<InstallSnapshot>(&message.body)) {
    version = std::max(version, chunk->meta.configuration.value.versions.cluster);
  } else if (const auto* append = std::get_if<AppendEntries>(&message.body)) {
    for (const Entry& entry : append->entries) version = std::max(version, readable::version_of(entry));
  }
  return version;
}

void write_introductions(Writer& out, const std::vector<NodeCard>& introductions) {
  out.key("introduces").begin_array();
  for (const NodeCard& third : introductions) {
    out.begin_object().member("id", third.name).member("displayName", third.display_name);
    out.member("clientUrl", third.client_url).end_object();
  }
  out.end_array();
}

}  // namespace

std::optional<std::string> write_message(const WireMessage& wire, const NodeNames& names) {
  const Routing& route = wire.message.route;
  Writer out;
  out.begin_object().member("version", version_of(wire.message)).member("cluster", to_hex(route.cluster.value));
  out.member("group", route.group.value).member("requestId", wire.request_id);
  out.member("from", wire_name(names, route.from)).member("to", wire_name(names, route.to));
  out.member("fromIncarnation", to_hex(route.from_incarnation.value));
  out.member("toIncarnation", to_hex(route.to_incarnation.value)).member("founder", to_hex(route.founder.value));
  out.member("displayName", wire.display_name).member("clientUrl", wire.client_url);
  if (!wire.introductions.empty()) write_introductions(out, wire.introductions);
  std::visit(BodyWriter(out, wire, names), wire.message.body);
  if (!wire.message.note.empty()) out.member("note", base64_encode(wire.message.note.view()));
  return out.end_object().take();
}

}  // namespace libraft::http
