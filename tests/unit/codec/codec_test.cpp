#include <libraft/codec.hpp>

#include "samples.hpp"
#include "support/catch.hpp"
#include "support/hex.hpp"

#include <random>

using namespace libraft;
using namespace libraft::test;

namespace {

Result<Message> decoded(const std::string& bytes, const CodecLimits& limits = {}, std::string* reason = nullptr) {
  return decode_message(Bytes(bytes), limits, reason);
}

}  // namespace

TEST_CASE("every kind of message decodes to itself and encodes to the same bytes again") {
  for (const Message& message : sample_messages()) {
    CAPTURE(message.body.index());
    const std::string bytes = encoded(message);
    const Result<Message> same = decoded(bytes);
    REQUIRE(same);
    CHECK(*same == message);
    CHECK(encoded(*same) == bytes);
  }
}

TEST_CASE("entries, configurations and snapshot metas decode to themselves") {
  CHECK(*decode_entries(Bytes(encoded(sample_entries()))) == sample_entries());
  CHECK(decode_entries(Bytes(encoded(Entries())))->empty());
  CHECK(*decode_configuration(Bytes(encoded(sample_configuration()))) == sample_configuration());
  CHECK(*decode_configuration(Bytes(encoded(Configuration()))) == Configuration());
  CHECK(*decode_snapshot_meta(Bytes(encoded(sample_meta()))) == sample_meta());
  for (const Entry& entry : sample_entries()) CHECK(*decode_entry(Bytes(encoded(entry))) == entry);
}

// A release must read what the one before it wrote: these bytes stay as they are.
TEST_CASE("the bytes of messages in version 2 are fixed") {
  const Routing route{{0x0102030405060708}, {0}, {1}, {2}, {3}, {4}, {5}, 99};
  const std::string head =
      "0807060504030201"
      "00"
      "0100000000000000"
      "0200000000000000"
      "0300000000000000"
      "0400000000000000"
      "0500000000000000";
  const auto bytes_of = [&](MessageBody body) { return hex(encoded(Message{route, std::move(body)})); };
  CHECK(bytes_of(PreVote{{5}, {{6}, {4}}}) == "0201" + head + "050604");
  CHECK(bytes_of(PreVoteReply{{5}, {6}, true, false}) == "0202" + head + "05060100");
  CHECK(bytes_of(RequestVote{{5}, {{6}, {4}}, true}) == "0203" + head + "05060401");
  CHECK(bytes_of(RequestVoteReply{{300}, false, true}) == "0204" + head + "ac020001");
  const Entries entries({{{{7}, {5}}, EntryKind::command, Bytes("ab")}, {{{8}, {5}}, EntryKind::noop, {}}});
  CHECK(bytes_of(AppendEntries{{5}, {{6}, {4}}, entries, {3}, 2}) == "0205" + head +
                                                                         "0506040302"
                                                                         "02"
                                                                         "020705026162"
                                                                         "01080500");
  CHECK(bytes_of(AppendEntriesReply{{5}, true, {6}, {7}, {{8}, {4}}, 9}) == "0206" + head + "05010607080409");
  const SnapshotMeta meta{{{6}, {4}}, {{{1}, {2}}, {{{{1}, "a", {9}}}, {}, {}}}, 128, {1, 2}};
  const std::string meta_hex =
      "06040102"
      "01010000000000000001610900000000000000"
      "0000"
      "00"
      "0000000000000000"
      "8001"
      "01000000000000000200000000000000";
  CHECK(bytes_of(InstallSnapshot{{5}, meta, 3, Bytes("x")}) == "0207" + head + "05" + meta_hex + "030178");
  CHECK(bytes_of(InstallSnapshotReply{{5}, {{6}, {4}}, false, 1}) == "0208" + head + "0506040001");
  CHECK(bytes_of(TimeoutNow{{5}}) == "0209" + head + "05");
  CHECK(bytes_of(TimeoutNowReply{{5}}) == "020a" + head + "05");
  CHECK(bytes_of(ReadIndex{{5}, 300}) == "020b" + head + "05ac02");
  CHECK(bytes_of(ReadIndexReply{{5}, 300, true, {7}}) == "020c" + head + "05ac020107");
}

TEST_CASE("the bytes of the kinds and fields of version 10 are fixed, and no other version has them") {
  const std::string head(2 * 49, '0');
  const std::vector<std::pair<MessageBody, std::string>> expected{
      {AppendEntriesReply{{5}, true, {6}, {}, {}, 9, sample_announcement()},
       "0a06" + head + "05010600000009" + "0a09ac02" + "03" + "01000100" + "e0a712" + "d00f"},
      {ProbeRequest{}, "0a0d" + head},
      {ProbeReply{{5}}, "0a0e" + head + "05"},
      {RpcRequest{RpcService::host}, "0a0f" + head + "01"},
      {RpcReply{RpcService::node}, "0a10" + head + "00"}};
  for (const auto& [body, digits] : expected) {
    const std::string bytes = encoded(Message{{}, body});
    CHECK(hex(bytes) == digits);
    CHECK_FALSE(decoded('\2' + bytes.substr(1)));
  }
}

