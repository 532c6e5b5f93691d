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
/// The memory of a session beside its key and its runs.
constexpr std::size_t kSessionBytes = 208;
/// The library needs some for itself, however small the budget is.
constexpr std::size_t kSessionsMin = 32;

std::array<std::uint64_t, kFilterProbes> filter_bits_of(std::string_view key, std::size_t words) {
  const auto [start, step] = base::digest128(key);
  std::array<std::uint64_t, kFilterProbes> bits{};
  for (std::size_t i = 0; i < kFilterProbes; ++i) bits[i] = (start + i * (step | 1)) % (words * 64);
  return bits;
}

}  // namespace

Verdict SessionTable::admit(const protocol::Envelope& envelope, LogIndex at, bool has_owners) {
  const protocol::Stamp& stamp = envelope.stamp;
  Session* found = sessions_.touch(envelope.session);
  if (found == nullptr) {
    found = begin_session(envelope, at, has_owners);
  } else if (owners_.has_starts_to_end()) {
    // The first request of a start may have known only an old index.
    if (const auto name = protocol::name_in(envelope.session)) owners_.on_request(name->owner, stamp.since, at);
    drop_ended_starts();
  }
  if (found == nullptr) return Verdict::unknown;
  Session& session = *found;
  session.used_at = at;
  if (!envelope.is_ordered()) session.floor = std::max(session.floor, envelope.acknowledged());
  const std::size_t runs = session.runs.size();
  const Verdict verdict = session.judge(stamp);
  sessions_bytes_ += (session.runs.size() - runs) * sizeof(Run);  // wraps around if there are fewer
  if (verdict == Verdict::execute && stamp.forgets_clients) {
    filter_ = std::vector<std::uint64_t>();
    filter_ones_ = 0;
  }
  if (verdict == Verdict::execute && stamp.releases_sessions) release(*protocol::release_in(envelope.command), at);
  return verdict;
}

SessionTable::Session* SessionTable::begin_session(const protocol::Envelope& envelope, LogIndex at, bool has_owners) {
  const std::string_view key = envelope.session;
  const protocol::Stamp& stamp = envelope.stamp;
  const bool is_new = envelope.has_client() && !may_have_expired(key);
  LogIndex forgotten = is_new ? LogIndex{} : expired_upto_;
  const std::optional<protocol::SessionName> name = has_owners ? protocol::name_in(key) : std::nullopt;
  if (name) forgotten = std::max(forgotten, owners_.forgotten(key.front(), *name));
  if (stamp.since < forgotten) return nullptr;
  if (name) owners_.on_request(name->owner, stamp.since, at);
  drop_ended_starts();
  while (sessions_.size() >= stamp.sessions_max) expire_oldest(stamp.sessions_max);
  Session& session = sessions_.use(key) = {at, forgotten, 0, {}, envelope.has_client()};
  sessions_bytes_ += bytes_of_session(key, session);
  return &session;
}

std::size_t SessionTable::bytes_of_session(std::string_view key, const Session& session) {
  return kSessionBytes + key.size() + session.runs.size() * sizeof(Run);
}

/// The size of the filter is rounded up to a power of two.
std::size_t SessionTable::sessions_within(std::size_t room) const {
  const std::size_t average = std::max(sessions_bytes_ / std::max<std::size_t>(size(), 1), kSessionBytes);
  return std::max(room / (average + 2 * kFilterWordsPerSession * sizeof(filter_[0])), kSessionsMin);
}

void SessionTable::release(const protocol::Release& release, LogIndex at) {
  for (const protocol::Release::Item& item : release.items) {
    if (item.sequence != 0) continue;
    owners_.close({release.owner, item.number}, at);
    drop(release.key_of(item));  // no key is the beginning of another one
  }
  drop_ended_starts();
}

void SessionTable::drop(std::string prefix) {
  sessions_.erase_all(prefix, [this](const auto& item) { sessions_bytes_ -= bytes_of_session(item.key, item.value); });
  released_.push_back(std::move(prefix));
}

void SessionTable::drop_ended_starts() {
  for (const std::uint64_t start : owners_.take_ended()) {
    for (const char kind : {protocol::kOriginSession, protocol::kOrderedSession, protocol::kRoutedSession})
      drop(protocol::key_prefix(kind, start));
  }
}

Verdict SessionTable::Session::judge(const protocol::Stamp& stamp) {
  const std::uint64_t number = stamp.sequence;
  while (!runs.empty() && runs.front().last <= floor) runs.erase(runs.begin());
  if (number <= floor) return Verdict::unknown;
  auto run = std::partition_point(runs.begin(), runs.end(), [number](const Run& r) { return r.last < number - 1; });
  if (run != runs.end() && run->first <= number && number <= run->last) return Verdict::repeat;
  if (stamp.since < forgotten) return Verdict::unknown;
  // With a window of one, the client has seen the result of the predecessor, which an expired session may have had.
  if (stamp.window > 1 && !stamp.is_routed && (run == runs.end() || run->last != number - 1)) return Verdict::early;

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
  sessions_bytes_ -= bytes_of_session(key, session);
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
  if (!owners_.empty()) owners_.write(out);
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

void SessionTable::read(codec::Reader& in, bool has_owners) {
  if (has_owners) owners_.read(in);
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
    sessions_bytes_ += bytes_of_session(key.view(), session);
  }
}

}  // namespace libraft::node
