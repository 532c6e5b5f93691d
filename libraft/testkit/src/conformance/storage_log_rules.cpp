// Rules for appending, truncating, compacting and reading entries.
#include <libraft/error.hpp>

#include <thread>

#include "conformance/storage_trial.hpp"

namespace libraft::testkit {
namespace {

void entries_come_back_as_written(StorageTrial& t) {
  t.append(1, 24, 1);
  t.verify("after 24 entries of many kinds of content");
}

void batches_continue_the_log(StorageTrial& t) {
  t.append(1, 1, 1);
  t.append(2, 4, 1);
  t.append(5, 5, 3);
  t.verify_open("after three batches");
  t.reopen("after three batches");
  t.append(6, 7, 4);
  t.verify("after another one");
}

void term_runs_name_the_last_entry_of_each_term(StorageTrial& t) {
  t.run(Do().entries(1, 1, 2).entries(2, 5, 3).entries(6, 6, 7).entries(7, 9, 8), "appending entries of four terms");
  t.reopen("with four terms");
  t.append(10, 10, 8);
  t.append(11, 11, 20);
  t.reopen("when a run was continued and another begun");
  t.run(Do().truncate(9), "truncating within a run");
  t.reopen("when a run was cut");
  t.run(Do().truncate(6).entries(6, 8, 30), "overwriting two runs");
  t.reopen("when two runs were overwritten");
}

void configurations_follow_the_log(StorageTrial& t) {
  t.run(Do().configurations(1, 2, 1).entry(sample_entry(3, 1, "a command")).configurations(4, 5, 1),
        "appending four configurations");
  t.reopen("with four configurations");
  t.run(Do().truncate(5), "truncating the newest configuration");
  t.reopen("when the newest configuration was truncated");
  t.run(Do().truncate(2).configurations(2, 2, 2), "replacing configurations");
  t.reopen("when configurations were replaced");
  t.run(Do().truncate(1), "truncating all configurations");
  t.reopen("when only the first members are left");
}

void truncation_drops_the_suffix(StorageTrial& t) {
  t.append(1, 9, 1);
  t.run(Do().truncate(10), "truncating from one past the end");
  t.verify_open("after truncating nothing");
  t.run(Do().truncate(9), "truncating the last entry");
  t.verify_open("after truncating the last entry");
  t.run(Do().truncate(4), "truncating from the middle");
  t.verify("after truncating from the middle");
  t.append(4, 6, 2);
  t.verify("after appending where the log was cut");
  t.run(Do().truncate(1), "truncating all");
  t.verify("after truncating all");
  t.append(1, 2, 5);
  t.verify("after beginning again");
}

void a_truncation_and_its_replacement_are_one_batch(StorageTrial& t) {
  t.append(1, 6, 1);
  t.run(Do().hard_state(2, std::nullopt).truncate(3).entries(3, 4, 2), "replacing four entries by two");
  t.verify("after replacing four entries by two");
  t.run(Do().truncate(2).entries(2, 9, 3), "replacing three entries by eight");
  t.verify("after replacing three entries by eight");
}

void the_start_moves_within_the_log(StorageTrial& t) {
  t.append(1, 5, 1);
  t.append(6, 10, 2);
  t.run(Do().snapshot(8, 2, "state at 8"), "publishing a snapshot at 8");
  t.run(Do().start(3, 1), "moving the start to 3");
  t.verify("with the start at 3");
  require_error(t.storage->read({3}, {6}, 1000).error(), errc::compacted, "read() from the start");
  require_error(t.storage->read({2}, {2}, 1000).error(), errc::compacted, "read() below the start");
  t.run(Do().start(8, 2), "moving the start to 8");
  t.verify("with the start at 8");
  t.append(11, 12, 3);
  t.verify("when the log grew on");
  t.run(Do().truncate(9).entries(9, 9, 4), "truncating down to the start");
  t.verify("when the log was cut down to the start");
}

void the_start_moves_to_the_end(StorageTrial& t) {
  t.append(1, 5, 1);
  t.run(Do().snapshot(5, 1, "state at 5").start(5, 1), "compacting the whole log");
  t.verify("when the whole log is compacted");
  t.append(6, 7, 2);
  t.verify("when the log grew on");
}

void the_start_moves_beyond_the_end(StorageTrial& t) {
  t.append(1, 5, 1);
  t.run(Do().snapshot(100, 7, "state at 100"), "publishing a snapshot at 100");
  t.verify("with a snapshot beyond the log");
  t.run(Do().start(100, 7), "moving the start to 100");
  t.verify("with the start beyond the old end");
  t.run(Do().hard_state(8, std::nullopt).entries(101, 103, 8), "appending after the new start");
  t.verify("when the log grew on");
}

void the_parts_of_a_batch_take_effect_in_order(StorageTrial& t) {
  t.append(1, 10, 1);
  t.run(Do().snapshot(6, 1, "state at 6"), "publishing a snapshot at 6");
  t.run(Do().hard_state(5, NodeId{3}).truncate(8).start(6, 1).entries(8, 9, 5), "a batch of all four parts");
  t.verify("after a batch of all four parts");
  t.run(Do().snapshot(50, 9, "state at 50"), "publishing a snapshot at 50");
  t.run(Do().hard_state(9, std::nullopt).truncate(7).start(50, 9).entries(51, 52, 9), "a start beyond a cut log");
  t.verify("after a start beyond a cut log");
}

void reading_stops_at_its_limit(StorageTrial& t) {
  t.run(Do().entry(sample_entry(1, 1, std::string(100, 'a')))
            .entry(sample_entry(2, 1, std::string(200, 'b')))
            .entry(sample_entry(3, 1, std::string(300, 'c'))),
        "appending entries of 100, 200 and 300 bytes");
  const std::size_t one = 100 + kEntryOverheadBytes;
  const std::size_t two = one + 200 + kEntryOverheadBytes;
  const std::size_t three = two + 300 + kEntryOverheadBytes;
  struct Case {
    std::uint64_t first, last;
    std::size_t bytes_max, count;
  };
  const std::vector<Case> cases{{1, 3, 0, 1},         {1, 3, one, 1},   {1, 3, two - 1, 1},  {1, 3, two, 2},
                                {1, 3, three - 1, 2}, {1, 3, three, 3}, {1, 3, SIZE_MAX, 3}, {1, 2, SIZE_MAX, 2},
                                {2, 2, SIZE_MAX, 1},  {3, 3, 0, 1},     {2, 3, 1, 1}};
  for (const Case& c : cases) {
    const std::string call =
        "read(" + std::to_string(c.first) + ", " + std::to_string(c.last) + ", " + std::to_string(c.bytes_max) + ")";
    const auto entries = t.storage->read({c.first}, {c.last}, c.bytes_max);
    require_success(entries.error(), call);
    require(entries->size() == c.count, call + " should return " + std::to_string(c.count) + " entries, but returns " +
                                            std::to_string(entries->size()) + ".");
    for (std::size_t i = 0; i < entries->size(); ++i)
      require((*entries)[i] == t.model.entries()[c.first - 1 + i], call + " returns an altered entry.");
  }
}

void reading_outside_the_log_is_an_error(StorageTrial& t) {
  require_error(t.storage->read({1}, {1}, 1).error(), errc::unavailable, "read() from an empty log");
  t.append(1, 5, 1);
  require_error(t.storage->read({6}, {6}, 1).error(), errc::unavailable, "read() just beyond the end");
  require_error(t.storage->read({9}, {12}, 1).error(), errc::unavailable, "read() far beyond the end");
  t.run(Do().truncate(4), "truncating from 4");
  require_error(t.storage->read({4}, {4}, 1).error(), errc::unavailable, "read() of a truncated entry");
  t.run(Do().snapshot(3, 1, "s").start(2, 1), "compacting to 2");
  require_error(t.storage->read({2}, {3}, 1).error(), errc::compacted, "read() at the start");
  require_error(t.storage->read({1}, {1}, 1).error(), errc::compacted, "read() below the start");
  require_success(t.storage->read({3}, {3}, 1).error(), "read() of the first entry kept");
  t.verify_open("after errors");
}

void large_entries_are_kept(StorageTrial& t) {
  t.run(Do().entry(sample_entry(1, 1, std::string(1u << 20, '\0'))), "writing 1 MiB of NULs");
  t.run(Do().entry(sample_entry(2, 1, std::string(1u << 20, '\xff')))
            .entry(sample_entry(3, 1, std::string(1u << 20, '"')))
            .entry(sample_entry(4, 1, "small")),
        "writing two entries of 1 MiB and a small one at once");
  t.verify("with entries of 1 MiB");
  t.run(Do().truncate(3), "truncating a large entry");
  t.reopen("when a large entry was truncated");
}

void many_batches_are_kept(StorageTrial& t) {
  for (std::uint64_t index = 1; index <= 300; ++index) t.append(index, index, 1 + index / 50);
  t.verify("after 300 batches");
}

/// Performs `command(index)` for a range of indexes, while a thread reads the `durable` entries again and again.
void read_beside(StorageTrial& t, const std::vector<Entry>& durable, std::uint64_t first, std::uint64_t last,
                 StorageCommand (*command)(std::uint64_t)) {
  std::string problem;
  {
    const std::jthread reader([&](const std::stop_token& done) {
      do {
        const auto entries = t.storage->read(durable.front().id.index, durable.back().id.index, SIZE_MAX);
        if (!entries) problem = "read() in parallel with write() failed: " + entries.error().message();
        if (entries && *entries != durable) problem = "read() in parallel with write() returns altered entries.";
      } while (problem.empty() && !done.stop_requested());
    });
    for (std::uint64_t index = first; index <= last; ++index) t.run(command(index), "write() in parallel with read()");
  }
  require(problem.empty(), problem);
  t.verify("after reading beside writing");
}

void reading_may_run_beside_writing(StorageTrial& t) {
  t.append(1, 10, 1);
  read_beside(t, sample_entries(1, 10, 1), 11, 60,
              [](std::uint64_t i) -> StorageCommand { return Do().entries(i, i, 1); });
}

void reading_may_run_beside_compaction(StorageTrial& t) {
  t.append(1, 60, 1);
  t.run(Do().snapshot(50, 1, "state at 50"), "publishing a snapshot at 50");
  read_beside(t, sample_entries(51, 60, 1), 1, 50, [](std::uint64_t i) -> StorageCommand { return Do().start(i, 1); });
}

}  // namespace

std::vector<StorageRule> storage_log_rules() {
  return {
      {"entries are read back unchanged", entries_come_back_as_written},
      {"each batch continues the log", batches_continue_the_log},
      {"many small batches are stored", many_batches_are_kept},
      {"term_runs has the last entry of each term", term_runs_name_the_last_entry_of_each_term},
      {"open() returns the first members and each configuration in the log", configurations_follow_the_log},
      {"truncate_from removes an entry and all after it", truncation_drops_the_suffix},
      {"one batch can replace entries", a_truncation_and_its_replacement_are_one_batch},
      {"new_start within the log removes the entries up to it", the_start_moves_within_the_log},
      {"new_start at the end empties the log", the_start_moves_to_the_end},
      {"new_start beyond the end empties the log, which continues there", the_start_moves_beyond_the_end},
      {"the parts of a batch take effect in the documented order", the_parts_of_a_batch_take_effect_in_order},
      {"read() respects its limit, but returns at least one entry", reading_stops_at_its_limit},
      {"read() returns compacted before the log and unavailable after it", reading_outside_the_log_is_an_error},
      {"entries of 1 MiB are stored", large_entries_are_kept},
      {"read() may run in parallel with write()", reading_may_run_beside_writing},
      {"read() may run in parallel with a write() that compacts the log", reading_may_run_beside_compaction},
  };
}

}  // namespace libraft::testkit
