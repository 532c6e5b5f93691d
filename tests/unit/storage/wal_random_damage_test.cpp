// Writes random histories to the durable storage, damages its files, and compares open() and salvage() with a model.
#include "packed_log.hpp"
#include "support/effort.hpp"
#include "wal_fixture.hpp"

#include <random>
#include <set>

namespace libraft::test {
namespace {

using Catch::Matchers::Equals;

/// How the storage ended.
enum class Ending { closed, crashed, stale_marks, no_marks };

class DamageTrial {
 public:
  explicit DamageTrial(std::uint64_t seed)
      : random_(seed), ending_(static_cast<Ending>(seed % 4)), is_packed_(seed / 4 % 2 == 1) {}

  void run() {
    write_history();
    if (is_packed_) pack_log(wal_.disk);
    const auto places = wal_.entry_places();
    std::map<std::string, std::string> intact;
    for (const std::string& path : wal_.disk.paths()) intact[path] = *wal_.disk.contents(path);
    for (std::uint64_t count = 1 + below(3); count > 0; --count) damage();

    const auto is_intact = [&](const RecordPlace& place) {
      const auto now = wal_.disk.contents(place.path);
      const auto bad = wal_.files.offsets.find(place.path);
      const bool is_bad = bad != wal_.files.offsets.end() && bad->second < place.offset + place.bytes &&
                          place.offset < bad->second + BadSectors::kBytes;
      return !is_bad && now && now->size() >= place.offset + place.bytes &&
             now->compare(place.offset, place.bytes, intact[place.path], place.offset, place.bytes) == 0;
    };
    for (const auto& [index, place] : places) {
      if (is_intact(place)) intact_entries_.insert(index);
    }
    for (const std::string& path : kMarkPaths) {
      if (intact.contains(path) && is_intact({path, 0, intact[path].find_last_not_of('\0') + 1})) has_mark_ = true;
    }
    has_snapshot_ = wal_.model.snapshot() && is_intact({"data/snapshot", 0, intact["data/snapshot"].size()});
    check();
  }

 private:
  std::uint64_t below(std::uint64_t end) { return random_() % end; }

  void write_history() {
    wal_.run(testkit::Do().hard_state(term_, std::nullopt));
    WalBench::MarkCopies stale = wal_.marks();
    for (std::uint64_t steps = 3 + below(40); steps > 0; --steps) {
      step();
      if (below(15) == 0) stale = wal_.marks();
    }
    if (ending_ == Ending::closed) wal_.storage->close();
    wal_.crash();
    if (ending_ == Ending::stale_marks) wal_.put_marks(stale);
    if (ending_ != Ending::no_marks) return;
    for (const std::string& path : kMarkPaths) wal_.remove(path);
  }

  void step() {
    const std::uint64_t covered = wal_.model.snapshot() ? wal_.model.snapshot()->meta.last.index.value : 0;
    const std::uint64_t start = wal_.model.start().index.value;
    LogId last = wal_.model.last();
    const std::uint64_t uncovered = last.index.value - covered;
    testkit::Do command;
    const std::uint64_t choice = below(20);
    if (choice < 4) {
      command.hard_state(++term_, choice < 2 ? std::optional(NodeId{3}) : std::nullopt);
      if (choice % 2 == 0 && uncovered > 0) {
        last = id_at(covered + below(uncovered));
        command.truncate(last.index.value + 1);
      }
    } else if (choice < 6 && uncovered > 0) {
      const LogId taken = id_at(covered + 1 + below(uncovered));
      const LogId kept = id_at(start + below(taken.index.value - start + 1));
      command.snapshot(taken.index.value, taken.term.value, std::string(below(1500), 's'));
      command.start(kept.index.value, kept.term.value);
    } else if (choice == 6 && below(3) == 0) {
      last = {{last.index.value + 1 + below(5)}, {++term_}};
      command.snapshot(last.index.value, term_, "installed").hard_state(term_, std::nullopt).truncate(start + 1);
      command.start(last.index.value, term_);
    } else if (choice == 7) {
      for (int i = 0; i < 2; ++i) REQUIRE_FALSE(wal_.storage->tend());
    }
    for (std::uint64_t count = below(5); count > 0; --count) {
      const std::uint64_t index = last.index.value + 1;
      const Entry entry = below(8) == 0 ? testkit::configuration_entry(index, term_)
                                        : testkit::sample_entry(index, term_, std::string(below(600), 'c'));
      written_[entry.id] = {entry, std::exchange(last, entry.id)};
      command.entry(entry);
    }
    wal_.run(command);
  }

  [[nodiscard]] LogId id_at(std::uint64_t index) const {
    const LogId start = wal_.model.start();
    return index == start.index.value ? start : wal_.model.entries().at(index - start.index.value - 1).id;
  }

