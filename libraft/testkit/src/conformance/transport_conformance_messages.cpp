#include "conformance/transport_conformance_messages.hpp"

#include "codec/previous_wire.hpp"

#include <libraft/codec.hpp>
#include <libraft/detail/one_of.hpp>

#include <utility>
#include <vector>

namespace libraft::testkit {
namespace {

constexpr std::uint64_t kTopBit = std::uint64_t{1} << 63;

Configuration make_configuration(std::uint64_t number) {
  Configuration configuration;
  configuration.voters = {{{1}, "http://127.0.0.1:9081", {number}}, {{kTopBit + 2}, "", {}}};
  configuration.outgoing_voters = {{{3}, "caf\xc3\xa9 \"quoted\" \\ %20 /?a=b&c", {kTopBit}}};
  configuration.learners = {{{~std::uint64_t{0}}, "learner", {}}};
  configuration.goal = Membership{configuration.learners, configuration.voters};
  configuration.founder = {~std::uint64_t{0}};
  return configuration;
}

SnapshotMeta make_meta(std::uint64_t number) {
  SnapshotMeta meta;
  meta.last = {{number}, {number - 1}};
  meta.configuration = {{{number - 7}, {number - 8}}, make_configuration(number)};
  meta.size = kTopBit + number;
  meta.digest = {kTopBit + 1, ~std::uint64_t{0}};
  return meta;
}

MessageBody make_append_of_all_sorts(std::uint64_t number) {
  std::vector<Entry> entries;
  const auto add = [&](EntryKind kind, Bytes data) {
    entries.push_back({{{number + 1 + entries.size()}, {number}}, kind, std::move(data)});
  };
  add(EntryKind::noop, {});
  add(EntryKind::command, Bytes("plain text"));
  add(EntryKind::command, Bytes(every_byte()));
  add(EntryKind::command, {});
  std::string configuration;
  encode(make_configuration(number), configuration);
  add(EntryKind::configuration, Bytes(std::move(configuration)));
  return AppendEntries{{number}, {{number}, {number - 1}}, Entries(std::move(entries)), {number - 2}, kTopBit + number};
}

struct ReplyMaker {
  std::uint64_t number;
  bool is_even = number % 2 == 0;

  MessageBody operator()(const PreVote& request) const {
    return PreVoteReply{{number}, {request.term.value + 1}, is_even, !is_even};
  }
  MessageBody operator()(const RequestVote&) const { return RequestVoteReply{{number}, is_even, !is_even}; }
  MessageBody operator()(const AppendEntries& request) const {
    const Announcement announcement{{{11, 0xfedcba98}, 12},
                                    is_even ? Impairment::no_space : Impairment::stalled_disk,
                                    {is_even, !is_even, true},
                                    {Duration(kFirstNumber), Duration(1'234'567), !is_even}};
    if (is_even) return AppendEntriesReply{{number}, true, {number + 4}, {}, {}, request.read_sequence, announcement};
    return AppendEntriesReply{
        {number}, false, {}, request.previous.index, {{number - 3}, {number - 4}}, request.read_sequence, announcement};
  }
  MessageBody operator()(const InstallSnapshot& request) const {
    return InstallSnapshotReply{{number}, request.meta.last, is_even, kTopBit + number};
  }
  MessageBody operator()(const TimeoutNow&) const { return TimeoutNowReply{{number}}; }
  MessageBody operator()(const ReadIndex& request) const {
    return ReadIndexReply{request.term, request.number, is_even, {number + 4}};
  }
  MessageBody operator()(const ProbeRequest&) const { return ProbeReply{{number}}; }
  MessageBody operator()(const RpcRequest& request) const { return RpcReply{request.service}; }
  // Never called, because the suite answers requests only.
  MessageBody operator()(const detail::OneOf<PreVoteReply, RequestVoteReply, AppendEntriesReply, InstallSnapshotReply,
                                             TimeoutNowReply, ReadIndexReply, ProbeReply, RpcReply> auto& reply) const {
    return reply;
  }
};

}  // namespace

MessageBody make_request(RequestKind kind, std::uint64_t number) {
  switch (kind) {
    case RequestKind::pre_vote:
      return PreVote{{number}, {{number + 1}, {number - 1}}};
    case RequestKind::request_vote:
      return RequestVote{{number}, {{number + 1}, {number - 1}}, number % 2 == 0};
    case RequestKind::append_entries:
      return make_append_of_all_sorts(number);
    case RequestKind::install_snapshot:
      return InstallSnapshot{{number}, make_meta(number), kTopBit, Bytes(every_byte())};
    case RequestKind::read_index:
      return ReadIndex{{number}, kTopBit + number};
    case RequestKind::timeout_now:
      break;
  }
  return TimeoutNow{{number}};
}

MessageBody make_append(std::uint64_t number, Bytes command) {
  Entries entries({{{{number + 1}, {number}}, EntryKind::command, std::move(command)}});
  return AppendEntries{{number}, {{number}, {number - 1}}, std::move(entries), {number}, 0};
}

MessageBody make_chunk(std::uint64_t number, Bytes data) {
  SnapshotMeta meta = make_meta(number);
  meta.size = data.size();
  return InstallSnapshot{{number}, std::move(meta), 0, std::move(data)};
}

std::uint64_t number_of(const Message& message) {
  const Term term = term_of(message.body);
  return term != Term{} ? term.value : message.route.founder.value;
}

Message make_reply(const Message& request, std::uint32_t version) {
  Routing route = request.route;
  std::swap(route.from, route.to);
  std::swap(route.from_incarnation, route.to_incarnation);
  if (request.note.empty() && term_of(request.body) != Term{}) route.founder = {};
  const std::uint64_t number = number_of(request);
  Message reply{route, std::visit(ReplyMaker{number}, request.body), request.note};
  // A transport of a newer version carries the replies of the oldest one too.
  if (std::holds_alternative<AppendEntriesReply>(reply.body))
    codec::to_wire(number % 3 == 0 ? kOldestClusterVersion : version, reply);
  return reply;
}

std::string every_byte() {
  std::string text;
  for (int value = 0; value < 256; ++value) text.push_back(static_cast<char>(value));
  return text;
}

std::string noise(std::size_t size) {
  std::string text(size, '\0');
  std::uint64_t state = 0x9e3779b97f4a7c15;
  for (char& c : text) {
    state ^= state << 13;
    state ^= state >> 7;
    state ^= state << 17;
    c = static_cast<char>(state);
  }
  return text;
}

}  // namespace libraft::testkit
