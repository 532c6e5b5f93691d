// The samples in docs/using/state_machine.md: notes by name, and how they are tested.
#include <libraft/copy_on_write_map.hpp>
#include <libraft/snapshot_scanner.hpp>
#include <libraft/state_machine.hpp>
#include <libraft/storage/memory_storage.hpp>
#include <libraft/testkit/simulation.hpp>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdlib>
#include <iostream>
#include <map>
#include <memory>
#include <optional>
#include <ranges>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

using namespace std::chrono_literals;
using libraft::testkit::Simulation;
using libraft::testkit::SimulationOptions;

namespace {

struct Note {
  std::uint64_t version = 0;  // the index of the entry that wrote it
  std::string text;

  friend bool operator==(const Note&, const Note&) = default;
};

// A note in this map never changes. A new text creates a new note, so a snapshot can share the old ones.
using Notes = std::map<std::string, std::shared_ptr<const Note>, std::less<>>;

// sample: task
class NotesSnapshot final : public libraft::SnapshotTask {
 public:
  explicit NotesSnapshot(Notes notes) : notes_(std::move(notes)) {}

  std::error_code save(libraft::SnapshotSink& sink, const libraft::StopFlag& stop) override {
    if (const auto error = sink.write("notes 1\n")) return error;
    for (const auto& [name, note] : notes_) {
      if (stop.requested()) return libraft::errc::cancelled;
      std::string record = std::to_string(name.size()) + ' ' + std::to_string(note->version) + ' ' +
                           std::to_string(note->text.size()) + '\n';
      record += name + note->text;
      if (const auto error = sink.write(record)) return error;
    }
    return {};
  }

 private:
  Notes notes_;
};
// end of sample

class PairsSnapshot final : public libraft::SnapshotTask {
 public:
  explicit PairsSnapshot(libraft::CopyOnWriteMap::View pairs) : pairs_(std::move(pairs)) {}

  std::error_code save(libraft::SnapshotSink& sink, const libraft::StopFlag& stop) override {
    if (const auto error = sink.write("pairs 1\n")) return error;
    return pairs_.consume([&](const libraft::CopyOnWriteMap::Pair& pair) -> std::error_code {
      if (stop.requested()) return libraft::errc::cancelled;
      std::string record = std::to_string(pair.key().size()) + ' ' + std::to_string(pair.value().size()) + '\n';
      return sink.write(record.append(pair.key()).append(pair.value()));
    });
  }

 private:
  libraft::CopyOnWriteMap::View pairs_;
};

std::vector<std::string> keys_with_prefix(const libraft::CopyOnWriteMap& map, std::string_view prefix) {
  std::vector<std::string> keys;
  for (const auto& [key, value] : std::ranges::subrange(map.lower_bound(prefix), map.end())) {
    if (!key.starts_with(prefix)) break;
    keys.emplace_back(key);
  }
  return keys;
}

class NoteKeeper final : public libraft::StateMachine {
 public:
  // sample: apply
  void apply(libraft::ApplyBatch& batch) override {
    for (libraft::AppliedCommand& command : batch) command.reply(execute(command.command(), command.id()));
  }

  // Executes "put NAME TEXT" or "remove NAME". Replies with the new version of the note, or says what is wrong.
  std::string execute(std::string_view command, libraft::LogId id) {
    const auto [verb, arguments] = split(command);
    const auto [name, text] = split(arguments);
    if (name.empty()) return "no name";
    if (verb == "put") {
      const std::uint64_t version = id.index.value;  // unique, increasing, and the same on every node
      notes_.insert_or_assign(std::string(name), std::make_shared<const Note>(Note{version, std::string(text)}));
      return std::to_string(version);
    }
    if (verb == "remove") {
      const auto found = notes_.find(name);
      if (found == notes_.end()) return "no such note";
      notes_.erase(found);
      return "removed";
    }
    return "no such command";
  }
  // end of sample

  libraft::Result<libraft::Bytes> query(std::string_view name) override {
    if (name.empty()) return libraft::errc::bad_query;
    const auto found = notes_.find(name);
    if (found == notes_.end()) return libraft::Bytes();
    return libraft::Bytes(std::to_string(found->second->version) + ' ' + found->second->text);
  }

  // sample: begin snapshot
  std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override { return std::make_unique<NotesSnapshot>(notes_); }
  // end of sample

