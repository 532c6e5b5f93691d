// The shared log tells a torn write from damage, and never loses acknowledged data without saying so.
#include "packed_log.hpp"
#include "places_to_damage.hpp"
#include "shared_log_fixture.hpp"

#include <libraft/salvage.hpp>
#include <libraft/storage/wal_storage.hpp>

#include "support/slow_build.hpp"

namespace libraft::test::shared_logs {
namespace {

testkit::StorageCommand command(std::uint64_t index, const std::string& text) {
  return Do().entry(testkit::sample_entry(index, 1, text));
}

void begin_with_two_groups(Groups& groups) {
  groups.open();
  for (const std::uint64_t group : {1u, 2u}) {
    groups.run(group, Do().format());
    groups.run(group, command(1, "first of " + std::to_string(group)));
  }
}

void require_refusal(Groups& groups, errc error, const std::string& detail) {
  const testkit::DiskDigest before = groups.disk.digest();
  CHECK(groups.try_open() == error);
  INFO(groups.log->error_detail());
  CHECK(mentions(groups.log->error_detail(), detail));
  CHECK(groups[1].open().error() == error);
  CHECK(groups[1].error_detail() == groups.log->error_detail());
  groups.close();
  CHECK(groups.disk.digest() == before);
}

bool suspects(Groups& groups, std::uint64_t group) {
  return groups[group].open().value()->loss.is_suspected;
}

/// Scrubs through `group` until a pass ends, and returns the sentences about damage.
std::string scrub_pass(Groups& groups, std::uint64_t group) {
  static_cast<void>(groups[group].scrub(1));  // with other groups open, the first call may leave the work to them
  std::string found;
  for (int i = 0; i < 1000; ++i) {
    const auto step = groups[group].scrub(1000);
    if (step && step->is_complete) return found;
    if (step) continue;
    CHECK(step.error() == std::errc::bad_message);
    found += groups[group].error_detail();
  }
  FAIL("the pass does not end");
  return found;
}

}  // namespace

TEST_CASE("each group of the shared log suspects a loss after a torn write until it appends an entry") {
  Groups groups;
  begin_with_two_groups(groups);
  groups.run(3, Do().format());
  REQUIRE(!groups[2].write(command(2, "torn").batch()));
  groups.crash(1);
  const std::string path = groups.damage("torn");
  groups.open();
  CHECK(mentions(groups.log->error_detail(), path + ": byte "));
  groups.verify();
  CHECK(suspects(groups, 1));
  CHECK(suspects(groups, 2));

  groups.run(1, Do().hard_state(2, std::nullopt));
  groups.run(2, command(2, "again"));
  groups.run(4, Do().format());
  for (int start = 0; start < 2; ++start) {
    groups.verify_after_crash();
    CHECK(groups.log->error_detail().empty());
    CHECK(suspects(groups, 1));
    CHECK(!suspects(groups, 2));
    CHECK(!suspects(groups, 4));
    groups.outlive_files(3);
  }
}

TEST_CASE("a memo ends the suspicion of a group only if the shared log may rely on it") {
  Groups groups;
  groups.options.memo_keeps_suspicion = GENERATE(false, true);
  begin_with_two_groups(groups);
  REQUIRE(!groups[2].write(command(2, "torn").batch()));
  groups.crash(1);
  groups.damage("torn");
  groups.open();
  groups.run(1, Do().memo("has the suspicion"));
  groups.verify_after_crash();
  CHECK(suspects(groups, 1) == !groups.options.memo_keeps_suspicion);
  CHECK(suspects(groups, 2));
}

TEST_CASE("the shared log notices that its end was cut off") {
  Groups groups;
  begin_with_two_groups(groups);
  const std::string path = groups.segments().back();
  const std::string shorter = *groups.disk.contents(path);
  SECTION("after a vote") {
    groups.run(1, Do().hard_state(5, NodeId{3}));
  }
  SECTION("after a truncation") {
    groups.run(1, Do().truncate(1));
  }
  SECTION("after a removal") {
    REQUIRE(!groups.remove(2));
  }
  SECTION("after a pause") {
    groups.run(1, command(2, "second"));
    for (int i = 0; i < 2; ++i) groups.run(1, Do().idle());
  }
  SECTION("after a clean stop") {
    groups.run(1, command(2, "second"));
    groups.close();
  }
  groups.crash(0);
  groups.disk.put(path, shorter);
  groups.may_be_damaged = true;
  groups.open();
  CHECK(mentions(groups.log->error_detail(), "records are damaged or missing"));
  CHECK(mentions(groups.log->error_detail(), "The log keeps what is intact"));
  const RecoveredState state = groups[1].salvage().value()->damage().state;
  CHECK(state.hard_state == groups.models[1].hard_state());
  CHECK(state.last == groups.models[1].last());
  CHECK(groups.log->groups().size() == groups.models.size());
}

TEST_CASE("the shared log refuses to open without its marks") {
  Groups groups;
  begin_with_two_groups(groups);
  groups.run(2, Do().snapshot(1, 1, "at 1"));
  groups.crash(1);
  for (const char* const path : {"data/mark.1", "data/mark.2"}) groups.disk.erase(path);
  require_refusal(groups, errc::corrupt_data, "both copies are damaged or missing");
  for (const std::string& path : groups.segments()) groups.disk.erase(path);
  require_refusal(groups, errc::corrupt_data, "log files are missing");
}

TEST_CASE("the shared log restores one copy of its mark from the other") {
  Groups groups;
  begin_with_two_groups(groups);
  groups.close();
  groups.disk.overwrite("data/mark.1", 40, "#");
  groups.open();
  CHECK(mentions(groups.log->error_detail(), "data/mark.1: the file is damaged"));
  groups.verify();

  groups.disk.erase("data/mark.2");
  CHECK(scrub_pass(groups, 1).empty());
  groups.run(1, Do().idle());
  CHECK(groups.disk.contents("data/mark.2") == groups.disk.contents("data/mark.1"));
}

TEST_CASE("no damaged byte of a stopped shared log changes a group without an error") {
  Groups groups;
  begin_with_two_groups(groups);
  groups.run(1, Do().hard_state(2, NodeId{3}).entries(2, 6, 2));
  groups.run(1, Do().snapshot(3, 2, "at 3").start(3, 2));
  groups.outlive_files(2);
  groups.close();
  if (GENERATE(false, true)) pack_log(groups.disk);
  const testkit::DiskImage whole = groups.disk.image();
  groups.may_be_damaged = true;
  int refusals = 0;
  for (const std::string& path : groups.disk.paths()) {
    const std::string bytes = *groups.disk.contents(path);
    for (const std::size_t at : places_to_damage(bytes, 7u)) {
      INFO(path << " at " << at);
      groups.disk.overwrite(path, at, std::string(1, static_cast<char>(bytes[at] ^ 0x10)));
      groups.open();
      std::error_code error = groups.observe(1).error();
      if (!error) error = groups.observe(2).error();
      if (error) {
        ++refusals;
        REQUIRE(error == errc::corrupt_data);
      } else {
        groups.verify();
      }
      groups.close();
      groups.disk.restore(whole);
    }
  }
  CHECK(refusals > 30);
}

TEST_CASE("a damaged or missing snapshot in a shared log fails only its group") {
  Groups groups;
  begin_with_two_groups(groups);
  groups.run(1, Do().snapshot(1, 1, "the state").start(1, 1));
  const std::string path = groups.paths_with(".snapshot").at(0);
  SECTION("damaged") {
    groups.damage("the state");
  }
  SECTION("missing") {
    groups.disk.erase(path);
  }
  CHECK(mentions(scrub_pass(groups, 2), path));
  CHECK(groups[1].tend() == errc::corrupt_data);
  CHECK(mentions(groups[1].error_detail(), path));

  groups.open();
  CHECK(groups[1].open().error() == errc::corrupt_data);
  CHECK(mentions(groups[1].error_detail(), path));
  REQUIRE(!groups.remove(1));
  groups.run(1, Do().format());
  groups.verify_after_crash();
}

TEST_CASE("the scrub heals a shared log whose damaged record no group needs") {
  Groups groups(32u << 10);
  begin_with_two_groups(groups);
  groups.run(1, Do().truncate(1));
  // The file has less garbage than the size of a file, so it would stay if it were intact.
  for (std::uint64_t index = 2; index <= 4; ++index) groups.run(2, command(index, std::string(3000, '.')));
  const std::string path = groups.damage("first of 1");
  for (int i = 0; i < 2; ++i) groups.run(2, Do().idle());
  REQUIRE(groups.disk.contents(path));
  CHECK(mentions(scrub_pass(groups, 2), path + ": byte "));
  for (int i = 0; i < 2; ++i) groups.run(2, Do().idle());
  CHECK(!groups.disk.contents(path));
  groups.verify_after_crash();
}

TEST_CASE("a damaged entry in an open shared log fails only its group, whose removal heals the log") {
  Groups groups;
  begin_with_two_groups(groups);
  const std::string path = groups.damage("first of 1");
  CHECK(groups[1].read({1}, {1}, 100).error() == errc::corrupt_data);
  CHECK(mentions(groups[1].error_detail(), "entry 1 of group 1 is damaged"));
  CHECK(mentions(scrub_pass(groups, 2), path));
  for (int i = 0; i < 2; ++i) groups.run(2, Do().idle());
  CHECK(groups[1].tend() == errc::corrupt_data);
  CHECK(groups[1].open().error() == errc::corrupt_data);
  groups.run(2, command(2, "goes on"));

  REQUIRE(!groups.remove(1));
  CHECK(!groups.disk.contents(path));
  groups.verify_after_crash();
}

TEST_CASE("a failed sync of the shared log is final for all groups") {
  Groups groups;
  begin_with_two_groups(groups);
  groups.disk.fail_next(testkit::FileCall::sync, errc::io_error);
  CHECK(groups.attempt(1, command(2, "lost")) == errc::io_error);
  const std::uint64_t calls = groups.disk.calls();
  CHECK(groups.attempt(2, command(2, "refused")) == errc::io_error);
  CHECK(mentions(groups[2].error_detail(), groups.segments().back()));
  CHECK(groups[2].tend() == errc::io_error);
  CHECK(groups[2].open().error() == errc::io_error);
  CHECK(groups[3].open().error() == errc::io_error);
  CHECK(groups.remove(2) == errc::io_error);
  groups.close();
  CHECK(groups.disk.calls() == calls);
  groups.crash(0);
  groups.open();
  groups.verify();
}

TEST_CASE("the shared log acknowledges no write into a deleted file or folder") {
  Groups groups;
  begin_with_two_groups(groups);
  SECTION("a write") {
    groups.disk.erase(groups.segments().back());
    CHECK(groups.attempt(1, command(2, "lost")) == errc::corrupt_data);
    CHECK(mentions(groups[1].error_detail(), "the file was deleted"));
  }
  SECTION("a write that begins a new file") {
    groups.disk.erase(groups.segments().back());
    CHECK(groups.attempt(1, command(2, std::string(22'000, 'l'))) == errc::corrupt_data);
  }
  SECTION("an idle log") {
    groups.disk.erase_all();
    CHECK(groups.attempt(1, Do().idle()) == errc::io_error);
    CHECK(mentions(groups[1].error_detail(), "deleted, moved or unmounted"));
  }
  CHECK(groups[2].tend());
}

TEST_CASE("a shared log and a wal_storage refuse the folder of the other") {
  Groups groups;
  const auto wal = wal_storage("data", {.files = &groups.disk, .segment_bytes = 4096});
  SECTION("the shared log refuses") {
    REQUIRE(wal->open());
    REQUIRE(!perform(*wal, Do().format()));
    wal->close();
    require_refusal(groups, errc::unsupported_version, "belongs to a wal_storage");
  }
  SECTION("the wal_storage refuses") {
    begin_with_two_groups(groups);
    groups.close();
    const testkit::DiskDigest before = groups.disk.digest();
    CHECK(wal->open().error() == errc::unsupported_version);
    CHECK(groups.disk.digest() == before);
  }
}

}  // namespace libraft::test::shared_logs
