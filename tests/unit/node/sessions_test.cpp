// The parts that keep sessions: envelopes, the table, the cache of replies, and the trailer of a snapshot.
#include "node/state/reply_cache.hpp"
#include "node/state/session_machine.hpp"
#include "node/state/session_table.hpp"
#include "node/state/snapshot_trailer.hpp"
#include "node_world.hpp"
#include "support/catch.hpp"

#include <libraft/options.hpp>

#include <array>
#include <limits>
#include <random>
#include <set>
#include <type_traits>

namespace libraft::test {
namespace {

using node::Verdict;

protocol::Envelope envelope_of(const std::string& client, std::uint64_t sequence, std::uint64_t sessions_max = 100) {
  std::string entry;
  protocol::append_envelope({7, 1, 1, {}, sessions_max, sequence}, client, "", entry);
  return *protocol::open_envelope(Bytes(entry));
}

/// Returns a copy that was written and read.
template <class Part>
Part reloaded(const Part& part, Part empty) {
  std::string text;
  codec::Writer out(text);
  part.write(out);
  const Bytes bytes(text);
  const CodecLimits limits;
  codec::Reader in(bytes, limits, nullptr);
  if constexpr (std::is_same_v<Part, node::ReplyCache>) {
    empty.read(in, bytes.size());
  } else {
    empty.read(in);
  }
  in.finish();
  REQUIRE_FALSE(in.failed());
  return empty;
}

struct TextSnapshot final : SnapshotSink, SnapshotReader {
  std::error_code write(std::string_view bytes) override {
    text += bytes;
    description.size = text.size();
    return {};
  }
  [[nodiscard]] const SnapshotMeta& meta() const override { return description; }
  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
    return text.copy(into.data(), into.size(), offset);
  }
  std::string text;
  SnapshotMeta description;
};

}  // namespace

TEST_CASE("an envelope has the documented bytes, and no prefix of its head is valid") {
  using namespace std::string_literals;
  std::string entry;
  protocol::append_envelope({0x0102, 9, 7, {5}, 128, 3}, "ann", "up", entry);
  CHECK(entry == "\xffsub\4\2ann\2\1\0\0\0\0\0\0\3\11\2\5\x80\1up"s);
  const auto envelope = protocol::open_envelope(Bytes(entry));
  REQUIRE(envelope);
  const protocol::Stamp& stamp = envelope->stamp;
  CHECK(std::vector{stamp.origin, stamp.ticket, stamp.oldest_open, stamp.since.value, stamp.sessions_max,
                    stamp.sequence} == std::vector<std::uint64_t>{0x0102, 9, 7, 5, 128, 3});
  CHECK(envelope->command.view() == "up");
  for (std::size_t size = 0; size < entry.size() - 2; ++size)
    CHECK_FALSE(protocol::open_envelope(Bytes(entry.substr(0, size))));
}

TEST_CASE("the largest envelope fits into the documented overhead") {
  constexpr std::uint64_t kMost = std::numeric_limits<std::uint64_t>::max();
  const std::string client(SubmitOptions::kClientBytesMax, 'x');
  std::string entry;
  protocol::append_envelope({kMost, kMost, 1, {kMost}, protocol::kSessionsMax, kMost}, client, "", entry);
  CHECK(entry.size() <= client.size() + SubmitOptions::kOverheadBytes);
  CHECK(protocol::open_envelope(Bytes(entry)));
}

TEST_CASE("the table executes each request at most once, in any order, and knows all of a small session") {
  const std::uint64_t numbers = GENERATE(2 * node::SessionTable::kRunsMax, 5000u);
  std::mt19937_64 random(1);
  node::SessionTable table;
  std::set<std::uint64_t> executed;
  std::size_t unknown = 0;
  for (std::uint64_t index = 1; index <= 3000; ++index) {
    const std::uint64_t number = 1 + random() % numbers;
    const Verdict verdict = table.admit(envelope_of("ann", number), {index});
    if (verdict == Verdict::execute) REQUIRE(executed.insert(number).second);
    if (verdict == Verdict::repeat) REQUIRE(executed.contains(number));
    unknown += verdict == Verdict::unknown ? 1u : 0u;
    if (index % 100 == 0) table = reloaded(table, {});
  }
  CHECK((unknown == 0) == (numbers != 5000));
}

