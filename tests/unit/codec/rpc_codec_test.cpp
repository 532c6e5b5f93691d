#include "codec/rpc_codec.hpp"

#include "support/catch.hpp"

#include <vector>

namespace libraft::rpc {

TEST_CASE("each kind of RPC survives its encoding, and no part of its note is an RPC") {
  SnapshotMeta meta;
  meta.last = {{9}, {2}};
  const std::vector<Body> bodies{
      Declined{},
      Handshake{{{1, 77}, {2, 78}}, {{{3}, {33}, {5, 79}}}, true, {33}},
      EntriesWanted{7, {{5}, {1}}, {{4}, {6}}},
      EntriesOffer{7, Holding::has, {4}, meta, Entries({{{{4}, {1}}, EntryKind::command, Bytes("x")}})},
      SnapshotWanted{meta, 300},
      SnapshotPart{{meta, 300}, Bytes("data")},
      AddressesWanted{},
      AddressesInUse{{{{1}, "host:1", {}}}},
      Forwarded{7, {Bytes("one"), Bytes()}},
      ForwardResult{7, true},
      JoinWanted{"host:4"},
      JoinReply{{{1}, "host:1"}, "why"},
      CheckpointWanted{{{3}, 7}, {90}, {{{{2}, {5}, {8}, true, true}, 77}}},
      CheckpointOffer{{{3}, 7}, false, Checkpoint{77, {1, 2}, 99, 4}},
      Relayed{{{{1}, {2}, {3}, {4}, {33}, {}}, TimeoutNow{{5}}}},
      Recovered{{1u << 20}},
      ProfileWanted{TimePoint(Duration(7)), std::chrono::seconds(-30)},
      Profile{TimePoint(Duration(-7)), WallTime(std::chrono::hours(1000)), {1, 0, 1u << 20}}};
  REQUIRE(bodies.size() == std::variant_size_v<Body>);
  for (const Body& body : bodies) {
    CAPTURE(body.index());
    const Rpc sent = body.index() % 2 == 0 ? reply_to({}, {8}, body) : request_to({2}, {8}, body);
    const Message message = codec::pack(sent);
    const codec::Unpacked unpacked = codec::unpack(message);
    CHECK(unpacked.rpc == sent);
    CHECK_FALSE(unpacked.error);
    CHECK(message.body == (sent.is_request ? MessageBody(RpcRequest{}) : MessageBody(RpcReply{})));
    for (std::size_t size = 1; size < message.note.size(); ++size) {
      CHECK(codec::unpack({message.route, message.body, message.note.slice(0, size)}).error);
    }
  }
}

TEST_CASE("a request of an unknown kind is an error, and stands for one that is declined") {
  const codec::Unpacked unpacked = codec::unpack({{}, RpcRequest{}, Bytes("\x12")});
  CHECK(unpacked.error == errc::unknown_kind);
  CHECK(unpacked.rpc == Rpc{{}, Declined{}});
  CHECK(codec::unpack({{}, RpcRequest{RpcService::host}, Bytes("\x06")}).error == errc::unknown_kind);
}

TEST_CASE("a handshake travels with a message of Raft") {
  Message message{{}, ProbeReply{{5}}};
  const Handshake handshake{{{1, 77}}, {}, true, {33}};
  codec::attach(handshake, message);
  const codec::Unpacked unpacked = codec::unpack(message);
  CHECK(unpacked.rpc == Rpc{{}, handshake, false, true});
}

}  // namespace libraft::rpc
