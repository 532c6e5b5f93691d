// The value that holds the open calls of a node or a router. The test carries them.
#include "node/calls/calls.hpp"

#include "support/catch.hpp"

#include <chrono>
#include <cstdint>
#include <string>
#include <system_error>
#include <vector>

namespace libraft::test::open_calls {
namespace {

using namespace std::chrono_literals;
using node::Calls;
using Kind = node::Call::Kind;
using Texts = std::vector<std::string>;

constexpr GroupId kGroup{7};

Calls::Setup setup_with(std::uint64_t start) {
  return {{start, true, {1}}, 10ms, 40ms, 10s, 3 * node::kCallOverheadBytes};
}

std::string message_of(errc error) {
  return make_error_code(error).message();
}

struct Carrier {
  Carrier() { learn_commit(); }

  void learn_commit() {
    calls.group_of(kGroup).since = {5};
    calls.group_of(kGroup).since_at = now;
  }
  std::uint64_t add(Kind kind, const char* data, std::uint64_t client = 0) {
    return calls.add({.group = kGroup, .kind = kind, .timeout = 1s, .data = Bytes(data)}, now, client).call.id;
  }
  /// Names and sends the calls that are ready, and returns their data.
  Texts send() {
    Texts sent;
    while (Calls::Open* const open = calls.next_ready(now)) {
      if (calls.name(*open, now) && is_command(open->call.kind)) ++open->copies;
      calls.set_due(*open, kNever);
      sent.emplace_back(open->call.data.view());
    }
    return sent;
  }
  void answer(std::uint64_t id, std::uint64_t index) {
    Calls::Open& open = *calls.find(id);
    calls.end(open, {}, {{index}, {1}, open.call.data});
  }
  void pass(Duration time) {
    now += time;
    while (Calls::Open* const late = calls.next_due(now)) calls.end_late(*late);
  }
  Texts results() {
    Texts all;
    while (const Calls::Ended* const ended = calls.next_ended())
      all.push_back(ended->error ? ended->error.message() : std::string(ended->result.reply.view()));
    return all;
  }