TEST_CASE("the bytes of an entry with a configuration in version 2 are fixed") {
  const Peer first{{1}, "a:1", {0x11}};
  const Peer second{{2}, "b:1", {}};
  const Configuration adds_a_learner{{first}, {}, {second}, Membership{{first, second}, {}}, {0x11}};
  const std::string first_hex = "010000000000000003613a311100000000000000";
  const std::string second_hex = "020000000000000003623a310000000000000000";
  const std::string founder = "1100000000000000";
  const std::string configuration =
      "0201" + first_hex + "00" + "01" + second_hex + "0102" + first_hex + second_hex + "00" + founder;
  CHECK(hex(encoded(adds_a_learner)) == configuration);
  CHECK(hex(encoded(Entry{{{7}, {5}}, EntryKind::configuration, Bytes(encoded(adds_a_learner))})) ==
        "0203" + std::string("07055f") + configuration);
}

TEST_CASE("the exchange of a route is not on the wire") {
  Message message{sample_route(), TimeoutNow{{5}}};
  const std::string without = encoded(message);
  message.route.exchange = 77;
  CHECK(encoded(message) == without);
  CHECK(decoded(without)->route.exchange == 0);
}

TEST_CASE("encode appends") {
  std::string out = "before";
  encode(Message{sample_route(), TimeoutNow{{5}}}, out);
  CHECK(out == "before" + encoded(Message{sample_route(), TimeoutNow{{5}}}));
}

TEST_CASE("payloads are slices of the input, which outlives its other owners") {
  Result<Message> message = errc::malformed;
  const char* begin = nullptr;
  const char* end = nullptr;
  {
    const Bytes input(encoded(Message{sample_route(), AppendEntries{{5}, {{126}, {2}}, sample_entries(), {1}, 0}}));
    begin = input.view().data();
    end = begin + input.size();
    message = decode_message(input);
  }
  const auto& append = std::get<AppendEntries>(message->body);
  const std::string_view data = append.entries.view()[1].data.view();
  CHECK(data == every_byte());
  CHECK((data.data() > begin && data.data() + data.size() <= end));
}

TEST_CASE("a message that ends early is malformed, wherever it ends") {
  for (const Message& message : sample_messages()) {
    const std::string bytes = encoded(message);
    for (std::size_t length = 0; length < bytes.size(); ++length) {
      std::string reason;
      CHECK(decoded(bytes.substr(0, length), {}, &reason).error() == errc::malformed);
      CHECK_FALSE(reason.empty());
    }
  }
}

TEST_CASE("bytes behind a message are malformed") {
  for (const Message& message : sample_messages()) {
    CHECK(decoded(encoded(message) + '\0').error() == errc::malformed);
  }
}

TEST_CASE("an encoding with a configuration has its cluster version, and the bytes of version 3 are fixed") {
  using namespace std::string_literals;
  SnapshotMeta meta;
  Configuration& configuration = meta.configuration.value;
  configuration.versions = {3, 300};
  configuration.addresses = {{{1}}, {{2}}};
  const std::string bytes =
      "\3\0\0\0\0"s + std::string(8, '\0') + "\xac\2\1\1"s + std::string(7, '\0') + "\1\2"s + std::string(7, '\0');
  CHECK(encoded(configuration) == bytes);
  CHECK(decode_configuration(Bytes(bytes)).value() == configuration);
  CHECK(encoded(meta).front() == '\3');
  CHECK(decode_snapshot_meta(Bytes(encoded(meta))).value() == meta);
  const Message message{{}, InstallSnapshot{{1}, meta, 0, {}}};
  CHECK(encoded(message).front() == '\3');
  CHECK(decoded(encoded(message)).value() == message);
}

TEST_CASE("a configuration of version 4 has the layout of version 3") {
  Configuration configuration = sample_configuration();
  configuration.versions = {3, 300};
  const std::string before = encoded(configuration);
  configuration.versions.cluster = 4;
  CHECK(encoded(configuration) == '\4' + before.substr(1));
  CHECK(decode_configuration(Bytes(encoded(configuration))).value() == configuration);
  const Message chunk{{}, InstallSnapshot{{1}, {{}, {{}, configuration}, 0, {}}, 0, {}}};
  CHECK(decoded(encoded(chunk)).value() == chunk);
}

