// Version 9 has only the first twelve kinds of messages:
// - A probe is a PreVote for term zero, and its reply repeats that term.
// - An auxiliary RPC is the note of a ReadIndex of term zero, whose number is the service. So is its reply.
// - An AppendEntriesReply has its announcement in the numbers that it does not use.
#include "codec/previous_wire.hpp"

#include <algorithm>
#include <chrono>
#include <string>
#include <string_view>
#include <utility>

namespace libraft::codec {
namespace {

// The unused index has, from the lowest bit on: the newest and the allowed cluster version, as their distances from the
// unset one, the version of the state machine, the impairment and the readiness. Readers ignore the bits above.
constexpr int kAllowedShift = 8;
constexpr int kStateMachineShift = 16;
constexpr int kImpairmentShift = 48;
constexpr std::uint64_t kImpairmentMask = 3;  // a follower never announces Impairment::stalled_replication
constexpr std::uint64_t kApplyingBit = std::uint64_t{1} << 50;
constexpr std::uint64_t kStoppingBit = std::uint64_t{1} << 51;
constexpr std::uint64_t kLoadingBit = std::uint64_t{1} << 52;
/// The hint of an acceptance has the timers. Each number stays exact in JSON.
constexpr std::uint64_t kAnnouncedMicrosMax = std::uint64_t{1} << 50;

std::uint64_t to_micros(Duration duration) {
  const auto micros = std::chrono::ceil<std::chrono::microseconds>(duration).count();
  return std::min(static_cast<std::uint64_t>(micros), kAnnouncedMicrosMax);
}

Duration from_micros(std::uint64_t micros) {
  return std::chrono::microseconds(static_cast<std::int64_t>(std::min(micros, kAnnouncedMicrosMax)));
}

void pack_announcement(AppendEntriesReply& reply) {
  if (!reply.announcement) return;
  const auto [versions, impairment, readiness, timers] = *reply.announcement;
  reply.announcement.reset();
  const std::uint64_t newest = static_cast<std::uint8_t>(versions.newest.cluster - kUnsetClusterVersion);
  const std::uint64_t allowed = static_cast<std::uint8_t>(versions.allowed - kUnsetClusterVersion);
  (reply.accepted ? reply.rejected : reply.match).value =
      newest | allowed << kAllowedShift | std::uint64_t{versions.newest.state_machine} << kStateMachineShift |
      (static_cast<std::uint64_t>(impairment) & kImpairmentMask) << kImpairmentShift |
      (readiness.is_applying ? kApplyingBit : 0) | (readiness.is_stopping ? kStoppingBit : 0) |
      (readiness.is_loading ? kLoadingBit : 0);
  if (!reply.accepted) return;
  reply.hint.index.value = to_micros(timers.heartbeat_interval) << 1 | (timers.may_quiesce ? 0 : 1);
  reply.hint.term.value = to_micros(timers.election_timeout);
}

void unpack_announcement(AppendEntriesReply& reply) {
  const std::uint64_t bits = std::exchange(reply.accepted ? reply.rejected : reply.match, {}).value;
  auto& [versions, impairment, readiness, timers] = reply.announcement.emplace();
  versions.newest.cluster += static_cast<std::uint8_t>(bits);
  versions.allowed += static_cast<std::uint8_t>(bits >> kAllowedShift);
  versions.newest.state_machine = static_cast<std::uint32_t>(bits >> kStateMachineShift);
  impairment = static_cast<Impairment>(bits >> kImpairmentShift & kImpairmentMask);
  readiness = {(bits & kApplyingBit) != 0, (bits & kStoppingBit) != 0, (bits & kLoadingBit) != 0};
  if (!reply.accepted) return;
  const LogId hint = std::exchange(reply.hint, {});
  timers = {from_micros(hint.term.value), from_micros(hint.index.value >> 1), (hint.index.value & 1) == 0};
}

/// The RPC Standing of hosts has four further flags, which nobody reads, before its last 17 bytes.
constexpr std::string_view kUnreadFlags{"\0\0\1\0", 4};

void replace_unread_flags(Bytes& note, std::size_t old_bytes, std::string_view flags) {
  constexpr char kStandingKind = 3;
  constexpr std::size_t kTailBytes = 17;
  if (note.size() <= kTailBytes + old_bytes || note.view().front() != kStandingKind) return;
  std::string changed(note.view());
  changed.replace(changed.size() - kTailBytes - old_bytes, old_bytes, flags);
  note = Bytes(std::move(changed));
}

template <class Read>
std::optional<RpcService> service_in(const Read& read, const Bytes& note) {
  if (read.term != Term{} || note.empty()) return std::nullopt;
  return read.number == std::to_underlying(RpcService::host) ? RpcService::host : RpcService::node;
}

}  // namespace

void to_wire(std::uint32_t cluster_version, Message& message) {
  const std::uint32_t of_route = std::exchange(message.route.version, 0);
  MessageBody& body = message.body;
  if ((of_route != 0 ? of_route : cluster_version) >= kPlainMessagesVersion) return;
  if (auto* reply = std::get_if<AppendEntriesReply>(&body)) return pack_announcement(*reply);
  if (!is_too_new_for_previous_wire(body)) return;
  if (const std::optional<RpcService> service = rpc_service_of(message)) {
    const std::uint64_t number = std::to_underlying(*service);
    body = is_request(body) ? MessageBody(ReadIndex{{}, number}) : MessageBody(ReadIndexReply{{}, number, false, {}});
    if (service == RpcService::host) replace_unread_flags(message.note, 0, kUnreadFlags);
  } else {
    body = is_request(body) ? MessageBody(PreVote{}) : MessageBody(PreVoteReply{term_of(body), {}});
  }
}

void from_wire(Message& message) {
  MessageBody& body = message.body;
  if (!is_of_previous_wire(message)) {
    if (is_request(body) && is_too_new_for_previous_wire(body) && message.route.version == 0)
      message.route.version = kPlainMessagesVersion;
    return;
  }
  if (auto* reply = std::get_if<AppendEntriesReply>(&body)) return unpack_announcement(*reply);
  if (is_request(body)) message.route.version = kOldestClusterVersion;
  if (const std::optional<RpcService> service = rpc_service_of(message)) {
    body = is_request(body) ? MessageBody(RpcRequest{*service}) : MessageBody(RpcReply{*service});
    if (service == RpcService::host) replace_unread_flags(message.note, kUnreadFlags.size(), {});
  } else {
    body = is_request(body) ? MessageBody(ProbeRequest{}) : MessageBody(ProbeReply{term_of(body)});
  }
}

bool is_of_previous_wire(const Message& message) {
  const MessageBody& body = message.body;
  if (const auto* reply = std::get_if<AppendEntriesReply>(&body)) return !reply->announcement;
  if (const auto* vote = std::get_if<PreVote>(&body)) return vote->term == Term{};
  if (const auto* answer = std::get_if<PreVoteReply>(&body)) return answer->proposed == Term{};
  return !message.note.empty() && !is_too_new_for_previous_wire(body) && rpc_service_of(message).has_value();
}

bool is_too_new_for_previous_wire(const MessageBody& body) {
  constexpr std::size_t kPreviousKinds = 12;
  const auto* const reply = std::get_if<AppendEntriesReply>(&body);
  return body.index() >= kPreviousKinds || (reply != nullptr && reply->announcement);
}

std::optional<RpcService> rpc_service_of(const Message& message) {
  const MessageBody& body = message.body;
  if (const auto* request = std::get_if<RpcRequest>(&body)) return request->service;
  if (const auto* reply = std::get_if<RpcReply>(&body)) return reply->service;
  if (const auto* request = std::get_if<ReadIndex>(&body)) return service_in(*request, message.note);
  if (const auto* reply = std::get_if<ReadIndexReply>(&body)) return service_in(*reply, message.note);
  return std::nullopt;
}

}  // namespace libraft::codec
