// Helpers for the tests of json_storage() on a simulated disk with faults.
#pragma once

#include "base/digest.hpp"
#include "json_storage/format.hpp"
#include "support/catch.hpp"

#include <libraft/codec.hpp>
#include <libraft/storage.hpp>
#include <libraft/storage/json_storage.hpp>
#include <libraft/testkit/fault_file_system.hpp>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace libraft::readable::test {

using libraft::Entry;
using libraft::errc;
using libraft::LogId;
using libraft::LogIndex;
using libraft::NodeId;
using libraft::Term;
using libraft::WriteBatch;
using libraft::testkit::FaultFileSystem;
using libraft::testkit::FileCall;

inline const std::string kFolder = "/data/n1";
inline const std::string kStatePath = kFolder + "/raft_state.json";
inline const std::string kLogPath = kFolder + "/raft_log.jsonl";
inline const std::string kSnapshotPath = kFolder + "/snapshot.json";
inline const std::string kMarkPathA = kFolder + "/raft_mark_a.json";
inline const std::string kMarkPathB = kFolder + "/raft_mark_b.json";

inline LogId log_id(std::uint64_t index, std::uint64_t term) {
  return {LogIndex{index}, Term{term}};
}

inline Entry command(std::uint64_t index, std::uint64_t term, std::string data) {
  return {log_id(index, term), libraft::EntryKind::command, libraft::Bytes(std::move(data))};
}

inline Entry noop(std::uint64_t index, std::uint64_t term) {
  return {log_id(index, term), libraft::EntryKind::noop, {}};
}

inline Entry configuration(std::uint64_t index, std::uint64_t term, const libraft::Configuration& members) {
  std::string data;
  libraft::encode(members, data);
  return {log_id(index, term), libraft::EntryKind::configuration, libraft::Bytes(std::move(data))};
}

/// Entries `first` to `last` with the commands "c1", "c2", ...
inline std::vector<Entry> commands(std::uint64_t first, std::uint64_t last, std::uint64_t term) {
  std::vector<Entry> entries;
  for (auto i = first; i <= last; ++i) entries.push_back(command(i, term, "c" + std::to_string(i)));
  return entries;
}

inline libraft::Identity identity() {
  return {libraft::ClusterId{0xC1}, libraft::GroupId{0}, NodeId{1}, libraft::Incarnation{0xABCD}};
}

inline libraft::Configuration genesis() {
  return {{{NodeId{1}, "http://localhost:9081"}, {NodeId{2}, "http://localhost:9082"}}, {}, {}};
}

inline std::unique_ptr<libraft::Storage> make_storage(libraft::FileSystem& files, const std::string& folder = kFolder) {
  auto names = std::make_shared<NodeNames>();
  for (std::uint64_t id = 1; id < 10; ++id) names->add({id}, "n" + std::to_string(id));
  return libraft::json_storage(folder, {.files = &files, .names = std::move(names)});
}

inline libraft::SnapshotMeta meta_of(std::uint64_t index, std::uint64_t term, std::string_view data) {
  return {log_id(index, term), {{}, genesis()}, data.size(), base::digest128(data)};
}

inline std::error_code write_entries(libraft::Storage& to, const std::vector<Entry>& entries) {
  WriteBatch batch;
  batch.entries = entries;
  return to.write(batch);
}

inline std::error_code publish(libraft::Storage& to, const libraft::SnapshotMeta& meta, std::string_view data,
                               const WriteBatch& with) {
  auto writer = to.create_snapshot(meta);
  if (!writer) return writer.error();
  if (const auto error = (*writer)->write(data)) return error;
  if (const auto error = (*writer)->finish(meta)) return error;
  return to.publish(std::move(*writer), with);
}

inline std::string snapshot_data(libraft::Storage& from) {
  const auto reader = from.newest_snapshot();
  REQUIRE(reader);
  std::string data((*reader)->meta().size, '\0');
  const auto count = (*reader)->read_at(0, data);
  REQUIRE(count);
  REQUIRE(*count == data.size());
  return data;
}

/// Returns a log that was never compacted as a release without padding writes it.
inline std::string unpadded(std::string_view log) {
  std::string lines;
  for (std::size_t at = 0; at < log.size(); at = log.find('\n', at) + 1) {
    std::string_view members = log.substr(at, log.find(",\"checksum\"", at) - at);
    members = members.substr(0, members.find_last_not_of(' ') + 1);
    lines += storage::sealed_line(std::string(members) + "}");
  }
  return lines;
}

/// Returns the offsets from `begin` to before `end`. Of the inner blanks of a padding, it takes one in each sector.
inline std::vector<std::size_t> places_in(std::string_view log, std::size_t begin, std::size_t end) {
  std::vector<std::size_t> places;
  for (std::size_t at = begin; at < end; ++at) {
    if (at % 512 == 0 || log.substr(at - 1, 3) != "   ") places.push_back(at);
  }
  return places;
}

/// A storage with its own simulated disk.
struct Node {
  Node() { storage = make_storage(disk); }

  /// A formatted storage in term 1.
  static std::unique_ptr<Node> formatted() {
    auto node = std::make_unique<Node>();
    const auto opened = node->storage->open();
    INFO(node->storage->error_detail());
    REQUIRE(opened);
    REQUIRE_FALSE(*opened);
    REQUIRE_FALSE(node->storage->format(identity(), genesis()));
    return node;
  }

  libraft::RecoveredState reopen() {
    storage = nullptr;
    storage = make_storage(disk);
    const auto opened = storage->open();
    INFO(storage->error_detail());
    REQUIRE(opened);
    REQUIRE(*opened);
    warning = storage->error_detail();
    return **opened;
  }

  /// The error of open() and its detail.
  std::pair<std::error_code, std::string> refusal() {
    storage = nullptr;
    storage = make_storage(disk);
    const auto opened = storage->open();
    REQUIRE_FALSE(opened);
    return {opened.error(), storage->error_detail()};
  }

  std::vector<Entry> all(const libraft::RecoveredState& state) {
    if (state.last.index == state.start.index) return {};
    const auto entries = storage->read(next(state.start.index), state.last.index, SIZE_MAX);
    INFO(storage->error_detail());
    REQUIRE(entries);
    return *entries;
  }

  /// Closes the storage, and leaves the folder as a release without marks does.
  void close_without_mark() {
    storage->close();
    for (const std::string& path : {kMarkPathA, kMarkPathB}) REQUIRE_FALSE(disk.remove(path));
  }

  std::string file(const std::string& path) { return disk.contents(path).value_or("(none)"); }

  FaultFileSystem disk;
  std::unique_ptr<libraft::Storage> storage;
  std::string warning;  ///< of the last reopen()
};

}  // namespace libraft::readable::test