TEST_CASE("from version 7 on, a configuration with a goal ends with its joiners") {
  Configuration configuration = sample_configuration();
  configuration.goal = Membership{configuration.voters, {}};
  configuration.versions = {6, 300};
  const std::string before = encoded(configuration);
  configuration.versions.cluster = 7;
  configuration.joiners = {{9}};
  CHECK(encoded(configuration) == '\7' + before.substr(1) + "\1\x09" + std::string(7, '\0'));
  CHECK(decode_configuration(Bytes(encoded(configuration))).value() == configuration);
}

TEST_CASE("from version 7 on, a configuration may end with attributes") {
  Configuration configuration = sample_configuration();
  configuration.goal.reset();
  configuration.versions = {7, 300};
  const std::string plain = encoded(configuration);
  configuration.attributes = {{{9}, 3, "zone"}};
  const std::string with = encoded(configuration);
  const std::string attributes = "\1\x09" + std::string(7, '\0') + "\3\4zone";
  REQUIRE(with.size() == plain.size() + attributes.size());
  CHECK(with.ends_with(attributes));
  CHECK(decode_configuration(Bytes(with)).value() == configuration);
  const std::string head = with.substr(0, plain.size());
  CHECK(decode_configuration(Bytes(head + '\0')).error() == errc::malformed);
  CHECK(decode_configuration(Bytes('\6' + with.substr(1))).error() == errc::malformed);
  configuration.attributes.front().metadata.resize(MemberAttributes::kMetadataBytesMax + 1);
  CHECK(decode_configuration(Bytes(encoded(configuration))).error() == errc::message_too_large);
}

TEST_CASE("a note wraps the bytes of its message in version 4, and has one encoding") {
  const std::string plain = encoded(Message{sample_route(), TimeoutNow{{5}}});
  const std::string noted = "\4\x40" + plain + "\2hi";
  CHECK(encoded(Message{sample_route(), TimeoutNow{{5}}, Bytes("hi")}) == noted);
  CHECK(decoded("\4\x40" + plain + '\0').error() == errc::malformed);
  CHECK(decoded("\4\x40" + noted + "\2hi").error() == errc::unknown_kind);
  CHECK(decoded('\3' + noted.substr(1)).error() == errc::unknown_kind);
  std::string reason;
  CHECK(decoded("\4\x40\3" + noted.substr(3), {}, &reason).error() == errc::unsupported_version);
  CHECK(reason == "format version 3 at byte 2");
}

TEST_CASE("the values that a storage has encoded in version 1 are decoded") {
  using namespace std::string_literals;
  const std::string lists = "\1\7"s + std::string(7, '\0') + "\1a\0\0"s;
  Configuration configuration;
  configuration.voters = {{{7}, "a"}};
  CHECK(decode_configuration(Bytes("\1" + lists)).value() == configuration);
  CHECK(decode_snapshot_meta(Bytes("\1\4\2\0\0"s + lists + "\5" + std::string(16, '\0'))).value() ==
        SnapshotMeta{{{4}, {2}}, {{}, configuration}, 5, {}});
  CHECK(decode_entry(Bytes("\1\2\4\2\1x")).value() == Entry{{{4}, {2}}, EntryKind::command, Bytes("x")});
}

TEST_CASE("an unknown version is refused by name") {
  std::string bytes = encoded(Message{sample_route(), TimeoutNow{{5}}});
  std::string reason;
  for (const char version : {'\1', '\3', '\4', '\5', '\6', '\7', '\10'}) {
    bytes[0] = version;
    CHECK(decoded(bytes, {}, &reason).error() == errc::unsupported_version);
    CHECK(reason == "format version " + std::to_string(version) + " at byte 0");
  }
  bytes[0] = 0;
  CHECK(decoded(bytes).error() == errc::malformed);
}

TEST_CASE("an unknown kind of message is refused by name, whatever follows it") {
  std::string reason;
  for (const char kind : {'\0', '\x11', '\xff'}) {
    CHECK(decoded(std::string{'\x02', kind}, {}, &reason).error() == errc::unknown_kind);
  }
  CHECK(reason == "unknown kind of message 255 at byte 1");
}

TEST_CASE("an unknown kind of entry is refused by name") {
  std::string bytes = encoded(sample_entries().front());
  bytes[1] = 9;
  std::string reason;
  CHECK(decode_entry(Bytes(bytes), {}, &reason).error() == errc::unknown_kind);
  CHECK(reason == "unknown kind of entry 9 at byte 1");
}

TEST_CASE("entries that are not contiguous are malformed") {
  const auto pair = [](std::uint64_t first, std::uint64_t second) {
    return encoded(Entries({{{{first}, {1}}, EntryKind::noop, Bytes()}, {{{second}, {1}}, EntryKind::noop, Bytes()}}));
  };
  CHECK(decode_entries(Bytes(pair(4, 5))));
  for (const auto& [first, second] :
       std::vector<std::pair<std::uint64_t, std::uint64_t>>{{4, 6}, {4, 4}, {4, 3}, {kMax, 0}, {0, 0}}) {
    CAPTURE(first, second);
    CHECK(decode_entries(Bytes(pair(first, second))).error() == errc::malformed);
  }
}

