#include "routing/host_rpc.hpp"

#include "codec/fields.hpp"
#include "codec/previous_wire.hpp"
#include "platform/errors.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace libraft::host_rpc {
namespace {

using codec::MaybeConst;

constexpr CodecLimits kHostLimits;
constexpr std::size_t kBatchItemsMax = 1u << 20;
constexpr std::size_t kClientBytesMax = 256;
constexpr std::size_t kSentenceBytesMax = 64u << 10;

enum class Category : std::uint8_t { none, libraft, system };

void error_fields(codec::Encoder& io, std::error_code error) {
  const bool is_of_system = error.category() == std::generic_category() || error.category() == std::system_category();
  if (error && !is_of_system && error.category() != raft_category()) error = errc::bad_query;
  io.choice(!error ? Category::none : is_of_system ? Category::system : Category::libraft, Category::system);
  io.varint(error && is_of_system ? platform::to_linux_number(error) : static_cast<std::uint32_t>(error.value()));
}

void error_fields(codec::Decoder& io, std::error_code& error) {
  Category category = Category::none;
  std::uint32_t value = 0;
  io.choice(category, Category::system);
  io.varint(value);
  if (category == Category::none) return;
  error = category == Category::system ? platform::from_linux_number(value)
                                       : std::error_code(static_cast<int>(value), raft_category());
}

void timeout_fields(codec::Encoder& io, Duration timeout) {
  io.varint(static_cast<std::uint64_t>(std::max(timeout, Duration::zero()).count()));
}

void timeout_fields(codec::Decoder& io, Duration& timeout) {
  std::uint64_t count = 0;
  io.varint(count);
  timeout = Duration(static_cast<Duration::rep>(std::min<std::uint64_t>(count, Duration::max().count())));
}

void body_fields(auto& io, MaybeConst<Calls> auto& batch) {
  io.varint(batch.router);
  for (auto& call : io.count(batch.calls, kBatchItemsMax, sizeof(Call::id))) {
    io.fixed(call.id);
    io.varint(call.attempt, call.group.value);
    io.choice(call.kind, Call::Kind::release);
    io.boolean(call.may_relay);
    timeout_fields(io, call.timeout);
    io.text(call.client, kClientBytesMax);
    io.varint(call.sequence, call.since.value);
    io.text(call.data);
    if (call.kind == Call::Kind::bounded_query) timeout_fields(io, call.max_age);
    if (call.kind == Call::Kind::ordered || call.kind == Call::Kind::routed) io.varint(call.window);
    if (call.kind != Call::Kind::feed) continue;
    timeout_fields(io, call.wait);
    io.varint(call.bytes_max);
  }
}

void command_fields(auto& io, MaybeConst<CommittedCommand> auto& each) {
  io.varint(each.id.index.value, each.id.term.value, each.state_machine_version);
  io.text(each.command);
}

void body_fields(auto& io, MaybeConst<Answers> auto& batch) {
  io.varint(batch.router);
  for (auto& answer : io.count(batch.answers, kBatchItemsMax, sizeof(Answer::id))) {
    io.fixed(answer.id);
    io.varint(answer.attempt);
    io.choice(answer.kind, Call::Kind::release);
    io.boolean(answer.is_absent, answer.is_relayed);
    io.varint(answer.leader.value);
    error_fields(io, answer.error);
    io.varint(answer.result.index.value);
    answer.kind == Call::Kind::locate ? io.varint(answer.cluster_version) : io.varint(answer.result.term.value);
    io.text(answer.result.reply);
  }
}

void id_fields(auto& io, auto& ids) {
  for (auto& id : io.count(ids, kBatchItemsMax, sizeof(Call::id))) io.fixed(id);
}

void body_fields(auto& io, MaybeConst<Poll> auto& poll) {
  io.varint(poll.router, poll.time);
  id_fields(io, poll.calls);
}

void body_fields(auto& io, MaybeConst<PollResult> auto& result) {
  io.varint(result.router, result.time);
  id_fields(io, result.waiting);
  id_fields(io, result.lost);
}

void body_fields(auto& io, MaybeConst<Hello> auto& hello) {
  for (auto& id : io.count(hello.founders, kHostLimits.peers_max, 1)) io.varint(id.value);
  io.varint(hello.commit.value);
  io.boolean(hello.is_removed, hello.is_missed);
}

void body_fields(auto& io, MaybeConst<Address> auto& told) {
  io.text(told.address, kHostLimits.address_bytes_max);
}

void body_fields(auto& io, MaybeConst<Standing> auto& standing) {
  for (auto& founder : io.count(standing.ancestors, kBatchItemsMax, sizeof(Incarnation))) io.fixed(founder.value);
  io.boolean(standing.is_live, standing.is_empty, standing.lists_receiver);
  io.fixed(standing.recorded.value, standing.disk.value);
}

void body_fields(auto& io, MaybeConst<SurveyWanted> auto& wanted) {
  io.fixed(wanted.id);
  io.varint(wanted.first.value);
  for (auto& group : io.count(wanted.groups, kBatchItemsMax, 1)) io.varint(group.value);
}

void body_fields(auto& io, MaybeConst<Survey> auto& survey) {
  io.fixed(survey.id);
  io.varint(survey.next.value);
  for (auto& host : io.count(survey.reachable, kBatchItemsMax, 1)) io.varint(host.value);
  for (auto& replica : io.count(survey.replicas, kBatchItemsMax, sizeof(Incarnation))) {
    io.varint(replica.group.value);
    io.choice(replica.condition, Surveyed::Condition::deleted);
    io.fixed(replica.founder.value);
    io.varint(replica.last.index.value, replica.last.term.value);
    io.boolean(replica.knows_leader, replica.has_quorum);
    timeout_fields(io, replica.election_timeout);
    io.text(replica.problem, kSentenceBytesMax);
  }
}

void body_fields(auto& io, MaybeConst<RecoveryWanted> auto& wanted) {
  io.fixed(wanted.id);
  for (auto& each : io.count(wanted.groups, kBatchItemsMax, 2 * sizeof(Incarnation))) {
    io.varint(each.group.value);
    io.fixed(each.parent.value, each.founder.value);
  }
}

void body_fields(auto& io, MaybeConst<RecoveryResult> auto& result) {
  io.fixed(result.id);
  error_fields(io, result.error);
  io.text(result.reason, kSentenceBytesMax);
}

/// Leaves `body` as it is if the kind is unknown.
template <std::size_t kPosition = 0>
void choose_kind(std::size_t kind, Body& body) {
  if constexpr (kPosition < std::variant_size_v<Body>) {
    kind == kPosition ? static_cast<void>(body.emplace<kPosition>()) : choose_kind<kPosition + 1>(kind, body);
  }
}

}  // namespace

