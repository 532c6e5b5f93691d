// The parts that keep sessions: envelopes, the table, the cache of replies, and the trailer of a snapshot.
#include "node/reply_cache.hpp"
#include "node/session_table.hpp"
#include "node/snapshot_trailer.hpp"
#include "support/catch.hpp"

#include <libraft/options.hpp>

#include <limits>
#include <random>
#include <set>

namespace libraft::test {
namespace {

using node::Verdict;

node::Envelope envelope_of(const std::string& client, std::uint64_t sequence, std::uint64_t sessions_max = 100) {
  std::string entry;
  node::append_envelope({7, 1, 1, {}, sessions_max, sequence}, client, "", entry);
  return *node::open_envelope(Bytes(entry));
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
  empty.read(in);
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
  node::append_envelope({0x0102, 9, 7, {5}, 128, 3}, "ann", "up", entry);
  CHECK(entry == "\xffsub\4\2ann\2\1\0\0\0\0\0\0\3\11\2\5\x80\1up"s);
  const auto envelope = node::open_envelope(Bytes(entry));
  REQUIRE(envelope);
  const node::Stamp& stamp = envelope->stamp;
  CHECK(std::vector{stamp.origin, stamp.ticket, stamp.oldest_open, stamp.since.value, stamp.sessions_max,
                    stamp.sequence} == std::vector<std::uint64_t>{0x0102, 9, 7, 5, 128, 3});
  CHECK(envelope->command.view() == "up");
  for (std::size_t size = 0; size < entry.size() - 2; ++size)
    CHECK_FALSE(node::open_envelope(Bytes(entry.substr(0, size))));
}

TEST_CASE("the largest envelope fits into the documented overhead") {
  constexpr std::uint64_t kMost = std::numeric_limits<std::uint64_t>::max();
  const std::string client(SubmitOptions::kClientBytesMax, 'x');
  std::string entry;
  node::append_envelope({kMost, kMost, 1, {kMost}, node::kSessionsMax, kMost}, client, "", entry);
  CHECK(entry.size() <= client.size() + SubmitOptions::kOverheadBytes);
  CHECK(node::open_envelope(Bytes(entry)));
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

TEST_CASE("a snapshot gives back any state and its trailer, and has only the state without sessions") {
  const std::string lookalike = std::string(30, 'x') + "\xffraft-s1";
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
