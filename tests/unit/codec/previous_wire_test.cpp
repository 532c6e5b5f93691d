#include "codec/previous_wire.hpp"

#include "codec/rpc_codec.hpp"
#include "samples.hpp"
#include "support/catch.hpp"

#include <string>
#include <utility>
#include <vector>

namespace libraft::test::previous_wire {
namespace {

Message sent_at(std::uint32_t version, Message message) {
  codec::to_wire(version, message);
  return message;
}

Message arrived(Message message) {
  codec::from_wire(message);
  return message;
}

/// Plain messages, each with what release 0.13.0 sends for it.
std::vector<std::pair<Message, Message>> translations() {
  constexpr LogIndex kBits{0x17'0000'012c'0708};
  const Bytes note("\1note");
  Announcement without_timers = sample_announcement();
  without_timers.timers = {};
  const std::string standing("\3\0\1\0", 4);
  const std::string tail(17, '\1');
  return {{{{}, ProbeRequest{}}, {{}, PreVote{}}},
          {{{}, ProbeReply{{5}}, note}, {{}, PreVoteReply{{5}, {}}, note}},
          {{{}, RpcRequest{}, note}, {{}, ReadIndex{}, note}},
          {{{}, RpcReply{}, note}, {{}, ReadIndexReply{}, note}},
          {{{}, RpcRequest{RpcService::host}, note}, {{}, ReadIndex{{}, 1}, note}},
          {{{}, RpcReply{RpcService::host}, Bytes(standing + tail)},
           {{}, ReadIndexReply{{}, 1, false, {}}, Bytes(standing + std::string("\0\0\1\0", 4) + tail)}},
          {{{}, AppendEntriesReply{{5}, true, {6}, {}, {}, 9, sample_announcement()}},
           {{}, AppendEntriesReply{{5}, true, {6}, kBits, {{5}, {300}}, 9}}},
          {{{}, AppendEntriesReply{{5}, false, {}, {6}, {{4}, {3}}, 9, without_timers}},
           {{}, AppendEntriesReply{{5}, false, kBits, {6}, {{4}, {3}}, 9}}}};
}

}  // namespace

TEST_CASE("each plain message has its form in version 9, which arrives as the plain one") {
  for (const auto& [plain, old] : translations()) {
    CAPTURE(plain.body.index());
    CHECK(sent_at(9, plain) == old);
    CHECK(sent_at(9, old) == old);
    CHECK(sent_at(10, plain) == plain);
    for (const Message& message : {plain, old}) {
      CHECK(arrived(message).body == plain.body);
      CHECK(arrived(message).note == plain.note);
      CHECK(arrived(arrived(message)) == arrived(message));
    }
  }
}

TEST_CASE("the votes, entries and reads of Raft are the same in both wires") {
  const std::vector<MessageBody> bodies{PreVote{{1}, {}}, PreVoteReply{{}, {1}}, RequestVoteReply{},
                                        AppendEntries{},  ReadIndex{{1}, 1},     ReadIndexReply{{1}, 0, true, {}}};
  for (const MessageBody& body : bodies) {
    const Message message{sample_route(), body, Bytes("note")};
    CHECK(sent_at(9, message) == message);
    CHECK(arrived(message) == message);
  }
}

TEST_CASE("a reply takes the wire of its request, whatever version the node that replies knows") {
  const std::uint32_t of_asker = GENERATE(9U, 10U);
  const std::uint32_t of_replier = GENERATE(2U, 9U, 10U);
  const Message request = sent_at(of_asker, codec::pack(rpc::request_to({2}, {}, rpc::JoinWanted{"host:1"})));
  const Message reply = sent_at(of_replier, codec::pack(rpc::reply_to(arrived(request).route, {}, rpc::Declined{})));
  CHECK(reply.body == (of_asker == 9 ? MessageBody(ReadIndexReply{}) : MessageBody(RpcReply{})));
  CHECK(reply.route.version == 0);
}

TEST_CASE("a cluster of version 10 can still greet a stranger that has the previous release") {
  for (const rpc::Body& body : {rpc::Body(rpc::Handshake{}), rpc::Body(rpc::Recovered{})}) {
    CHECK(sent_at(10, codec::pack(rpc::request_to({2}, {7}, body))).body == MessageBody(ReadIndex{}));
  }
}

}  // namespace libraft::test::previous_wire
