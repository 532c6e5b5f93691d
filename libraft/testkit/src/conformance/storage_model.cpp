#include "conformance/storage_model.hpp"

#include <libraft/codec.hpp>
#include <libraft/error.hpp>
#include <libraft/state_machine.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "base/digest.hpp"

namespace libraft::testkit {
namespace {

/// An odd size, so that the pieces do not match the sectors of a disk.
constexpr std::size_t kSnapshotPieceBytes = 10'007;
constexpr std::size_t kSnapshotBytesMax = 64u << 20;
constexpr std::size_t kReadBytes = 300'000;

std::string text_of(const LogId& id) {
  return std::to_string(id.index.value) + "@" + std::to_string(id.term.value);
}

std::string text_of(const HardState& state) {
  return "term " + std::to_string(state.term.value) + ", vote " +
         (state.vote ? std::to_string(state.vote->value) : "none");
}

std::string text_of(const std::vector<LogId>& ids) {
  std::string text;
  for (const LogId& id : ids) text += fmt::format(" {}", text_of(id));
  return text.empty() ? " none" : text;
}

std::string text_of(const std::vector<ConfigurationAt>& configurations) {
  std::vector<LogId> ids;
  for (const ConfigurationAt& configuration : configurations) ids.push_back(configuration.at);
  return "those of" + text_of(ids);
}

std::string not_this(const std::string& what, const std::string& expected, const std::string& seen) {
  return what + " should be " + expected + ", but is " + seen + ". ";
}

std::string difference_of_state(const RecoveredState& expected, const RecoveredState& seen) {
  std::string text;
  if (expected.identity != seen.identity) text += "The identity differs. ";
  if (expected.hard_state != seen.hard_state)
    text += not_this("The hard state", text_of(expected.hard_state), text_of(seen.hard_state));
  if (expected.start != seen.start) text += not_this("The start", text_of(expected.start), text_of(seen.start));
  if (expected.last != seen.last) text += not_this("The last entry", text_of(expected.last), text_of(seen.last));
  if (expected.term_runs != seen.term_runs)
    text += not_this("The term runs", text_of(expected.term_runs), text_of(seen.term_runs));
  if (expected.loss != seen.loss) text += "The storage reports a false loss, up to " + text_of(seen.loss.last) + ". ";
  if (expected.memo != seen.memo) text += "The node metadata differs. ";
  if (expected.log_bytes != seen.log_bytes) text += "The size of the log is missing. ";
  if (expected.configurations != seen.configurations) {
    const std::string right = text_of(expected.configurations);
    const std::string found = text_of(seen.configurations);
    text += right == found ? "A configuration was altered. " : not_this("The configurations", right, found);
  }
  if (expected.snapshot != seen.snapshot) {
    text += not_this("The newest snapshot", expected.snapshot ? text_of(expected.snapshot->last) : "none",
                     seen.snapshot ? text_of(seen.snapshot->last) : "none");
    if (expected.snapshot && seen.snapshot && expected.snapshot->last == seen.snapshot->last)
      text += "(Its metadata differs.) ";
  }
  return text;
}

}  // namespace

Do& Do::entries(std::uint64_t first, std::uint64_t last, std::uint64_t term) {
  for (Entry& entry : sample_entries(first, last, term)) command_.entries.push_back(std::move(entry));
  return *this;
}

Do& Do::entry(Entry entry) {
  command_.entries.push_back(std::move(entry));
  return *this;
}

Do& Do::configurations(std::uint64_t first, std::uint64_t last, std::uint64_t term) {
  for (std::uint64_t index = first; index <= last; ++index) entry(configuration_entry(index, term));
  return *this;
}

std::error_code perform(Storage& storage, const StorageCommand& command) {
  if (command.is_format) return storage.format(sample_identity(), command.genesis);
  if (command.memo) return storage.write_memo(*command.memo);
  if (command.is_idle) {
    const std::error_code error = storage.tend();
    return error ? error : storage.tend();
  }
  if (!command.snapshot) return storage.write(command.batch());

  SnapshotMeta known = command.snapshot->meta;  // size and digest are not known yet when a snapshot begins
  known.size = 0;
  known.digest = {};
  auto writer = storage.create_snapshot(known);
  if (!writer) return writer.error();
  const std::string_view bytes = command.snapshot->bytes;
  for (std::size_t done = 0; done < bytes.size(); done += kSnapshotPieceBytes) {
    if (const auto error = (*writer)->write(bytes.substr(done, kSnapshotPieceBytes))) return error;
  }
  if (const auto error = (*writer)->finish(command.snapshot->meta)) return error;
  return storage.publish(*std::move(writer), command.batch());
}

bool keeps_memos(Storage& storage) {
  return storage.open() && !perform(storage, Do().format()) && storage.write_memo("") != std::errc::not_supported;
}

Result<std::vector<Entry>> read_entries(Storage& storage, LogIndex start, LogIndex last) {
  std::vector<Entry> all;
  for (LogIndex from = next(start); from <= last; from = next(all.back().id.index)) {
    auto some = storage.read(from, last, kReadBytes);
    if (!some) return some.error();
    if (some->empty() || some->front().id.index != from) return errc::malformed;
    for (Entry& entry : *some) all.push_back(std::move(entry));
  }
  return all;
}

Result<SnapshotData> read_snapshot(Storage& storage) {
  const auto reader = storage.newest_snapshot();
  if (!reader) return reader.error();
  const auto bytes = read_all(**reader, kSnapshotBytesMax);
  if (!bytes) return bytes.error();
  return SnapshotData{(*reader)->meta(), std::string(bytes->view())};
}

Result<Observation> open_and_observe(Storage& storage) {
  auto recovered = storage.open();
  if (!recovered) return recovered.error();
  Observation seen;
  seen.recovered = *std::move(recovered);
  if (!seen.recovered) return seen;
  auto entries = read_entries(storage, seen.recovered->start.index, seen.recovered->last.index);
  if (!entries) return entries.error();
  seen.entries = *std::move(entries);
  // The size of the log is an estimate, so any positive number is right. The model expects 1.
  seen.recovered->log_bytes = !seen.entries.empty() && seen.recovered->log_bytes > 0 ? 1 : 0;
  // A crash may tear a write, so a suspicion is right. The model allows no certain loss.
  seen.recovered->loss.is_suspected = false;
  if (seen.recovered->snapshot) {
    auto snapshot = read_snapshot(storage);
    if (!snapshot) return snapshot.error();
    if (snapshot->meta != *seen.recovered->snapshot) return errc::malformed;
    seen.snapshot = std::move(snapshot->bytes);
  }
  return seen;
}

std::string difference(const Observation& expected, const Observation& seen) {
  if (expected == seen) return {};
  if (!expected.recovered || !seen.recovered)
    return seen.recovered ? "The storage is formatted, but should not be. " : "The storage is no longer formatted. ";
  std::string text = difference_of_state(*expected.recovered, *seen.recovered);
  const std::size_t common = std::min(expected.entries.size(), seen.entries.size());
  for (std::size_t i = 0; i < common; ++i) {
    if (expected.entries[i] == seen.entries[i]) continue;
    text += "Entry " + text_of(expected.entries[i].id) + " was altered (" + text_of(seen.entries[i].id) + "). ";
    break;
  }
  if (expected.snapshot != seen.snapshot) text += "The bytes of the snapshot differ. ";
  return text.empty() ? "The number of entries differs. " : text;
}

std::vector<StorageModel> StorageModel::prefixes(const StorageCommand& command) const {
  std::vector<StorageModel> states{*this};
  StorageModel now = *this;
  if (command.is_format) {
    now.formatted_ = true;
    now.genesis_ = command.genesis;
    states.push_back(now);
  }
  if (command.memo) {
    now.memo_ = *command.memo;
    states.push_back(now);
  }
  if (command.snapshot) {
    now.snapshot_ = command.snapshot;
    states.push_back(now);
  }
  if (command.hard_state) {
    now.hard_state_ = *command.hard_state;
    states.push_back(now);
  }
  if (command.truncate_from) {
    std::erase_if(now.entries_, [&](const Entry& entry) { return entry.id.index >= *command.truncate_from; });
    states.push_back(now);
  }
  if (command.new_start) {
    std::erase_if(now.entries_, [&](const Entry& entry) { return entry.id.index <= command.new_start->index; });
    now.start_ = *command.new_start;
    states.push_back(now);
  }
  for (const Entry& entry : command.entries) {
    now.entries_.push_back(entry);
    states.push_back(now);
  }
  return states;
}

Observation StorageModel::expected() const {
  Observation seen;
  if (!formatted_) return seen;
  RecoveredState state;
  state.identity = sample_identity();
  state.hard_state = hard_state_;
  state.memo = memo_;
  state.start = start_;
  state.last = last();
  state.log_bytes = entries_.empty() ? 0 : 1;  // see open_and_observe()
  for (const Entry& entry : entries_) {
    if (!state.term_runs.empty() && state.term_runs.back().term == entry.id.term) state.term_runs.pop_back();
    state.term_runs.push_back(entry.id);
  }
  state.configurations = {ConfigurationAt{{}, genesis_}};
  if (snapshot_) {
    state.snapshot = snapshot_->meta;
    state.configurations = {snapshot_->meta.configuration};
    seen.snapshot = snapshot_->bytes;
  }
  const LogIndex covered = snapshot_ ? snapshot_->meta.last.index : LogIndex{};
  for (const Entry& entry : entries_) {
    if (entry.kind != EntryKind::configuration || entry.id.index <= covered) continue;
    state.configurations.push_back({entry.id, decode_configuration(entry.data).value()});
  }
  seen.recovered = std::move(state);
  seen.entries = entries_;
  return seen;
}

Identity sample_identity() {
  return {{0xfedcba9876543210}, {7}, {UINT64_MAX - 1}, {(std::uint64_t{1} << 53) + 1}};
}

Configuration sample_configuration() {
  const Incarnation disk{(std::uint64_t{1} << 53) + 1};
  return {{{{1}, "10.0.0.1:9081", disk}, {{UINT64_MAX - 1}, "h\xc3\xb6st \"quoted\" \\ back", {}}, {{3}, "", {}}},
          {},
          {{{(std::uint64_t{1} << 53) + 1}, "[::1]:9084", {}}}};
}

Entry sample_entry(std::uint64_t index, std::uint64_t term, std::string data) {
  return {{{index}, {term}}, EntryKind::command, Bytes(std::move(data))};
}

Entry configuration_entry(std::uint64_t index, std::uint64_t term) {
  Configuration configuration = sample_configuration();
  if (index % 2 == 0) configuration.goal = Membership{configuration.voters, {{{index}, "goal", {}}}};
  configuration.founder = {(index << 32) + term};
  std::string data;
  encode(configuration, data);
  return {{{index}, {term}}, EntryKind::configuration, Bytes(std::move(data))};
}

std::vector<Entry> sample_entries(std::uint64_t first, std::uint64_t last, std::uint64_t term) {
  static const std::array<std::string, 8> kContents{
      std::string("plain"),
      std::string("\0\0\0", 3),
      std::string("two\nlines\r\n"),
      std::string("{\"quoted\": \"\\u0000\"}"),
      std::string("\xff\xfe\xc3\x28\x80", 5),
      std::string(700, 'x'),
      std::string("\xe2\x82\xac \xf0\x9f\x98\x80"),
      std::string(1, '\0'),
  };
  std::vector<Entry> entries;
  for (std::uint64_t index = first; index <= last; ++index) {
    if (index % 9 == 0) {
      entries.push_back({{{index}, {term}}, EntryKind::noop, Bytes()});
    } else if (index % 9 == 4 || index % 9 == 7) {
      entries.push_back(configuration_entry(index, term));
    } else if (index % 9 == 8) {
      entries.push_back(sample_entry(index, term, ""));
    } else {
      entries.push_back(sample_entry(index, term, kContents[(index + term) % kContents.size()]));
    }
  }
  return entries;
}

SnapshotData sample_snapshot(std::uint64_t index, std::uint64_t term, std::string bytes) {
  SnapshotData snapshot;
  snapshot.meta.last = {{index}, {term}};
  snapshot.meta.configuration = {{{index}, {term}}, sample_configuration()};
  snapshot.meta.configuration.value.outgoing_voters = {{NodeId{index + 100}, "old"}};
  snapshot.meta.size = bytes.size();
  snapshot.meta.digest = base::digest128(bytes);
  snapshot.bytes = std::move(bytes);
  return snapshot;
}

}  // namespace libraft::testkit
