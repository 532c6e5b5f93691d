// How the table and the cache of replies treat the sessions that the library has named.
#include "node/budget/session_share.hpp"
#include "node/state/reply_cache.hpp"
#include "node/state/session_table.hpp"
#include "support/catch.hpp"

#include <algorithm>
#include <random>

namespace libraft::test::session_release {
namespace {

using node::Verdict;
using protocol::Owner;

Bytes command_of(const protocol::SessionName& name, std::uint64_t sequence, LogIndex since, std::uint64_t window = 1) {
  std::string entry;
  protocol::append_envelope({7, 1, 1, since, 1000, sequence, false, window}, id_of(name), "", entry);
  return Bytes(entry);
}

/// A log, and a table that passes through a snapshot now and then.
struct Replica {
  Verdict apply(const Bytes& entry) {
    last = next(last);
    if (last.value % 17 == 0) reload();
    return table.admit(protocol::open_envelope(entry).value(), last, true);
  }
  void close(const protocol::SessionName& name) {
    std::string entry;
    ++releases;
    const Bytes release = bytes_of(protocol::Release{name.owner, {{protocol::kOrderedSession, name.number, 0}}});
    protocol::append_envelope({9, releases, releases, last, 1000, 0, false, 0, false, true}, "", release.view(), entry);
    REQUIRE(apply(Bytes(entry)) == Verdict::execute);
  }
  void reload() {
    std::string text;
    codec::Writer out(text);
    table.write(out);
    const Bytes bytes(text);
    const CodecLimits limits;
    codec::Reader in(bytes, limits, nullptr);
    table = {};
    table.read(in, text.starts_with(node::SessionOwners::kMark));
    in.finish();
    REQUIRE_FALSE(in.failed());
  }

