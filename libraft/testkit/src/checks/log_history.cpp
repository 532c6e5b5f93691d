#include "checks/log_history.hpp"

#include "base/digest.hpp"
#include "checks/term_log.hpp"
#include "protocol/envelope.hpp"

#include <libraft/codec.hpp>
#include <libraft/options.hpp>

namespace libraft::testkit {
namespace {

std::uint64_t mix(std::uint64_t hash, std::uint64_t value) {
  hash = (hash ^ value) * 0x9e3779b97f4a7c15u;
  return hash ^ (hash >> 29);
}

/// As a seed alone, a small number would cancel the difference between two short keys.
std::uint64_t request_hash(std::string_view session, std::uint64_t sequence) {
  return base::digest64(session, base::digest64(session) + sequence) | 1;
}

}  // namespace

std::uint64_t content_hash(std::string_view bytes) {
  return base::digest64(bytes);
}

void LogHistory::inherit(const RecoveredState& state) {
  TermLog log(state.start, state.term_runs);
  if (state.snapshot && !log.covers(state.snapshot->last)) log = TermLog(state.snapshot->last, {});
  has_inherited_ = true;
  if (log.start().index != LogIndex{}) unknown_ = previous(log.start().index);
  auto configuration = state.configurations.begin();
  for (LogIndex index = next(unknown_); index <= log.last().index; index = next(index)) {
    for (; configuration != state.configurations.end() && configuration->at.index <= index; ++configuration)
      configurations_.push_back({*configuration, static_cast<std::uint32_t>(configurations_.size() - 1)});
    Made& made = first_.emplace_back();
    made.term = log.term_at(index).value_or(Term{});
    made.configuration = static_cast<std::uint32_t>(configurations_.size() - 1);
    made.is_inherited = true;
    commit(made, made.term);
  }
}

bool LogHistory::add(LogId before, const Entry& entry, bool& is_new) {
  is_new = false;
  if (entry.id.index.value != before.index.value + 1) return false;
  if (const Made* const known = find(entry.id); known != nullptr && known->is_inherited) return true;
  std::uint64_t chain = 0x243f6a8885a308d3u;
  Made made;
  if (before.index != LogIndex{}) {
    const Made* last = find(before);
    if (last == nullptr) return false;
    chain = last->chain;
    made.configuration = last->configuration;
    made.time = last->time;
  }
  made.term = entry.id.term;
  made.kind = entry.kind;
  made.content = made.command = content_hash(entry.data.view());
  made.chain = mix(mix(mix(chain, made.term.value), static_cast<std::uint64_t>(made.kind)), made.content);
  if (first_.size() <= position(entry.id.index)) first_.resize(position(entry.id.index) + 1);
  Made& first = first_[position(entry.id.index)];
  if (first.term == made.term) return first.chain == made.chain;
  if (first.term != Term{}) {
    const auto other = others_.find({entry.id.index, made.term});
    if (other != others_.end()) return other->second.chain == made.chain;
  }
  is_new = true;
  if (made.kind == EntryKind::command && protocol::has_envelope(entry.data.view())) {
    if (const auto envelope = protocol::open_envelope(entry.data)) {
      made.command = content_hash(envelope->command.view());
      if (!envelope->session.empty()) made.request = request_hash(envelope->session, envelope->stamp.sequence);
      made.is_ordered = envelope->is_ordered();
      if (made.is_ordered && envelope->stamp.sequence > 1)
        made.predecessor = request_hash(envelope->session, envelope->stamp.sequence - 1);
      made.time = std::max(made.time, envelope->time);
      made.has_false_since = envelope->stamp.since >= entry.id.index;
      made.forgets_clients = envelope->stamp.forgets_clients;
      made.releases_sessions = envelope->stamp.releases_sessions;
      static const std::size_t sessions_max = NodeOptions().sessions_max;
      made.may_expire = envelope->has_client() && envelope->stamp.sessions_max < sessions_max;
    }
  }
  if (made.kind == EntryKind::configuration) made.configuration = add_configuration(entry, made.configuration);
  if (first.term == Term{}) {
    first = made;
  } else {
    others_.emplace(std::pair(entry.id.index, made.term), made);
  }
  return true;
}

const LogHistory::Made* LogHistory::find(LogId id) const {
  if (id.index <= unknown_ || position(id.index) >= first_.size()) return nullptr;
  const Made& first = first_[position(id.index)];
  if (first.term == id.term) return &first;
  const auto other = others_.find({id.index, id.term});
  return other == others_.end() ? nullptr : &other->second;
}

std::uint32_t LogHistory::add_configuration(const Entry& entry, std::uint32_t before) {
  configuration_bytes_max_ = std::max(configuration_bytes_max_, entry.data.size());
  auto configuration = decode_configuration(entry.data);
  if (!configuration) return before;
  configurations_.push_back({{entry.id, *std::move(configuration)}, before});
  return static_cast<std::uint32_t>(configurations_.size() - 1);
}

std::uint32_t LogHistory::place_of(LogId last) const {
  const Made* made = find(last);
  return made == nullptr ? 0 : made->configuration;
}

std::vector<const Configuration*> LogHistory::configurations_between(LogId before, LogId last) const {
  const std::uint32_t first = place_of(before);
  std::uint32_t place = place_of(last);
  std::vector<const Configuration*> found{&configurations_[place].made.value};
  while (place > first) {
    place = configurations_[place].before;
    found.push_back(&configurations_[place].made.value);
  }
  return found;
}

std::vector<const Configuration*> LogHistory::possible_configurations() const {
  std::vector<const Configuration*> found;
  for (std::size_t place = 0; place < configurations_.size(); ++place) {
    const ConfigurationAt& made = configurations_[place].made;
    if (place == committed_configuration_ || made.at.index > committed()) found.push_back(&made.value);
  }
  return found;
}

void LogHistory::commit(const Made& made, Term in) {
  committed_configuration_ = made.configuration;
  const std::uint64_t commands = committed_.empty() ? 0 : committed_.back().commands;
  committed_.push_back(
      {made.term, in, made.chain, commands + (made.kind == EntryKind::command && made.request == 0 ? 1 : 0)});
}

bool LogHistory::is_next_command(LogIndex held, LogId id) const {
  const Made* const made = find(id);
  if (made != nullptr && made->is_inherited) return true;
  const std::uint64_t before = held == LogIndex{} ? 0 : committed_at(held).commands;
  return committed_at(id.index).commands == before + (made != nullptr && made->request != 0 ? 0 : 1);
}

LogIndex LogHistory::committed_before(Term term) const {
  const auto end = std::partition_point(committed_.begin(), committed_.end(),
                                        [term](const Committed& committed) { return committed.in < term; });
  return {end == committed_.begin() ? 0 : unknown_.value + static_cast<std::uint64_t>(end - committed_.begin())};
}

LogHistory::AppliedAt& LogHistory::applied_at(LogIndex index) {
  if (applied_.size() <= position(index)) applied_.resize(position(index) + 1);
  return applied_[position(index)];
}

const LogHistory::AppliedAt* LogHistory::find_applied(LogIndex index) const {
  if (index <= unknown_ || position(index) >= applied_.size()) return nullptr;
  const AppliedAt& applied = applied_[position(index)];
  return applied.is_applied ? &applied : nullptr;
}

bool LogHistory::add_snapshot(const SnapshotMeta& meta) {
  const auto place = std::lower_bound(snapshots_.begin(), snapshots_.end(), meta.last.index,
                                      [](const SnapshotAt& at, LogIndex index) { return at.index < index; });
  if (place != snapshots_.end() && place->index == meta.last.index) {
    // Only the digest counts, because a state machine sees the size without the sessions.
    return !compares_snapshots_ || place->digest == meta.digest;
  }
  snapshots_.insert(place, {meta.last.index, meta.size, meta.digest});
  return true;
}

std::uint64_t LogHistory::snapshot_size(LogIndex index) const {
  const auto at = std::find_if(snapshots_.begin(), snapshots_.end(),
                               [index](const SnapshotAt& snapshot) { return snapshot.index == index; });
  return at == snapshots_.end() ? 0 : at->size;
}

}  // namespace libraft::testkit