TEST_CASE("numbers have one encoding") {
  const std::string head = encoded(Message{sample_route(), TimeoutNow{{0}}});
  const auto with_term = [&](const std::string& term) { return head.substr(0, head.size() - 1) + term; };
  CHECK(decoded(with_term(std::string(9, '\xff') + '\x01')));                             // 2^64 - 1
  CHECK(decoded(with_term(std::string(9, '\xff') + '\x02')).error() == errc::malformed);  // beyond
  CHECK(decoded(with_term(std::string(10, '\xff') + '\x01')).error() == errc::malformed);
  CHECK(decoded(with_term(std::string("\x80\x00", 2))).error() == errc::malformed);  // zero, too long
  CHECK(decoded(with_term(std::string("\xff\x00", 2))).error() == errc::malformed);
}

TEST_CASE("a truth value is 0 or 1") {
  std::string bytes = encoded(Message{sample_route(), RequestVoteReply{{5}, true, false}});
  bytes.back() = 2;
  CHECK(decoded(bytes).error() == errc::malformed);
}

TEST_CASE("each limit is checked from both sides") {
  const std::string bytes =
      encoded(Message{sample_route(), AppendEntries{{5}, {{126}, {2}}, sample_entries(), {1}, 0}});
  CodecLimits limits;
  limits.bytes_max = bytes.size();
  limits.entries_max = 4;
  CHECK(decoded(bytes, limits));
  limits.bytes_max = bytes.size() - 1;
  CHECK(decoded(bytes, limits).error() == errc::message_too_large);
  limits.bytes_max = bytes.size();
  limits.entries_max = 3;
  CHECK(decoded(bytes, limits).error() == errc::message_too_large);

  const Bytes configuration(encoded(sample_configuration()));
  limits.peers_max = 2;
  limits.address_bytes_max = 256;
  CHECK(decode_configuration(configuration, limits));
  limits.peers_max = 1;
  CHECK(decode_configuration(configuration, limits).error() == errc::message_too_large);
  limits.peers_max = 2;
  limits.address_bytes_max = 255;
  CHECK(decode_configuration(configuration, limits).error() == errc::message_too_large);
}

TEST_CASE("a forged count or length sets no memory aside") {
  const std::string huge = std::string(9, '\xff') + '\x01';
  std::string reason;
  CHECK(decode_entries(Bytes('\x02' + huge), {}, &reason).error() == errc::malformed);
  CHECK(reason == "a count of more than is there at byte 1");
  CHECK(decode_configuration(Bytes('\x02' + huge)).error() == errc::malformed);
  CHECK(decode_entry(Bytes(std::string("\x02\x02\x01\x01") + huge), {}, &reason).error() == errc::malformed);
  CHECK(reason == "a length of more than is there at byte 4");
}

TEST_CASE("what decodes after any flipped bit encodes to the flipped bytes") {
  for (const Message& message : sample_messages()) {
    std::string bytes = encoded(message);
    for (std::size_t bit = 0; bit < bytes.size() * 8; ++bit) {
      const char flip = static_cast<char>(1u << (bit % 8));
      bytes[bit / 8] = static_cast<char>(bytes[bit / 8] ^ flip);
      if (const Result<Message> other = decoded(bytes)) REQUIRE(encoded(*other) == bytes);
      bytes[bit / 8] = static_cast<char>(bytes[bit / 8] ^ flip);
    }
  }
}

TEST_CASE("random bytes never do harm, and what decodes encodes to the same bytes") {
  constexpr std::size_t kHeadBytes = 52;  // version, kind and route
  std::mt19937_64 random(42);
  const std::vector<Message> messages = sample_messages();
  std::size_t accepted = 0;
  for (int round = 0; round < 20000; ++round) {
    std::string bytes = encoded(messages[random() % messages.size()]);
    // Keep the head as often as not, so that bodies are reached.
    const std::size_t from = random() % 2 == 0 ? 0 : std::min(bytes.size(), kHeadBytes);
    for (std::size_t at = from; at < bytes.size(); ++at) {
      if (random() % 4 == 0) bytes[at] = static_cast<char>(random());
    }
    if (random() % 8 == 0) bytes.resize(random() % (bytes.size() + 8));
    if (const Result<Message> other = decoded(bytes)) {
      ++accepted;
      REQUIRE(encoded(*other) == bytes);
    }
    (void)decode_entries(Bytes(bytes));
    (void)decode_configuration(Bytes(bytes));
    (void)decode_snapshot_meta(Bytes(bytes));
  }
  CHECK(accepted > 0);
}