  std::error_code restore(libraft::SnapshotReader& snapshot) override {
    notes_.clear();
    libraft::SnapshotScanner from(snapshot);
    const auto format = from.word('\n', 100);
    if (!format) return format.error();
    if (*format != "notes 1") return libraft::errc::unsupported_version;
    while (from.remaining() > 0) {
      const auto name_size = from.number(' ');
      if (!name_size) return name_size.error();
      const auto version = from.number(' ');
      if (!version) return version.error();
      const auto text_size = from.number('\n');
      if (!text_size) return text_size.error();
      const auto name = from.bytes(*name_size);
      if (!name) return name.error();
      auto& note = notes_[std::string(*name)];  // the next read invalidates `name`
      const auto text = from.bytes(*text_size);
      if (!text) return text.error();
      note = std::make_shared<const Note>(Note{*version, std::string(*text)});
    }
    return {};
  }

  [[nodiscard]] bool holds_the_same_as(const NoteKeeper& other) const {
    const auto same = [](const auto& a, const auto& b) { return a.first == b.first && *a.second == *b.second; };
    return std::equal(notes_.begin(), notes_.end(), other.notes_.begin(), other.notes_.end(), same);
  }

 private:
  static std::pair<std::string_view, std::string_view> split(std::string_view text) {
    const auto space = std::min(text.find(' '), text.size());
    return {text.substr(0, space), text.substr(std::min(space + 1, text.size()))};
  }

  Notes notes_;
};

// Plays the role of a database: commit() makes a transaction durable.
struct Table {
  std::vector<std::string> events;
  libraft::LogIndex applied;
};
class Transaction {
 public:
  explicit Transaction(Table& table) : table_(table), changed_(table) {}
  void add(std::string_view event) { changed_.events.emplace_back(event); }
  void replace_all(std::vector<std::string> events) { changed_.events = std::move(events); }
  void set_applied(libraft::LogIndex index) { changed_.applied = index; }
  void commit() { table_ = std::move(changed_); }

 private:
  Table& table_;
  Table changed_;
};

class Journal final : public libraft::StateMachine {
 public:
  explicit Journal(Table& table) : table_(table) {}

  // sample: durable
  void apply(libraft::ApplyBatch& batch) override {
    Transaction transaction(table_);
    for (libraft::AppliedCommand& command : batch) {
      transaction.add(command.command());
      command.reply("written");
    }
    transaction.set_applied(batch.last().index);  // in the same transaction as the data
    transaction.commit();                         // throws an exception on failure; the node then fails
  }

  std::optional<libraft::LogIndex> durable_index() const override { return table_.applied; }

  std::error_code restore(libraft::SnapshotReader& snapshot) override {
    const auto events = events_in(snapshot);
    if (!events) return events.error();
    Transaction transaction(table_);
    transaction.replace_all(*events);
    transaction.set_applied(snapshot.meta().last.index);
    transaction.commit();
    return {};
  }
  // end of sample

  std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override {
    std::string text;
    for (const std::string& event : table_.events) text += std::to_string(event.size()) + ' ' + event;
    return libraft::snapshot_of(libraft::Bytes(std::move(text)));
  }

 private:
  static libraft::Result<std::vector<std::string>> events_in(libraft::SnapshotReader& snapshot) {
    std::vector<std::string> events;
    for (libraft::SnapshotScanner from(snapshot); from.remaining() > 0;) {
      const auto size = from.number(' ');
      if (!size) return size.error();
      const auto event = from.bytes(*size);
      if (!event) return event.error();
      events.emplace_back(*event);
    }
    return events;
  }

  Table& table_;
};

// A snapshot in memory. Tests save to it and restore from it.
class MemorySnapshot final : public libraft::SnapshotSink, public libraft::SnapshotReader {
 public:
  std::error_code write(std::string_view bytes) override {
    bytes_ += bytes;
    meta_.size = bytes_.size();
    return {};
  }
  const libraft::SnapshotMeta& meta() const override { return meta_; }
  libraft::Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
    return bytes_.copy(into.data(), into.size(), offset);
  }

 private:
  std::string bytes_;
  libraft::SnapshotMeta meta_;
};

bool survives_a_snapshot(NoteKeeper& original) {
  MemorySnapshot snapshot;
  const auto task = original.begin_snapshot();
  original.execute("put later this is not in it", {{100}, {1}});
  if (task->save(snapshot, libraft::StopFlag())) return false;

  NoteKeeper copy;
  copy.execute("put old gone after restore", {{1}, {1}});
  if (copy.restore(snapshot)) return false;
  original.execute("remove later", {{101}, {1}});
  return copy.holds_the_same_as(original);
}

bool saves_the_captured_pairs() {
  libraft::CopyOnWriteMap map;
  map.put({"a", "old"});
  PairsSnapshot task(map.capture());
  map.put({"a", "new"});
  MemorySnapshot snapshot;
  if (task.save(snapshot, libraft::StopFlag())) return false;
  return libraft::read_all(snapshot, 100).value().view() == "pairs 1\n1 3\naold";
}

