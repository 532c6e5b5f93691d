// A start of the shared log keeps what is intact after any damage of its segments, and each group learns what it lacks.
#include "packed_log.hpp"
#include "shared_log_survivors.hpp"

#include "support/slow_build.hpp"

#include <functional>
#include <set>
#include <utility>

namespace libraft::test::shared_logs {
namespace {

/// Returns true for a clean stop, whose mark has all records. An older release may have written the log.
bool stop_or_crash(Survivors& groups) {
  const bool is_stopped = GENERATE(true, false);
  if (is_stopped) groups.close();
  groups.crash(0);
  if (GENERATE(false, true)) pack_log(groups.disk);
  return is_stopped;
}

/// Cuts the power in each call of a start on `damaged`. Calls `check` after the start that follows.
void crash_in_each_start(Survivors& groups, const testkit::DiskImage& damaged, const std::function<void()>& check) {
  for (std::uint64_t call = 1;; ++call) {
    INFO("call " << call);
    groups.close();
    groups.disk.restore(damaged);
    const std::uint64_t written = groups.disk.bytes_written();
    groups.disk.power_off_at(groups.disk.calls() + call);
    static_cast<void>(groups.try_open());
    if (!groups.disk.power_is_off()) break;
    if (groups.disk.bytes_written() == written) continue;
    groups.crash(call % 3 == 2 ? call : call % 3);
    groups.open();
    check();
  }
}

constexpr LogLoss kSuspected{{}, true};

}  // namespace

TEST_CASE("a start of the shared log survives a flipped byte in each record") {
  Survivors groups;
  groups.write_history();
  const bool is_stopped = stop_or_crash(groups);
  const testkit::DiskImage whole = groups.disk.image();
  const std::vector<RecordPlace> records = groups.records();
  std::size_t repairs = 0;
  for (std::size_t i = 0; i < records.size(); i += kIsSlowBuild ? 3 : 1) {
    const RecordPlace& record = records[i];
    const std::uint64_t at = record.offset + i * 13 % record.bytes;
    INFO(record.path << " at " << at);
    groups.disk.overwrite(record.path, at,
                          std::string(1, static_cast<char>(groups.disk.contents(record.path)->at(at) ^ 4)));
    const Findings findings = groups.survive(whole);
    CHECK(findings.unreadable.size() <= 1);
    if (is_stopped && i + 1 < records.size()) CHECK(findings.losses.empty());
    repairs += findings.unreadable.size();
  }
  CHECK(repairs >= (kIsSlowBuild ? 1 : 8));
}

TEST_CASE("a start of the shared log survives each zeroed and each unreadable sector in which a record begins") {
  Survivors groups;
  groups.write_history();
  stop_or_crash(groups);
  const testkit::DiskImage whole = groups.disk.image();
  const std::vector<RecordPlace> records = groups.records();
  std::set<std::pair<std::string, std::uint64_t>> sectors;
  for (std::size_t i = 0; i < records.size(); i += kIsSlowBuild ? 7 : 1) {
    sectors.emplace(records[i].path, records[i].offset / BadSectors::kBytes * BadSectors::kBytes);
  }
  for (const auto& [path, at] : sectors) {
    INFO(path << " at " << at);
    groups.files.offsets[path] = at;
    groups.survive(whole);
    groups.files.offsets.clear();
    groups.disk.overwrite(path, at, std::string(BadSectors::kBytes, '\0'));
    groups.survive(whole);
  }
}

TEST_CASE("a start of the shared log survives each shortened and each missing file") {
  Survivors groups;
  groups.write_history();
  stop_or_crash(groups);
  const testkit::DiskImage whole = groups.disk.image();
  const std::vector<RecordPlace> records = groups.records();
  for (std::size_t i = 0; i < records.size(); i += kIsSlowBuild ? 5 : 2) {
    const RecordPlace& record = records[i];
    INFO(record.path << " at " << record.offset);
    groups.disk.put(record.path, groups.disk.contents(record.path)->substr(0, record.offset + 20));
    const Findings findings = groups.survive(whole);
    if (record.path == records.back().path) CHECK(findings.losses.size() == groups.models.size());
  }
  const std::vector<std::string> paths = groups.segments();
  for (const std::string& path : paths) {
    INFO(path);
    groups.disk.erase(path);
    const Findings findings = groups.survive(whole);
    CHECK(findings.losses.size() == (path == paths.back() ? groups.models.size() : 0));
  }
  for (const std::string& path : paths) groups.disk.erase(path);
  CHECK(groups.survive(whole).unreadable.size() == groups.models.size());
}

TEST_CASE("a start of the shared log names the damage and keeps a copy of the file") {
  Survivors groups;
  groups.begin_with_votes();
  groups.close();
  const std::string path = groups.damage(text_of(1, 1));
  const std::string damaged = *groups.disk.contents(path);
  groups.open();
  CHECK(mentions(groups.log->error_detail(), path + ": byte "));
  CHECK(mentions(groups.log->error_detail(), "Of 2 groups, 1 must repair entries, and 0 may have lost"));
  CHECK(groups.disk.contents("data/damaged.1.0000000000000001.wal.0") == damaged);
  CHECK(mentions(groups[1].salvage().value()->damage().description, "entry 1 of group 1"));
  groups.append(2, 2);
  groups.repair();
  CHECK(!groups.disk.contents(path));
}

TEST_CASE("a gap behind the mark of the shared log makes each group suspect a loss until a later entry of it") {
  Survivors groups;
  groups.begin_with_votes();
  groups.append(1, 1);
  groups.append(2, 1);
  groups.append(2, 1);
  groups.crash(0);
  const testkit::DiskImage whole = groups.disk.image();
  groups.damage(text_of(1, 2));
  Findings findings = groups.survive(whole);
  CHECK(findings.unreadable.empty());
  CHECK(findings.losses == std::map<std::uint64_t, LogLoss>{{1, kSuspected}});

  groups.damage(text_of(2, 2));
  findings = groups.survive(whole);
  CHECK(findings.unreadable == decltype(findings.unreadable){{2, {{{2}, {2}}}}});
  CHECK(findings.losses == std::map<std::uint64_t, LogLoss>{{1, kSuspected}});
}

TEST_CASE("a gap in the shared log that hides a change of the term is a certain loss") {
  Survivors groups;
  groups.begin_with_votes();
  groups.append(1, 1);
  groups.run(1, Do().configurations(3, 3, 2));
  groups.append(1, 2);
  const bool has_later_state = GENERATE(false, true);
  if (has_later_state) groups.run(1, Do().memo("names all entries"));
  groups.append(2, 2);
  groups.crash(0);
  groups.damage(text_of(1, 2));
  const Findings findings = groups.survive(groups.disk.image());
  if (has_later_state) {
    CHECK(findings.unreadable == decltype(findings.unreadable){{1, {{{2}, {2}}}}});
    CHECK(findings.losses.empty());
  } else {
    CHECK(findings.unreadable.empty());
    CHECK(findings.losses == std::map<std::uint64_t, LogLoss>{{1, {{{4}, {2}}, false}}});
  }
}

TEST_CASE("a salvaged shared log drops the records behind damage in its last write") {
  Survivors groups(256u << 10);
  groups.begin_with_votes();
  groups.append(1, 1);
  groups.run(1, Do().idle());
  const std::string unmarked = *groups.disk.contents(kMarkPaths[0]);
  // The second record would continue the old log, although the first one has replaced its end.
  const std::vector entries{testkit::sample_entry(2, 2, "replaces" + std::string(66'000, '.')),
                            testkit::sample_entry(3, 2, "continues")};
  REQUIRE(!groups[1].write({std::nullopt, LogIndex{2}, std::nullopt, entries}));
  groups.crash(0);
  for (const std::string& path : kMarkPaths) groups.disk.put(path, unmarked);
  groups.damage("replaces");
  groups.damage(text_of(2, 1));
  const testkit::DiskImage damaged = groups.disk.image();
  CHECK(groups.survive(damaged).losses.at(1) == kSuspected);
  // A new segment without a new mark would make the torn write look like an acknowledged one.
  crash_in_each_start(groups, damaged, [&] { REQUIRE(groups.examine().losses.at(1) == kSuspected); });
}

TEST_CASE("a salvaged shared log takes no entry that a truncation has removed for a later one with the same id") {
  Survivors groups;
  groups.begin_with_votes();
  groups.run(1, Do().truncate(1));
  groups.run(1, Do().entry(testkit::sample_entry(1, 1, "of the older cluster")));
  groups.append(2, 1);
  groups.close();
  groups.damage("of the older cluster");
  CHECK(groups.survive(groups.disk.image()).unreadable.contains(1));
}

TEST_CASE("a salvaged shared log takes no entry of a removed group for one of its successor with the same id") {
  Survivors groups;
  groups.begin_with_votes();
  REQUIRE(!groups.remove(1));
  groups.run(1, Do().format());
  groups.run(1, Do().entry(testkit::sample_entry(1, 1, "of the successor")));
  groups.append(2, 1);
  groups.close();
  groups.damage("of the successor");
  const Findings findings = groups.survive(groups.disk.image());
  CHECK(findings.unreadable == decltype(findings.unreadable){{1, {{{1}, {1}}}}});
}

TEST_CASE("a group whose format was lost behind the mark leaves no snapshot to a later group") {
  Survivors groups;
  groups.begin_with_votes();
  const std::size_t format = groups.records().size();
  groups.run(3, Do().format());
  groups.run(3, Do().snapshot(1, 1, "never acknowledged"));
  groups.append(1, 1);
  groups.crash(0);
  const std::string snapshot = groups.paths_with(".snapshot").at(0);
  const std::string bytes = *groups.disk.contents(snapshot);
  const RecordPlace record = groups.records().at(format);
  groups.disk.overwrite(record.path, record.offset, "damage");
  groups.models.erase(3);
  groups.open();
  groups.examine();
  groups.run(3, Do().format());
  groups.disk.put(snapshot, bytes);
  groups.repair();
}

TEST_CASE("a busy shared log marks a memo and a new group when it is next tended") {
  Survivors groups;
  groups.begin_with_votes();
  REQUIRE(!groups[1].tend());
  SECTION("a memo") {
    groups.run(1, Do().memo("a new start"));
  }
  SECTION("a new group") {
    groups.run(3, Do().format());
  }
  groups.append(2, 1);
  REQUIRE(!groups[1].tend());
  groups.crash(0);
  groups.disk.erase(groups.segments().back());
  groups.survive(groups.disk.image());
}

TEST_CASE("a crash during the start on a damaged shared log changes nothing that the next start finds") {
  Survivors groups;
  groups.write_history();
  groups.run(5, Do().memo(std::string(4000, 'm')));  // begins a file
  for (int i = 0; i < 2; ++i) groups.append(1, 2);
  groups.append(2, 3);
  groups.crash(0);
  groups.damage(text_of(1, 9));
  groups.damage(text_of(1, 14));
  const testkit::DiskImage damaged = groups.disk.image();
  const Findings expected = groups.survive(damaged);
  REQUIRE(expected.losses.contains(1));
  crash_in_each_start(groups, damaged, [&] { REQUIRE(groups.examine().unreadable == expected.unreadable); });
}

}  // namespace libraft::test::shared_logs