TEST_CASE("the table refuses all expired clients, and hardly any new one") {
  constexpr std::uint64_t kSessions = 1000;
  node::SessionTable table;
  LogIndex index;
  const auto count_executed = [&] {
    std::uint64_t count = 0;
    for (std::uint64_t client = 0; client < 17 * kSessions; ++client) {
      index = next(index);
      count += table.admit(envelope_of(std::to_string(client), 1, kSessions), index) == Verdict::execute ? 1u : 0u;
    }
    return count;
  };
  CHECK(count_executed() >= 17 * kSessions - 2);
  table = reloaded(table, {});
  CHECK(count_executed() == 0);
}

TEST_CASE("one command with a tiny bound does not spoil the filter for the clients after it") {
  node::SessionTable table;
  LogIndex index;
  const auto count_executed = [&](std::uint64_t first, std::uint64_t end, std::uint64_t sessions_max) {
    std::uint64_t count = 0;
    for (std::uint64_t client = first; client < end; ++client) {
      index = next(index);
      count += table.admit(envelope_of(std::to_string(client), 1, sessions_max), index) == Verdict::execute ? 1u : 0u;
    }
    return count;
  };
  CHECK(count_executed(0, 100, 2000) == 100);
  CHECK(count_executed(100, 101, 2) == 1);
  CHECK(count_executed(101, 20000, 2000) == 19899);
  CHECK(count_executed(0, 20000, 2000) == 0);
}

