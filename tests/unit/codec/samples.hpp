// One message of every kind, with numbers at the edges of their encodings.
#pragma once

#include <libraft/codec.hpp>

#include <cstdint>
#include <limits>
#include <string>
#include <vector>

namespace libraft::test {

inline constexpr std::uint64_t kMax = std::numeric_limits<std::uint64_t>::max();

inline std::string every_byte() {
  std::string text;
  for (int value = 0; value < 256; ++value) text.push_back(static_cast<char>(value));
  return text;
}

inline Routing sample_route() {
  Routing route;
  route.cluster = {0x0123456789abcdef};
  route.group = {300};
  route.from = {kMax};
  route.to = {1};
  route.from_incarnation = {0x80};
  route.to_incarnation = {0};
  return route;
}

template <class T>
std::string encoded(const T& value) {
  std::string out;
  encode(value, out);
  return out;
}

/// A configuration in joint consensus, whose goal has another learner.
inline Configuration sample_configuration() {
  const std::vector<Peer> voters{{{1}, "http://127.0.0.1:9081", {kMax}}, {{2}, "", {}}};
  return {voters, {{{kMax}, every_byte(), {0x80}}}, {}, Membership{voters, {{{3}, "c", {}}}}, {kMax - 1}};
}

inline Entries sample_entries() {
  return Entries({{{{127}, {2}}, EntryKind::noop, Bytes()},
                  {{{128}, {2}}, EntryKind::command, Bytes(every_byte())},
                  {{{129}, {16384}}, EntryKind::command, Bytes()},
                  {{{130}, {16384}}, EntryKind::configuration, Bytes(encoded(sample_configuration()))}});
}

inline SnapshotMeta sample_meta() {
  return {{{kMax}, {7}}, {{{5}, {3}}, sample_configuration()}, 1u << 20, {kMax, 0}};
}

inline Announcement sample_announcement() {
  return {{{10, 300}, 9}, Impairment::no_space, {true, false, true}, {Duration(300'000), Duration(2000), false}};
}

inline std::vector<Message> sample_messages() {
  std::vector<Message> messages;
  const auto add = [&](MessageBody body) {
    Routing route = sample_route();
    if (is_request(body)) route.founder = {kMax - 1};
    messages.push_back({route, std::move(body)});
  };
  add(PreVote{{kMax}, {{127}, {128}}});
  add(PreVoteReply{{1}, {2}, true, false});
  add(RequestVote{{3}, {{0}, {0}}, true});
  add(RequestVoteReply{{4}, false, true});
  add(AppendEntries{{5}, {{126}, {2}}, sample_entries(), {16383}, kMax});
  add(AppendEntries{{5}, {}, {}, {}, 0});
  add(AppendEntriesReply{{6}, true, {129}, {0}, {}, 9});
  add(AppendEntriesReply{{6}, false, {0}, {1u << 21}, {{12}, {5}}, 0});
  add(InstallSnapshot{{7}, sample_meta(), 256, Bytes(every_byte())});
  add(InstallSnapshot{{7}, {}, 0, Bytes()});
  add(InstallSnapshotReply{{8}, {{44}, {7}}, true, kMax});
  add(TimeoutNow{{9}});
  add(TimeoutNowReply{{10}});
  add(ReadIndex{{11}, kMax});
  add(ReadIndexReply{{12}, 128, true, {129}});
  add(ReadIndexReply{{13}, 0, false, {}});
  add(ReadIndex{{}, 1});
  messages.back().note = Bytes(every_byte());
  add(ReadIndexReply{{}, 1, false, {}});
  messages.back().note = Bytes("answer");
  messages.back().route.founder = {kMax - 1};
  add(AppendEntries{{5}, {{126}, {2}}, sample_entries(), {}, 0});
  messages.back().note = Bytes("beside entries");
  for (const std::uint32_t version : {2u, 3u, 4u}) {
    SnapshotMeta meta = sample_meta();
    meta.configuration.value.versions.cluster = version;
    add(InstallSnapshot{{7}, meta, 0, Bytes("data")});
    messages.back().note = Bytes("beside a configuration");
  }
  add(AppendEntriesReply{{6}, true, {129}, {}, {}, 9, sample_announcement()});
  add(ProbeRequest{});
  add(ProbeReply{{kMax}});
  for (const RpcService service : {RpcService::node, RpcService::host}) {
    add(RpcRequest{service});
    messages.back().note = Bytes("question");
    add(RpcReply{service});
    messages.back().note = Bytes("answer");
  }
  return messages;
}

}  // namespace libraft::test
