// Opens the durable storage on any files. The result is an error, or a readable state that stays the same when it is
// opened again and that accepts a write. Damage must never create a state that did not exist. If the files are
// damaged, a salvage can read all that it calls readable, and a rebuild from these entries opens.
//
// The first byte chooses how the files are made:
//   0  any bytes
//   1  valid files are damaged: bytes are changed, and files are cut, extended, copied or removed
//   2  records with valid checksums, in any order and with any numbers
#include <libraft/error.hpp>
#include <libraft/salvage.hpp>
#include <libraft/storage/wal_storage.hpp>
#include <libraft/testkit/fault_file_system.hpp>

#include <algorithm>
#include <array>
#include <memory>
#include <optional>
#include <utility>

#include "conformance/storage_model.hpp"
#include "fuzz/fuzz.hpp"
#include "storage/segment/superblock.hpp"

namespace {

using namespace libraft;
using libraft::fuzz::Choices;
using libraft::fuzz::require;
using testkit::Do;
using testkit::FaultFileSystem;
using testkit::Observation;

const std::array<std::string, 6> kPaths{"/n/0000000000000001.wal",
                                        "/n/0000000000000002.wal",
                                        "/n/0000000000000003.wal",
                                        "/n/snapshot",
                                        "/n/mark.1",
                                        "/n/mark.2"};
/// nullopt means that the file does not exist.
using Files = std::array<std::optional<std::string>, 6>;

std::unique_ptr<Storage> storage_on(FileSystem& disk) {
  return wal_storage("/n", {.files = &disk, .segment_bytes = 4096});
}

/// Returns nullopt after an error and for an unformatted storage.
std::optional<Observation> look(Storage& storage) {
  auto seen = testkit::open_and_observe(storage);
  if (!seen) require(!storage.error_detail().empty(), "an error says what is wrong");
  if (!seen || !seen->recovered) return std::nullopt;
  return *std::move(seen);
}

void put_files(FaultFileSystem& disk, const Files& files) {
  for (std::size_t i = 0; i < files.size(); ++i) {
    if (files[i]) disk.put(kPaths[i], *files[i]);
  }
}

/// Salvages the storage, and rebuilds it up to the first unreadable entry. Returns the entries before that one.
std::vector<Entry> try_salvage(const Files& files) {
  FaultFileSystem disk;
  put_files(disk, files);
  const auto storage = storage_on(disk);
  const auto salvage = storage->salvage();
  if (!salvage) {
    require(!storage->error_detail().empty(), "an error says what is wrong");
    return {};
  }
  const Damage damage = (*salvage)->damage();
  const LogIndex start = damage.state.start.index;
  const LogIndex last = damage.unreadable.empty() ? damage.state.last.index : previous(damage.unreadable.front().first);
  std::vector<Entry> entries;
  if (last > start) entries = (*salvage)->read(next(start), damage.state.last.index, SIZE_MAX).value();
  require(entries.size() == last.value - start.value, "a salvage reads up to the first unreadable entry");
  const auto all_at_once = [rest = entries]() mutable -> Result<std::vector<Entry>> { return std::exchange(rest, {}); };
  const auto error = (*salvage)->rebuild({nullptr, damage.state.start, all_at_once, {}});
  if (error == errc::invalid_argument) return entries;  // the snapshot is lost, or made records have falling terms
  const auto seen = look(*storage);
  require(!error && seen && seen->entries == entries, "a rebuilt storage opens and has its entries");
  return entries;
}

/// Opens the storage twice, writes, and opens it again. Returns the first state.
std::optional<Observation> try_files(const Files& files) {
  FaultFileSystem disk;
  put_files(disk, files);
  auto storage = storage_on(disk);
  const auto seen = look(*storage);
  if (!seen) return std::nullopt;
  storage = storage_on(disk);
  require(look(*storage) == seen, "a second start sees the same state as the first one");
  const LogId last = seen->recovered->last;
  if (last.index.value > UINT64_MAX - 2) return seen;
  const std::vector<Entry> entries{{{next(last.index), last.term}, EntryKind::command, Bytes("more")}};
  WriteBatch batch;
  batch.entries = entries;
  require(!storage->write(batch), "a storage that opened accepts a write");
  storage = storage_on(disk);
  const auto after = look(*storage);
  require(after && !after->entries.empty() && after->entries.back() == entries.back(), "and keeps it");
  return seen;
}

void try_any(Choices choices) {
  Files files;
  for (auto& file : files) {
    if (choices.byte() % 4 != 0) file = std::string(choices.bytes(choices.below(2000)));
  }
  try_files(files);
  try_salvage(files);
}

/// Valid files, and every state that the storage had on the way.
struct History {
  Files files;
  std::vector<Observation> states;

  History() {
    FaultFileSystem disk;
    auto storage = storage_on(disk);
    require(bool(storage->open()), "an empty folder opens");
    testkit::StorageModel model;
    const std::vector<testkit::StorageCommand> commands{
        Do().format(),
        Do().hard_state(1, NodeId{3}).entries(1, 5, 1),
        Do().entry(testkit::sample_entry(6, 1, std::string(3300, 'a'))),
        Do().hard_state(2, NodeId{1}).truncate(5).entries(5, 8, 2),
        Do().snapshot(3, 1, "the state at 3").start(2, 1),
        Do().entry(testkit::sample_entry(9, 2, std::string(3400, 'b'))),
        Do().hard_state(3, std::nullopt),
    };
    for (const testkit::StorageCommand& command : commands) {
      require(!testkit::perform(*storage, command), "a valid command succeeds");
      for (const testkit::StorageModel& state : model.prefixes(command)) states.push_back(state.expected());
      model.apply(command);
    }
    for (std::size_t i = 0; i < files.size(); ++i) files[i] = disk.contents(kPaths[i]);
  }

