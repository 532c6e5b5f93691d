#include "node/state/session_table.hpp"

#include "base/digest.hpp"
#include "base/to_size.hpp"

#include <libraft/options.hpp>

#include <algorithm>
#include <array>
#include <bit>

namespace libraft::node {
namespace {

/// With 64 bytes for each session, the filter errs for one in 100,000 new clients when 16 times as many have expired.
constexpr std::size_t kFilterWordsPerSession = 8;
constexpr std::size_t kFilterProbes = 7;

std::array<std::uint64_t, kFilterProbes> filter_bits_of(std::string_view key, std::size_t words) {
  const auto [start, step] = base::digest128(key);
  std::array<std::uint64_t, kFilterProbes> bits{};
  for (std::size_t i = 0; i < kFilterProbes; ++i) bits[i] = (start + i * (step | 1)) % (words * 64);
  return bits;
}

}  // namespace

Verdict SessionTable::admit(const protocol::Envelope& envelope, LogIndex at) {
  const std::string_view key = envelope.session;
  const protocol::Stamp& stamp = envelope.stamp;
  Session* found = sessions_.touch(key);
  if (found == nullptr) {
    const bool is_new = envelope.has_client() && !may_have_expired(key);
    const LogIndex forgotten = is_new ? LogIndex{} : expired_upto_;
    if (stamp.since < forgotten) return Verdict::unknown;
    while (sessions_.size() >= stamp.sessions_max) expire_oldest(stamp.sessions_max);
    found = &(sessions_.use(key) = {at, forgotten, 0, {}, envelope.has_client()});
  }
  Session& session = *found;
  session.used_at = at;
  if (!envelope.is_named()) session.floor = std::max(session.floor, stamp.oldest_open - 1);
  const Verdict verdict = session.judge(stamp);
  if (verdict == Verdict::execute && stamp.forgets_clients) {
    filter_ = std::vector<std::uint64_t>();
    filter_ones_ = 0;
  }
  return verdict;
}

Verdict SessionTable::Session::judge(const protocol::Stamp& stamp) {
  const std::uint64_t number = stamp.sequence;
  while (!runs.empty() && runs.front().last <= floor) runs.erase(runs.begin());
  if (number <= floor) return Verdict::unknown;
  auto run = std::partition_point(runs.begin(), runs.end(), [number](const Run& r) { return r.last < number - 1; });
  if (run != runs.end() && run->first <= number && number <= run->last) return Verdict::repeat;
  if (stamp.since < forgotten) return Verdict::unknown;
  // With a window of one, the client has seen the result of the predecessor, which an expired session may have had.
  if (stamp.window > 1 && (run == runs.end() || run->last != number - 1)) return Verdict::early;

  if (run == runs.end() || run->first - 1 > number) {
    runs.insert(run, {number, number});
    if (runs.size() > kRunsMax) {
      floor = runs.front().last;
      runs.erase(runs.begin());
    }
  } else if (number < run->first) {
    run->first = number;
  } else if (const auto later = run + 1; later != runs.end() && later->first - 1 == number) {
    run->last = later->last;
    runs.erase(later);
  } else {
    run->last = number;
  }
  return Verdict::execute;
}

void SessionTable::expire_oldest(std::uint64_t sessions_max) {
  const auto& [key, session] = sessions_.oldest();
  expired_upto_ = session.used_at;
  if (session.has_client) {
    // A filter that is doubled by a copy of itself still has all its keys.
    const std::size_t words =
        std::max<std::size_t>(base::to_size(sessions_max), sessions_.size()) * kFilterWordsPerSession;
    if (filter_.empty()) filter_.resize(std::bit_ceil(words));
    for (std::size_t size = filter_.size(); size < words; size *= 2) {
      filter_.resize(2 * size);
      std::copy_n(filter_.begin(), size, filter_.begin() + static_cast<std::ptrdiff_t>(size));
      filter_ones_ *= 2;
    }
    for (const std::uint64_t bit : filter_bits_of(key, filter_.size())) {
      filter_ones_ += ~filter_[base::to_size(bit / 64)] >> bit % 64 & 1;
      filter_[base::to_size(bit / 64)] |= std::uint64_t{1} << bit % 64;
    }
  }
  sessions_.drop_oldest();
}

bool SessionTable::may_have_expired(std::string_view key) const {
  if (filter_.empty()) return false;
  const auto bits = filter_bits_of(key, filter_.size());
  return std::all_of(bits.begin(), bits.end(),
                     [this](std::uint64_t bit) { return filter_[base::to_size(bit / 64)] >> bit % 64 & 1; });
}

void SessionTable::write(codec::Writer& out) const {
  out.varint(expired_upto_.value);
  out.varint(filter_.size());
  for (const std::uint64_t word : filter_) out.fixed(word);
  out.varint(sessions_.size());
  for (const auto& [key, session] : sessions_) {
    out.text(key);
    for (const std::uint64_t number : {session.used_at.value, session.forgotten.value, session.floor})
      out.varint(number);
    out.varint(session.runs.size());
    for (const Run& run : session.runs) {
      out.varint(run.first);
      out.varint(run.last);
    }
  }
}

void SessionTable::read(codec::Reader& in) {
  expired_upto_.value = in.varint("the last use of an expired session");
  filter_.resize(
      in.count("the size of the filter", protocol::kSessionsMax * kFilterWordsPerSession, sizeof(std::uint64_t)));
  for (std::uint64_t& word : filter_) {
    word = in.fixed("the filter");
    filter_ones_ += static_cast<std::uint64_t>(std::popcount(word));
  }
  for (std::size_t left = in.count("the number of sessions", protocol::kSessionsMax, 1); left > 0 && !in.failed();
       --left) {
    const Bytes key = in.bytes("the key of a session", 1 + SubmitOptions::kClientBytesMax);
    Session& session = sessions_.use(key.view());
    session.has_client = key.view().starts_with(protocol::kClientSession);
    for (std::uint64_t* number : {&session.used_at.value, &session.forgotten.value, &session.floor}) {
      *number = in.varint("a field of a session");
    }
    session.runs.resize(in.count("the number of runs", kRunsMax, 2));
    for (Run& run : session.runs) {
      run.first = in.varint("the beginning of a run");
      run.last = in.varint("the end of a run");
    }
  }
}

}  // namespace libraft::node