  void damage() {
    std::vector<std::string> paths = wal_.disk.paths();
    std::erase_if(paths, [&](const std::string& path) { return wal_.disk.contents(path)->empty(); });
    if (paths.empty()) return;
    const std::string path = paths[below(paths.size())];
    const std::string contents = *wal_.disk.contents(path);
    std::uint64_t at = below(std::min(contents.size(), contents.find_last_not_of('\0') + 50));
    if (!is_packed_ && below(2) == 0) at = at / 4096 * 4096 + at % 1024;  // most of a page is padding
    const std::uint64_t sector = at / BadSectors::kBytes * BadSectors::kBytes;
    const std::uint64_t page = std::min<std::uint64_t>(BadSectors::kBytes << below(3), contents.size() - sector);
    const std::uint64_t choice = below(20);
    if (choice < 7) {
      wal_.flip(path, choice == 0 ? at % 200 : at);
    } else if (choice < 12) {
      wal_.disk.overwrite(path, sector, std::string(page, choice == 7 ? '?' : '\0'));
    } else if (choice < 14) {
      wal_.disk.put(path, contents.substr(0, at));
    } else if (choice < 17) {
      wal_.files.offsets[path] = sector;
    } else if (choice < 19) {
      wal_.remove(path);
    } else {
      for (const std::string& each : paths) {
        if (each.ends_with(".wal")) wal_.remove(each);
      }
    }
  }

  void check() {
    const testkit::DiskImage damaged = wal_.disk.image();
    const auto bad_sectors = wal_.files.offsets;
    const auto opened = wal_.storage->open();
    REQUIRE((opened || opened.error() == errc::corrupt_data));
    if (opened && has_mark_ && ending_ == Ending::closed) REQUIRE((*opened)->last == wal_.model.last());
    wal_.crash();
    wal_.disk.restore(damaged);
    wal_.files.offsets = bad_sectors;

    const auto digest = wal_.disk.digest();
    const auto salvaged = wal_.storage->salvage();
    if (!has_mark_ && salvaged.error() == errc::corrupt_data) return;
    REQUIRE(salvaged);
    Salvage& salvage = **salvaged;
    INFO(salvage.damage().description);
    REQUIRE(wal_.disk.digest() == digest);
    check_entries(salvage);
    check_state(salvage.damage().state);

    const HardState hard_state = salvage.damage().state.hard_state;
    REQUIRE_FALSE(salvage.rebuild(wal_.contents(salvage)));
    wal_.crash(random_());
    wal_.model.apply(testkit::Do().hard_state(hard_state.term.value, hard_state.vote));
    REQUIRE_THAT(wal_.difference(), Equals(""));
  }

  /// Whatever is damaged, the log is one that the storage once had, and each of its intact entries is readable.
  void check_entries(Salvage& salvage) {
    const Damage& damage = salvage.damage();
    LogId before = damage.state.start;
    std::vector<IndexRange> unreadable;
    for (const LogId& run : damage.state.term_runs) {
      for (LogId id{next(before.index), run.term}; id.index <= run.index; id.index = next(id.index)) {
        CAPTURE(id.index.value, id.term.value);
        REQUIRE(written_.contains(id));
        REQUIRE(written_.at(id).before == std::exchange(before, id));
        const bool is_current =
            id.index > wal_.model.start().index && id.index <= wal_.model.last().index && id_at(id.index.value) == id;
        if (is_marked()) REQUIRE((is_current || id.index <= wal_.model.start().index));
        const auto read = salvage.read(id.index, damage.state.last.index, 1);
        if (read) {
          REQUIRE(*read == std::vector{written_.at(id).entry});
          continue;
        }
        REQUIRE(read.error() == errc::corrupt_data);
        if (is_current && is_marked()) REQUIRE_FALSE(intact_entries_.contains(id.index.value));
        if (unreadable.empty() || next(unreadable.back().last) != id.index) unreadable.push_back({id.index, {}});
        unreadable.back().last = id.index;
      }
    }
    REQUIRE(before == damage.state.last);
    REQUIRE(unreadable == damage.unreadable);
  }

  void check_state(const RecoveredState& state) {
    const RecoveredState expected = *wal_.model.expected().recovered;
    REQUIRE(state.identity == expected.identity);
    REQUIRE(state.snapshot == (has_snapshot_ ? expected.snapshot : std::nullopt));
    REQUIRE_FALSE(state.configurations.empty());
    if (is_marked()) REQUIRE(state.hard_state == expected.hard_state);
    if (!wal_.model.entries().empty() && intact_entries_.contains(expected.last.index.value)) {
      REQUIRE((std::max(state.last, state.loss.last) >= expected.last || state.loss.is_suspected));
    }
    if (!has_mark_ || ending_ != Ending::closed) return;
    REQUIRE(state.start == expected.start);
    REQUIRE(state.term_runs == expected.term_runs);
    REQUIRE(state.loss.last == LogId{});
    if (state.snapshot == expected.snapshot) REQUIRE(state.configurations == expected.configurations);
  }

  /// True if a mark is left that this release has kept up to date.
  [[nodiscard]] bool is_marked() const { return has_mark_ && ending_ != Ending::stale_marks; }

  struct Written {
    Entry entry;
    LogId before;
  };

  std::mt19937_64 random_;
  const Ending ending_;
  const bool is_packed_;
  WalBench wal_;
  std::uint64_t term_ = 1;
  std::map<LogId, Written> written_;
  std::set<std::uint64_t> intact_entries_;
  bool has_mark_ = false;
  bool has_snapshot_ = false;
};

}  // namespace

TEST_CASE("a salvage returns only entries of the log, and all that are intact, whatever is damaged") {
  for (std::uint64_t seed = 0; seed < (kIsSlowBuild ? 150 : 1500); ++seed) {
    CAPTURE(seed);
    DamageTrial(seed).run();
  }
}

}  // namespace libraft::test