bool is_carrier(const Message& message) {
  return codec::rpc_service_of(message) == RpcService::host;
}

Message pack(const Routing& route, const Body& body, bool is_request) {
  std::string bytes;
  codec::Encoder io{codec::Writer(bytes)};
  io.out.byte(static_cast<std::uint8_t>(body.index()));
  std::visit([&io](const auto& alternative) { body_fields(io, alternative); }, body);
  const MessageBody carrier = is_request ? MessageBody(RpcRequest{RpcService::host}) : RpcReply{RpcService::host};
  return {route, carrier, Bytes(std::move(bytes))};
}

Result<Body> unpack(const Message& carrier) {
  codec::Reader in(carrier.note, kHostLimits, nullptr);
  codec::Decoder io{in};
  Body body;
  const std::uint8_t kind = in.byte("the kind");
  choose_kind(kind, body);
  if (kind != body.index()) return errc::unknown_kind;
  std::visit([&io](auto& alternative) { body_fields(io, alternative); }, body);
  in.finish();
  if (in.failed()) return in.error();
  return body;
}

Bytes encode_feed(const std::vector<CommittedCommand>& commands) {
  std::string bytes;
  codec::Encoder io{codec::Writer(bytes)};
  WallTime time;
  for (const CommittedCommand& each : commands) {
    if (const WallTime own = each.time.value_or(WallTime{}); std::exchange(time, own) != own) {
      io.out.byte(0);  // no index is zero
      io.out.varint(static_cast<std::uint64_t>(time.time_since_epoch().count()));
    }
    command_fields(io, each);
  }
  return Bytes(std::move(bytes));
}

Result<std::vector<CommittedCommand>> decode_feed(const Bytes& reply) {
  codec::Reader in(reply, kHostLimits, nullptr);
  codec::Decoder io{in};
  std::vector<CommittedCommand> commands;
  WallTime time;
  while (!in.failed() && in.at() < reply.size()) {
    if (reply.view()[in.at()] == 0) {
      static_cast<void>(in.byte("the mark of a time"));
      time = WallTime(WallTime::duration(static_cast<WallTime::rep>(in.varint("the time of commands"))));
    }
    command_fields(io, commands.emplace_back());
    if (time != WallTime{}) commands.back().time = time;
  }
  if (in.failed()) return in.error();
  return commands;
}

}  // namespace libraft::host_rpc
