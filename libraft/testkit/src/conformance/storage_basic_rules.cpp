// Rules for open(), format(), locking, close() and the hard state.
#include <libraft/error.hpp>

#include <array>

#include "conformance/storage_trial.hpp"

namespace libraft::testkit {
namespace {

void open_tells_nullopt_until_format(StorageTrial& t) {
  for (int i = 0; i < 2; ++i) {
    const auto found = t.storage->open();
    require_success(found.error(), "open()");
    require(!*found, "open() should return nullopt before format().");
    t.storage->close();
    t.storage = t.medium.make();
  }
  t.begin();
}

void format_makes_an_empty_storage(StorageTrial& t) {
  t.verify("after format()");
}

void format_twice_is_refused(StorageTrial& t) {
  t.append(1, 3, 1);
  require_error(t.storage->format(sample_identity(), {}), errc::already_formatted, "format() in the same instance");
  t.reopen("after a second format()");
  const Identity another{{1}, {2}, {3}, {4}};
  require_error(t.storage->format(another, {}), errc::already_formatted, "format() after open() returned a state");
  t.verify("after a third format()");
}

void before_format_nothing_works(StorageTrial& t) {
  require_success(t.storage->open().error(), "open()");
  const StorageCommand append = Do().entries(1, 1, 1);
  require_error(t.storage->write(append.batch()), errc::not_formatted, "write() before format()");
  require(!t.storage->read({1}, {1}, 1), "read() before format() should fail.");
  require(!t.storage->newest_snapshot(), "newest_snapshot() before format() should fail.");
  t.storage->close();
  t.storage = t.medium.make();
  t.begin();
  t.verify("after all that");
}

void one_instance_at_a_time(StorageTrial& t) {
  t.append(1, 2, 1);
  {
    const auto second = t.medium.make();
    require_error(second->open().error(), errc::locked, "open() while another instance is open");
    require_error(second->open().error(), errc::locked, "open() once more");
    second->close();
  }
  t.append(3, 4, 1);
  t.storage->close();
  const auto second = t.medium.make();
  require_success(second->open().error(), "open() after the other instance was closed");
  require_error(t.storage->open().error(), errc::locked, "open() of the first instance while the second is open");
  second->close();
  t.reopen("after both instances were closed");
}

void destruction_closes(StorageTrial& t) {
  t.append(1, 2, 1);
  t.storage.reset();
  t.storage = t.medium.make();
  t.verify_closed("after an open instance was destroyed");
}

void close_at_any_time(StorageTrial& t) {
  t.storage->close();
  t.storage->close();
  t.begin();
  t.append(1, 2, 1);
  for (int i = 0; i < 2; ++i) {
    t.storage->close();
    t.storage->close();
    t.verify_closed("after close() of the same instance");
  }
  t.append(3, 3, 1);
  t.verify("after close() and open() of the same instance");
}

void hard_state_is_kept(StorageTrial& t) {
  const std::array<HardState, 5> states{HardState{{1}, std::nullopt}, HardState{{1}, NodeId{UINT64_MAX - 1}},
                                        HardState{{(std::uint64_t{1} << 53) + 1}, NodeId{(std::uint64_t{1} << 53) + 1}},
                                        HardState{{UINT64_MAX - 1}, std::nullopt},
                                        HardState{{UINT64_MAX - 1}, NodeId{1}}};
  for (const HardState& state : states) {
    t.run(Do().hard_state(state.term.value, state.vote), "writing a hard state");
    t.reopen("after term " + std::to_string(state.term.value));
  }
  t.append(1, 2, 5);
  t.reopen("after a batch without a hard state");
}

void an_empty_batch_changes_nothing(StorageTrial& t) {
  t.run(Do(), "writing an empty batch");
  t.append(1, 2, 1);
  t.run(Do(), "writing another empty batch");
  t.verify("after empty batches");
}

void the_memo_is_kept(StorageTrial& t) {
  if (t.storage->write_memo("") == std::errc::not_supported) return;
  std::string largest;
  while (largest.size() < (16u << 10)) largest.push_back(static_cast<char>(largest.size() % 251));
  for (const std::string& memo : {largest, std::string(), std::string(largest.size(), '\1'), std::string("\"a\"\n")}) {
    t.run(Do().memo(memo), "write_memo()");
    t.reopen("after a memo of " + std::to_string(memo.size()) + " bytes");
  }
  t.run(Do().hard_state(2, NodeId{3}).entries(1, 5, 2), "a write after a memo");
  t.run(Do().snapshot(4, 2, "at 4").start(4, 2), "a compaction after a memo");
  t.verify("after writes that followed a memo");
}

void a_cut_is_no_loss(StorageTrial& t) {
  for (const std::uint64_t from : {4u, 1u}) {
    t.append(t.model.last().index.value + 1, 6, 1);
    t.run(Do().idle(), "tend()");
    t.run(Do().truncate(from), "a truncation after tend()");
    t.storage->close();
    const auto found = t.storage->open();
    require_success(found.error(), "open() after a truncation");
    require(*found && (*found)->loss == LogLoss{}, "open() reports a loss after a truncation and close().");
    t.verify("after a truncation");
  }
}

}  // namespace

std::vector<StorageRule> storage_basic_rules() {
  return {
      {"open() returns nullopt until the storage is formatted", open_tells_nullopt_until_format, Start::closed},
      {"format() creates an empty storage with its identity and first configuration", format_makes_an_empty_storage},
      {"format() refuses a formatted storage and does not change it", format_twice_is_refused},
      {"reads and writes fail before format()", before_format_nothing_works, Start::closed},
      {"only one instance can be open at a time", one_instance_at_a_time},
      {"the destructor closes an open storage", destruction_closes},
      {"close() may be called at any time and twice, and open() works afterwards", close_at_any_time, Start::closed},
      {"the newest hard state is stored exactly", hard_state_is_kept},
      {"an empty batch changes nothing", an_empty_batch_changes_nothing},
      {"if the storage supports node metadata, the newest is stored exactly", the_memo_is_kept},
      {"tend() changes nothing, and entries that a batch removes are not reported as lost", a_cut_is_no_loss},
  };
}

}  // namespace libraft::testkit
