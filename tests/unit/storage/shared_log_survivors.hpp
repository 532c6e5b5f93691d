// Survivors: the groups of a shared log that starts on damaged files.
#pragma once

#include "shared_log_fixture.hpp"
#include "wal_fixture.hpp"

#include <libraft/salvage.hpp>

#include "storage/segment/salvage.hpp"
#include "storage/segment/superblock.hpp"

namespace libraft::test::shared_logs {

inline std::string text_of(std::uint64_t group, std::uint64_t index) {
  return "<" + std::to_string(group) + ":" + std::to_string(index) + ">";
}

/// What the groups have reported after a start.
struct Findings {
  std::map<std::uint64_t, std::vector<IndexRange>> unreadable;
  std::map<std::uint64_t, LogLoss> losses;
};

struct Survivors : Groups {
  /// By default, a segment has room for 19 writes of one page.
  explicit Survivors(std::uint64_t segment_bytes = 80u << 10) : Groups(segment_bytes) {
    options.files = &files;
    may_be_damaged = true;
    open();
  }
  ~Survivors() { close(); }
  Survivors(const Survivors&) = delete;
  Survivors& operator=(const Survivors&) = delete;

  void append(std::uint64_t group, std::uint64_t term, std::size_t bytes = 100) {
    const std::uint64_t index = models[group].last().index.value + 1;
    run(group, Do().entry(testkit::sample_entry(index, term, text_of(group, index) + std::string(bytes, '.'))));
  }
  /// Gives the groups 1 and 2 a vote and an entry of term 1, which the mark has.
  void begin_with_votes() {
    for (const std::uint64_t group : {1u, 2u}) {
      run(group, Do().format());
      append(group, 1);
      run(group, Do().hard_state(2, NodeId{group}));
    }
  }
  /// Leaves three segments with each kind of record. The last writes are behind the mark.
  void write_history() {
    for (const std::uint64_t group : {1u, 2u, 3u, 4u, 5u}) {
      run(group, Do().format());
      run(group, Do().hard_state(1, NodeId{group}).entries(1, 4, 1));
    }
    run(5, Do().memo("of an idle group"));
    run(1, Do().hard_state(2, NodeId{3}).truncate(3).entries(3, 8, 2));
    run(2, Do().snapshot(3, 1, "at 3").start(2, 1));
    REQUIRE(!remove(3));
    REQUIRE(!remove(4));
    run(4, Do().format());
    run(4, Do().hard_state(7, std::nullopt).entries(1, 2, 7));
    run(2, Do().hard_state(3, NodeId{2}));
    for (int i = 0; i < 2; ++i) append(1, 2, 52'000);
    run(1, Do().hard_state(3, NodeId{2}));
    for (int i = 0; i < 2; ++i) {
      append(1, 2);
      append(2, 3);
    }
    REQUIRE(segments().size() >= 3);
  }

  [[nodiscard]] std::vector<RecordPlace> records() {
    std::vector<RecordPlace> found;
    for (const std::string& path : segments()) {
      const auto note = [&](const storage::Place& place, const storage::Record& record) {
        found.push_back({path, place.offset, record.bytes});
        return Expected<>{};
      };
      REQUIRE(storage::visit_intact_records({&disk, "data"}, std::stoull(path.substr(5)), note).has_value());
    }
    return found;
  }
  [[nodiscard]] storage::Superblock mark() const {
    const std::string bytes = *disk.contents(kMarkPaths[0]);
    return *storage::decode_superblock_file(bytes.substr(0, storage::superblock_file_bytes(bytes))).value().current;
  }

  /// Requires that no group has forgotten a vote, or an entry without saying so, and that all it reads is right.
  Findings examine() {
    Findings findings;
    std::vector<GroupId> expected;
    for (const auto& [group, model] : models) {
      INFO("group " << group);
      expected.push_back({group});
      const std::error_code refusal = (*this)[group].open().error();
      Salvage& salvage = *(*this)[group].salvage().value();
      const Damage& damage = salvage.damage();
      const RecoveredState& state = damage.state;
      const RecoveredState whole = *model.expected().recovered;
      REQUIRE(refusal == (damage.unreadable.empty() ? std::error_code{} : make_error_code(errc::corrupt_data)));
      REQUIRE(state.identity == whole.identity);
      REQUIRE(state.hard_state == whole.hard_state);
      REQUIRE(state.memo == whole.memo);
      REQUIRE(state.start == whole.start);
      REQUIRE(state.last <= whole.last);
      REQUIRE((state.last == whole.last || state.loss.last == whole.last || state.loss.is_suspected));
      if (state.last == whole.last) REQUIRE(state.term_runs == whole.term_runs);
      if (state.last == whole.last && damage.unreadable.empty()) REQUIRE(state.configurations == whole.configurations);
      for (const Entry& entry : model.entries()) {
        const LogIndex index = entry.id.index;
        const auto has_index = [index](const IndexRange& hole) { return hole.first <= index && index <= hole.last; };
        if (index > state.last.index || std::any_of(damage.unreadable.begin(), damage.unreadable.end(), has_index))
          continue;
        REQUIRE(salvage.read(index, index, 1).value() == std::vector{entry});
      }
      if (!damage.unreadable.empty()) findings.unreadable[group] = damage.unreadable;
      if (state.loss != LogLoss{}) findings.losses[group] = state.loss;
    }
    REQUIRE(log->groups() == expected);
    return findings;
  }

  /// Gives each group what it lacks, as its peers would. The next start must find a whole log.
  void repair() {
    for (const auto& [group, model] : models) {
      INFO("group " << group);
      Storage& storage = (*this)[group];
      Salvage& salvage = *storage.salvage().value();
      const Damage damage = salvage.damage();
      const auto end = model.entries().begin() +
                       static_cast<std::ptrdiff_t>(damage.state.last.index.value - model.start().index.value);
      std::vector<Entry> entries(model.entries().begin(), end);
      const auto next_entries = [&entries]() -> Result<std::vector<Entry>> { return std::exchange(entries, {}); };
      if (!damage.unreadable.empty())
        REQUIRE(!salvage.rebuild({nullptr, model.start(), next_entries, damage.state.loss}));
      REQUIRE(storage.open());
      const std::vector<Entry> rest(end, model.entries().end());
      REQUIRE(!storage.write({std::nullopt, std::nullopt, std::nullopt, rest}));
    }
    for (int i = 0; i < 4; ++i) run(models.begin()->first, Do().idle());
    crash(0);
    open();
    REQUIRE(log->error_detail().empty());
    verify();
  }

  /// Starts on the damaged files, twice, and repairs them. Then brings `whole` back.
  Findings survive(const testkit::DiskImage& whole) {
    open();
    Findings findings = examine();
    crash(0);
    open();
    const Findings again = examine();
    REQUIRE(again.unreadable == findings.unreadable);
    REQUIRE(again.losses == findings.losses);
    repair();
    close();
    disk.restore(whole);
    return findings;
  }

  void require_refusal(const std::string& detail) {
    const testkit::DiskDigest before = disk.digest();
    CHECK(try_open() == errc::corrupt_data);
    INFO(log->error_detail());
    CHECK(mentions(log->error_detail(), detail));
    close();
    CHECK(disk.digest() == before);
  }

  BadSectors files{disk};
};

}  // namespace libraft::test::shared_logs