  /// The snapshot is a file of its own, so it can be newer than the log, or missing.
  [[nodiscard]] bool allows(const Observation& seen) const {
    return std::any_of(states.begin(), states.end(), [&seen](const Observation& state) {
      return state.recovered && state.entries == seen.entries &&
             state.recovered->hard_state == seen.recovered->hard_state &&
             state.recovered->start == seen.recovered->start;
    });
  }

  [[nodiscard]] bool had(const std::vector<Entry>& entries) const {
    return entries.empty() || std::any_of(states.begin(), states.end(), [&entries](const Observation& state) {
             return std::search(state.entries.begin(), state.entries.end(), entries.begin(), entries.end()) !=
                    state.entries.end();
           });
  }
};

void damage(Files& files, Choices& choices) {
  auto& file = files[choices.below(files.size())];
  if (!file || file->empty()) return;
  const std::size_t at = choices.below(file->size());
  switch (choices.below(8)) {
    case 0:
      file->at(at) = static_cast<char>(choices.byte());
      break;
    case 1:
      file->at(at) = static_cast<char>(file->at(at) ^ (1 << choices.below(8)));
      break;
    case 2:
      file->resize(at);
      break;
    case 3:
      file->erase(at, 8 * (1 + choices.below(16)));
      break;
    case 4:
      file->insert(at, choices.bytes(1 + choices.below(16)));
      break;
    case 5:  // a copy of an earlier part
      file->replace(choices.below(file->size()), 100, file->substr(at, 100));
      break;
    case 6:  // a copy of another file
      file = files[choices.below(files.size())];
      break;
    default:
      file.reset();
  }
}

void try_damaged(Choices choices) {
  static const History history;
  Files files = history.files;
  const std::size_t count = 1 + choices.below(4);
  for (std::size_t i = 0; i < count; ++i) damage(files, choices);
  if (const auto seen = try_files(files)) require(history.allows(*seen), "damage shows no state that did not exist");
  require(history.had(try_salvage(files)), "a salvage shows no entries that the log did not have");
}

/// Returns a number that is usually small and close to the numbers of other records.
std::uint64_t some_number(Choices& choices) {
  const std::uint8_t choice = choices.byte();
  return choice < 250 ? choice % 12 : choice == 255 ? UINT64_MAX - choices.byte() : choices.number();
}

void try_made(Choices choices) {
  constexpr std::array kTypes{storage::RecordType::noop,          storage::RecordType::command,
                              storage::RecordType::hard_state,    storage::RecordType::truncation,
                              storage::RecordType::start,         storage::RecordType::segment,
                              storage::RecordType::configuration, static_cast<storage::RecordType>(99)};
  const Entry configuration = testkit::configuration_entry(1, 1);
  storage::SegmentHead head;
  head.identity = testkit::sample_identity();
  head.start = {{some_number(choices)}, {some_number(choices)}};
  head.last = choices.below(4) != 0 ? head.start : LogId{{some_number(choices)}, {some_number(choices)}};
  std::string log;
  std::uint64_t checksum = 0;
  std::uint64_t index = head.last.index.value;
  std::string write;
  for (bool is_first = true; is_first || !choices.at_end(); is_first = false) {
    storage::WriteEncoder encoder({1, log.size()}, checksum, write);
    if (is_first) encoder.add(storage::RecordType::segment, {{1}, {}}, storage::encode_head(head));
    for (std::size_t records = choices.below(4); records > 0; --records) {
      const auto type = kTypes[choices.below(kTypes.size())];
      // Often choose the right next number. Otherwise the storage would refuse everything.
      index = choices.below(8) == 0 ? some_number(choices) : index + 1;
      const LogId id{{index}, {1 + choices.below(3)}};
      const std::string_view data = choices.bytes(choices.below(12));
      // No fuzzer guesses a valid configuration.
      const bool is_valid = type == storage::RecordType::configuration && data.size() < 6;
      encoder.add(type, id, is_valid ? configuration.data.view() : data);
    }
    if (choices.below(16) != 0) checksum = encoder.checksum();
    log += write;
  }
  Files files;
  files[0] = log;
  try_files(files);
  try_salvage(files);
}

}  // namespace

std::vector<std::string> libraft::fuzz::seeds() {
  std::vector<std::string> all;
  const auto add = [&all](std::initializer_list<int> bytes) {
    std::string made;
    for (const int byte : bytes) made.push_back(static_cast<char>(byte));
    all.push_back(made);
  };
  add({0, 1, 0, 3, 'a', 'b', 'c', 1, 0, 1, 'x', 0});
  add({2, 0, 0, 1, 3, 1, 1, 0, 0, 1, 1, 0, 0, 2, 1, 0});
  for (int file = 0; file < 6; ++file) {
    for (int kind = 0; kind < 8; ++kind) {
      for (int at = 0; at < 256; at += 64) add({1, 0, file, 0, at, kind, 1, 1});
    }
  }
  return all;
}

int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  Choices choices(data, size);
  switch (choices.below(3)) {
    case 0:
      try_any(choices);
      break;
    case 1:
      try_damaged(choices);
      break;
    default:
      try_made(choices);
  }
  return 0;
}