  node::SessionTable table;
  LogIndex last;
  std::uint64_t releases = 0;
};

}  // namespace

TEST_CASE("the name of a session has the documented bytes, and never the size of a random id") {
  using namespace std::string_literals;
  CHECK(id_of(protocol::SessionName{{0x0102, true, {3}}, 128}) == "\2\1\0\0\0\0\0\0\1\3\x80\1"s);
  for (std::uint64_t node = 1; node != 0; node <<= 1) {
    const std::string key = protocol::kOrderedSession + id_of(protocol::SessionName{{5, false, {node}}, 6});
    CHECK(key.size() != 17);
    const protocol::SessionName name = protocol::name_in(key).value();
    CHECK(std::vector{name.owner.start, name.owner.node.value, name.number} == std::vector<std::uint64_t>{5, node, 6});
  }
}

TEST_CASE("a release has the documented bytes, and one that is cut off or has an unknown kind is malformed") {
  using namespace std::string_literals;
  const Bytes bytes = bytes_of(protocol::Release{{1, false, {2}}, {{protocol::kRoutedSession, 3, 4}}});
  CHECK(bytes.view() == "\1\0\0\0\0\0\0\0\0\2\6\3\4"s);
  for (std::size_t size = 0; size <= bytes.size(); ++size)
    CHECK(protocol::release_in(bytes.slice(0, size)).has_value() == (size == 10 || size == 13));
  CHECK_FALSE(protocol::release_in(bytes_of(protocol::Release{{1, false, {2}}, {{protocol::kClientSession, 3, 0}}})));
}

TEST_CASE_METHOD(Replica, "a released client runs no command again, and keeps no new client with an old index out") {
  const Owner owner{1, true, {1}};
  std::vector<std::uint64_t> numbers(300);
  for (std::size_t at = 0; at < numbers.size(); ++at) numbers[at] = at + 1;
  std::shuffle(numbers.begin(), numbers.end(), std::mt19937_64(1));
  for (const std::uint64_t number : numbers) {
    REQUIRE(apply(command_of({owner, number}, 1, {})) == Verdict::execute);
    close({owner, number});
  }
  CHECK(table.size() == 1);
  for (const std::uint64_t number : numbers) REQUIRE(apply(command_of({owner, number}, 1, {})) == Verdict::unknown);
}

TEST_CASE_METHOD(Replica,
                 "a start releases only the earlier starts of its node, and their late copies never run again") {
  const Bytes of_other_node = command_of({{100, false, {2}}, 1}, 1, {});
  REQUIRE(apply(of_other_node) == Verdict::execute);
  std::vector<Bytes> earlier;
  for (std::uint64_t start = 1; start <= 30; ++start) {
    const Bytes first = command_of({{start, false, {1}}, 1}, 1, last);
    REQUIRE(apply(first) == Verdict::execute);
    CHECK(table.size() == 2);
    for (const Bytes& copy : earlier) REQUIRE(apply(copy) == Verdict::unknown);
    REQUIRE(apply(first) == Verdict::repeat);
    earlier.push_back(first);
  }
  CHECK(apply(of_other_node) == Verdict::repeat);
}

TEST_CASE_METHOD(Replica, "the first command of an earlier start that arrives late releases no later start") {
  const Bytes of_later = command_of({{2, false, {1}}, 1}, 1, {});
  REQUIRE(apply(of_later) == Verdict::execute);
  REQUIRE(apply(command_of({{1, false, {1}}, 1}, 1, {})) == Verdict::execute);
  CHECK(apply(of_later) == Verdict::repeat);
}

TEST_CASE_METHOD(Replica, "a start whose first command has an old index releases the earlier start with a later one") {
  REQUIRE(apply(command_of({{1, false, {1}}, 1}, 1, {})) == Verdict::execute);
  REQUIRE(apply(command_of({{2, false, {1}}, 1}, 1, {})) == Verdict::execute);
  CHECK(table.size() == 2);
  reload();
  REQUIRE(apply(command_of({{2, false, {1}}, 1}, 2, last)) == Verdict::execute);
  CHECK(table.size() == 1);
}

TEST_CASE("the cache keeps an awaited reply beyond its limit, until it is acknowledged or its caller is silent") {
  node::ReplyCache cache(1000);
  cache.spare_awaited_replies();
  const auto entry_of = [](std::uint64_t client, std::uint64_t sequence) {
    return command_of({{1, false, {1}}, client}, sequence, {}, sequence);
  };
  LogIndex last;
  const auto add = [&](const Bytes& entry) {
    cache.add(*protocol::open_envelope(entry), {last = next(last), {1}, Bytes(std::string(5000, 'r'))});
  };
  const auto has = [&](const Bytes& entry) { return cache.find(*protocol::open_envelope(entry)) != nullptr; };
  const std::vector entries{entry_of(1, 1), entry_of(1, 2), entry_of(2, 1)};
  const auto kept = [&] { return std::vector{has(entries[0]), has(entries[1]), has(entries[2])}; };
  std::for_each(entries.begin(), entries.end(), add);
  CHECK(kept() == std::vector{true, true, true});
  cache.acknowledge(protocol::open_envelope(entries[0])->session, 1);
  CHECK(kept() == std::vector{false, true, true});
  add(entry_of(1, 3));
  CHECK(std::vector{cache.is_burdened_upto({2}), cache.is_burdened_upto({3})} == std::vector{false, true});
  cache.erase_upto({3});
  CHECK(kept() == std::vector{false, true, false});
  cache.erase_all(protocol::key_prefix(protocol::kOrderedSession, 1));
  CHECK(cache.bytes() == 0);
}

TEST_CASE("the groups of a host borrow room by need, and for sessions before replies") {
  node::SharedBudget budget({10, 0, 1, 1, 1, 2000});  // the sessions of each group own 200
  node::SessionShare idle(100);
  idle.borrow_from(budget);
  {
    node::SessionShare busy(100);
    busy.borrow_from(budget);
    CHECK(busy.room_for_replies(500) == 800);
    CHECK(busy.room_for_sessions(400) == 1000);
    busy.charge(500, 700);
    CHECK(std::vector{busy.room_for_replies(0), idle.room_for_replies(0)} == std::vector<std::size_t>{1100, 200});
    CHECK(std::vector{busy.room_for_sessions(0), idle.room_for_sessions(0)} == std::vector<std::size_t>{1200, 750});
    busy.charge(5000, 0);
    CHECK(std::vector{idle.room_for_replies(0), idle.room_for_sessions(0)} == std::vector<std::size_t>{100, 200});
  }
  CHECK(idle.room_for_replies(0) == 1100);
}

}  // namespace libraft::test::session_release