TEST_CASE("the fill of the filter predicts how many new clients it refuses, and survives a snapshot") {
  node::SessionTable table;
  LogIndex index;
  const auto count_refused = [&](std::uint64_t clients) {
    std::uint64_t count = 0;
    for (std::uint64_t i = 0; i < clients; ++i) {
      index = next(index);
      count += table.admit(envelope_of(std::to_string(index.value), 1, 256), index) == Verdict::unknown ? 1u : 0u;
    }
    return count;
  };
  CHECK(count_refused(256) == 0);
  CHECK(table.filter_fill_ppm() == 0);
  CHECK(count_refused(16 * 256) <= 1);
  CHECK(table.filter_fill_ppm() / 10'000 == 19);  // just below the alert
  CHECK(count_refused(160 * 256) > 2000);
  CHECK(table.filter_fill_ppm() > 800'000);
  CHECK(reloaded(table, {}).filter_fill_ppm() == table.filter_fill_ppm());
}

TEST_CASE("the envelope that clears the filter has the documented bytes, and neither a client nor a command") {
  using namespace std::string_literals;
  const auto entry_of = [](std::string_view client, std::string_view command) {
    std::string entry;
    protocol::append_envelope({0x0102, 9, 7, {5}, 100, 3, true}, client, command, entry);
    return Bytes(entry);
  };
  CHECK(entry_of("", "").view() == "\xffsub\1\3\11\1\2\1\0\0\0\0\0\0\11\2\5\144"s);
  const auto envelope = protocol::open_envelope(entry_of("", ""));
  CHECK((envelope && envelope->stamp.forgets_clients));
  CHECK_FALSE(protocol::open_envelope(entry_of("ann", "")));
  CHECK_FALSE(protocol::open_envelope(entry_of("", "up")));
}

TEST_CASE("the cache never answers with the reply of an earlier execution of the same number") {
  constexpr std::size_t kBytes = 1000;
  node::ReplyCache cache(kBytes);
  const protocol::Envelope request = envelope_of("ann", 1);
  cache.add(request, {{1}, {1}, {}});
  cache.add(request, {{2}, {1}, {}});
  CHECK(cache.find(request)->index == LogIndex{2});
  cache.add(request, {{3}, {1}, Bytes(std::string(kBytes, 'r'))});
  CHECK(cache.find(request) == nullptr);
  for (std::uint64_t number = 1; number <= 20; ++number) cache.add(envelope_of("bob", number), {{number}, {1}, {}});
  CHECK(reloaded(cache, node::ReplyCache(kBytes)).find(envelope_of("bob", 20)) != nullptr);
}

TEST_CASE("the cache keeps the newest replies of each client within its bytes") {
  constexpr std::size_t kBytes = 64u << 10;
  node::ReplyCache cache(kBytes);
  const auto add = [&](const std::string& client, std::uint64_t number, std::size_t bytes = 1) {
    cache.add(envelope_of(client, number), {{number}, {1}, Bytes(std::string(bytes, 'r'))});
  };
  const auto has = [&](const std::string& client, std::uint64_t number) {
    const Applied* const found = cache.find(envelope_of(client, number));
    return found != nullptr && found->index.value == number;
  };
  add("idle", 1);
  for (std::uint64_t number = 1; number <= 1000; ++number) add("busy", number);
  add("huge", 1, kBytes);
  cache = reloaded(cache, node::ReplyCache(kBytes));
  CHECK(std::vector{has("idle", 1), has("busy", 872), has("busy", 873), has("busy", 1000), has("huge", 1)} ==
        std::vector{true, false, true, true, false});
  for (std::uint64_t number = 1; number <= 4; ++number) add("large", number, kBytes / 4);
  CHECK(std::vector{has("idle", 1), has("busy", 1000), has("large", 1), has("large", 2)} ==
        std::vector{false, false, false, true});
}

TEST_CASE("each cluster version notices a reused number, but only snapshots of version 7 have the digests") {
  const std::uint32_t version = GENERATE(5u, 6u, 7u);
  ListMachine list(std::make_shared<ListMachine::State>());
  node::SessionMachine machine(list, 1000);
  TextSnapshot snapshot;
  snapshot.description.configuration.at = {{1}, {1}};
  snapshot.description.configuration.value.versions.cluster = version;
  machine.on_members(snapshot.description.configuration);
  machine.settle_for(7);
  LogId last{{1}, {1}};
  const auto error_of = [&](std::string_view command) {
    std::string entry;
    protocol::append_envelope({7, 1, 1, {}, 100, 1}, "ann", command, entry);
    last.index = next(last.index);
    std::vector<AppliedCommand> commands;
    commands.emplace_back(last, Bytes(entry));
    ApplyBatch batch(std::move(commands), last, 0);
    machine.apply(batch);
    return machine.take_settled().at(0).error;
  };
  CHECK_FALSE(error_of("a"));
  CHECK(error_of("b") == errc::sequence_reused);
  REQUIRE_FALSE(machine.begin_snapshot()->save(snapshot, StopFlag()));
  CHECK(node::read_trailer(snapshot).value().data.view().ends_with("\1\2\1\1"
                                                                   "1") == (version < 7));  // the reply
  ListMachine other_list(std::make_shared<ListMachine::State>());
  node::SessionMachine restored(other_list, 1000);
  REQUIRE_FALSE(restored.restore(snapshot));
  // After the rise, a node that has restarted writes the same snapshot as one that has not.
  std::array<TextSnapshot, 2> later;
  ConfigurationAt rise = snapshot.description.configuration;
  rise.at = {next(last.index), last.term};
  rise.value.versions.cluster = 7;
  for (node::SessionMachine* each : {&machine, &restored}) {
    each->on_members(rise);
    REQUIRE_FALSE(each->begin_snapshot()->save(later.at(each == &machine ? 0 : 1), StopFlag()));
  }
  CHECK(later[0].text == later[1].text);
  REQUIRE_FALSE(machine.restore(snapshot));
  CHECK((error_of("b") == errc::sequence_reused) == (version == 7));
  CHECK_FALSE(error_of("a"));
}

TEST_CASE("a snapshot gives back any state and its trailer, and has only the state without sessions") {
  const std::string lookalike = fmt::format("{:x>30}\xffraft-s1", "");
  const std::string state = GENERATE_COPY(std::string(), std::string("state"), lookalike, lookalike.substr(30));
  const std::string trailer = GENERATE("", "sessions");
  TextSnapshot snapshot;
  REQUIRE_FALSE(node::with_trailer(snapshot_of(Bytes(state)), trailer)->save(snapshot, StopFlag()));
  CHECK((snapshot.text == state) == (trailer.empty() && state.size() <= 5));
  const node::Trailer found = node::read_trailer(snapshot).value();
  CHECK(found.data.view() == trailer);
  node::StateReader reader(snapshot, found.state_size);
  CHECK(read_all(reader, 100).value().view() == state);
  if (trailer.empty()) return;
  snapshot.text[state.size()] ^= 1;
  CHECK(node::read_trailer(snapshot).error() == errc::corrupt_data);
}

}  // namespace libraft::test