bool ends_equal(std::uint64_t seed) {
  SimulationOptions options;
  options.seed = seed;
  options.loss_ppm = 50'000;  // one message in twenty
  options.duplication_ppm = 50'000;
  options.core.snapshot_after_entries = 20;  // small, so that the nodes take, send and restore snapshots
  options.core.trailing_entries = 5;

  std::map<libraft::NodeId, NoteKeeper*> keepers;
  const auto make_keeper = [&](libraft::NodeId id) {
    auto keeper = std::make_unique<NoteKeeper>();
    keepers[id] = keeper.get();
    return keeper;
  };
  Simulation cluster(options, make_keeper, libraft::memory_storages());
  cluster.start_all();

  int stored = 0;
  for (std::uint64_t round = 0; round < 200; ++round) {
    const libraft::NodeId victim{1 + (seed + round) % 3};
    if (round % 20 == 5) cluster.crash(victim);
    if (round % 20 == 15) cluster.start_all();
    const std::string note = "put note" + std::to_string(round % 7) + " text of round " + std::to_string(round);
    if (const auto leader = cluster.leader(); leader != libraft::NodeId{}) {
      cluster.propose(leader, libraft::Bytes(note), {},
                      [&](std::error_code error, const libraft::Applied&) { stored += error ? 0 : 1; });
    }
    cluster.run_for(300ms);
  }

  cluster.set_network(0, 0);
  cluster.start_all();
  const auto is_settled = [&] {
    const auto end = cluster.status({1}).applied;
    return cluster.leader() != libraft::NodeId{} && end == cluster.status({2}).applied &&
           end == cluster.status({3}).applied && end == cluster.status(cluster.leader()).log_last.index;
  };
  return cluster.run_until(is_settled, 60s) && stored > 100 && keepers[{1}]->holds_the_same_as(*keepers[{2}]) &&
         keepers[{1}]->holds_the_same_as(*keepers[{3}]);
}

// A state machine that keeps its state on disk itself writes each event once, although nodes crash.
bool writes_each_event_once() {
  SimulationOptions options;
  options.core.snapshot_after_entries = 10;
  std::map<libraft::NodeId, Table> tables;
  const auto make_journal = [&](libraft::NodeId id) { return std::make_unique<Journal>(tables[id]); };
  Simulation cluster(options, make_journal, libraft::memory_storages());
  cluster.start_all();
  for (std::uint64_t round = 0; round < 60; ++round) {
    if (round % 15 == 5) cluster.crash({1 + round % 3});
    if (round % 15 == 10) cluster.start_all();
    if (const auto leader = cluster.leader(); leader != libraft::NodeId{}) {
      cluster.propose(leader, libraft::Bytes("event" + std::to_string(round)), {}, [](std::error_code, const auto&) {});
    }
    cluster.run_for(300ms);
  }
  cluster.start_all();
  cluster.run_for(30s);
  std::vector<std::string> sorted = tables[{1}].events;
  std::sort(sorted.begin(), sorted.end());
  return sorted.size() > 30 && std::adjacent_find(sorted.begin(), sorted.end()) == sorted.end() &&
         tables[{1}].events == tables[{2}].events && tables[{1}].events == tables[{3}].events;
}

bool check(const char* what, bool holds) {
  std::cout << what << (holds ? ": yes\n" : ": NO\n");
  return holds;
}

}  // namespace

int main() {
  NoteKeeper keeper;
  bool is_good = check("a put is answered with its version", keeper.execute("put a b c", {{7}, {1}}) == "7");
  is_good &= check("a mistake is answered, not thrown", keeper.execute("nonsense", {{8}, {1}}) == "no name");
  is_good &= check("a query finds it", keeper.query("a").value().view() == "7 b c");
  is_good &= check("an empty query is refused", keeper.query("").error() == libraft::errc::bad_query);
  is_good &= check("a snapshot holds what it was captured with", survives_a_snapshot(keeper));
  is_good &= check("so does that of a CopyOnWriteMap", saves_the_captured_pairs());
  libraft::CopyOnWriteMap map;
  for (const char* key : {"a", "b1", "b2", "c"}) map.put({key, ""});
  is_good &= check("a scan finds the keys with its prefix",
                   keys_with_prefix(map, "b") == std::vector<std::string>{"b1", "b2"});
  for (std::uint64_t seed = 1; seed <= 5; ++seed) is_good &= check("the nodes end equal", ends_equal(seed));
  is_good &= check("a durable machine gets each event once", writes_each_event_once());
  return is_good ? EXIT_SUCCESS : EXIT_FAILURE;
}