  TimePoint now{1h};
  Calls calls{setup_with(77)};
};

}  // namespace

TEST_CASE_METHOD(Carrier, "the id of a call that has ended finds no later one, also after a restart") {
  const std::uint64_t first = add(Kind::query, "first");
  answer(first, 5);
  CHECK(results() == Texts{"first"});
  const std::uint64_t second = add(Kind::query, "second");
  CHECK(calls.find(first) == nullptr);
  CHECK(calls.find(second)->call.data.view() == "second");
  CHECK(calls.size() == 1);

  Calls restarted(setup_with(78));
  CHECK(restarted.add({}, now).call.id != first);
  CHECK(restarted.find(first) == nullptr);
}

TEST_CASE_METHOD(Carrier, "a command gets its name once, and only with a recent commit index") {
  now += 11s;
  const std::uint64_t id = add(Kind::submit, "a");
  CHECK(send() == Texts{"a"});
  CHECK(calls.lacks_name(*calls.find(id)));
  learn_commit();
  REQUIRE(calls.name(*calls.find(id), now));
  calls.group_of(kGroup).since = {9};
  REQUIRE(calls.name(*calls.find(id), now));
  const node::Call& named = calls.find(id)->call;
  CHECK(named.kind == Kind::routed);
  CHECK(named.sequence == 1);
  CHECK(named.since == LogIndex{5});
}

TEST_CASE_METHOD(Carrier, "a session of a router spans at most 64 numbers from its oldest open command") {
  std::vector<std::uint64_t> ids;
  while (ids.size() < 64) ids.push_back(add(Kind::submit, "a"));
  CHECK(send().size() == 64);
  for (std::size_t i = 1; i < ids.size(); ++i) answer(ids[i], 6);
  const std::uint64_t later = add(Kind::submit, "b");
  CHECK(send() == Texts{"b"});
  CHECK(calls.find(later)->call.client != calls.find(ids.front())->call.client);
  CHECK(calls.find(later)->call.window == 1);
}

TEST_CASE_METHOD(Carrier, "a late call has an unknown outcome only if a copy of it may have an effect") {
  add(Kind::submit, "sent");
  CHECK(send() == Texts{"sent"});
  calls.set_due(*calls.find(add(Kind::submit, "kept")), kNever);
  pass(1s);
  CHECK(results() == Texts{message_of(errc::timeout), message_of(errc::no_leader)});
  CHECK(calls.next_deadline() == kNever);
}

TEST_CASE_METHOD(Carrier, "an overload ends a plain call, and lets an ordered one pause for longer each time") {
  const std::uint64_t plain = add(Kind::query, "plain");
  const std::uint64_t ordered = add(Kind::query, "ordered", calls.open_client(kGroup));
  CHECK(send() == Texts{"plain", "ordered"});
  calls.fail(*calls.find(plain), errc::overloaded, now);
  for (const Duration pause : {10ms, 20ms, 40ms, 40ms}) {
    calls.fail(*calls.find(ordered), errc::overloaded, now);
    pass(pause - 1ms);
    CHECK(send().empty());
    pass(1ms);
    CHECK(send() == Texts{"ordered"});
  }
  CHECK(results() == Texts{message_of(errc::overloaded)});
}

TEST_CASE_METHOD(Carrier, "ordered commands wait for the name of the first one, and their results for each other") {
  now += 11s;
  const std::uint64_t client = calls.open_client(kGroup);
  const std::uint64_t a = add(Kind::ordered, "a", client);
  const std::uint64_t b = add(Kind::ordered, "b", client);
  add(Kind::query, "q", client);
  CHECK(send() == Texts{"a"});
  learn_commit();
  REQUIRE(calls.name(*calls.find(a), now));
  CHECK(send() == Texts{"b"});
  CHECK(calls.find(b)->call.window == 2);
  answer(b, 7);
  CHECK(results().empty());
  CHECK(send().empty());
  answer(a, 6);
  CHECK(results() == Texts{"a", "b"});
  CHECK(send() == Texts{"q"});
}

TEST_CASE_METHOD(Carrier, "an ordered command that has overtaken another goes again when it is the oldest") {
  const std::uint64_t client = calls.open_client(kGroup);
  const std::uint64_t a = add(Kind::ordered, "a", client);
  const std::uint64_t b = add(Kind::ordered, "b", client);
  CHECK(send() == Texts{"a", "b"});
  calls.fail(*calls.find(b), errc::out_of_order, now);
  CHECK(send().empty());
  SECTION("its predecessor succeeds") {
    answer(a, 6);
    CHECK(send() == Texts{"b"});
    CHECK(calls.find(b)->call.sequence == 2);
    CHECK(calls.find(b)->call.window == 1);
  }
  SECTION("its predecessor may still run") {
    calls.fail(*calls.find(a), errc::timeout, now);
    CHECK(send().empty());
    CHECK(results() == Texts{message_of(errc::timeout), message_of(errc::interrupted)});
  }
}

TEST_CASE_METHOD(Carrier, "the ordered commands of a group share a bound, for which their clients take turns") {
  std::vector<std::uint64_t> ids;
  for (const char* const data : {"a", "b", "c", "d", "e"})
    ids.push_back(add(Kind::ordered, data, calls.open_client(kGroup)));
  CHECK(send() == Texts{"a", "b", "c"});
  answer(ids[1], 6);
  CHECK(send() == Texts{"d"});
  pass(1s);
  CHECK(results().back() == message_of(errc::overloaded));
}

TEST_CASE_METHOD(Carrier, "closed clients share one release, after which their group can be forgotten") {
  for (const char* const data : {"a", "b"}) {
    const std::uint64_t client = calls.open_client(kGroup);
    const std::uint64_t id = add(Kind::ordered, data, client);
    calls.close_client(client);
    CHECK(send() == Texts{data});
    answer(id, 6);
  }
  CHECK(send().empty());
  pass(100ms);
  Calls::Open* const release = calls.next_ready(now);
  REQUIRE(release != nullptr);
  CHECK(protocol::release_in(release->call.data).value().items.size() == 2);
  calls.end(*release, {});
  CHECK(send().empty());
  calls.forget_groups([](const Calls::Group&) { return true; });
  CHECK_FALSE(calls.has_group(kGroup));
  CHECK(calls.group_of(kGroup).sessions.used().client == 2);
}

}  // namespace libraft::test::open_calls
