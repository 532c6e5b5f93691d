#include "progress.hpp"

#include "output.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <optional>
#include <ranges>
#include <thread>
#include <tuple>
#include <utility>

namespace raftctl {
namespace {

using namespace std::chrono_literals;
using Time = std::chrono::steady_clock::time_point;

/// Zero stands for unknown.
struct Speed {
  std::uint64_t per_second = 0;
  std::uint64_t seconds_left = 0;
};

std::string amount_text(std::uint64_t amount, const Work& work) {
  return work.unit == "bytes" ? size_text(amount) : fmt::format("{} {}", amount, work.unit);
}

std::string line_of(const Work& work, Speed speed, bool has_bar) {
  constexpr std::uint64_t kBarWidth = 20;
  std::string line = work.title + ": ";
  const std::uint64_t percent = work.total == 0 ? 0 : std::min<std::uint64_t>(100 * work.done / work.total, 100);
  if (work.total != 0 && has_bar)
    line += fmt::format("[{:-<{}}] ", std::string(kBarWidth * percent / 100, '#'), kBarWidth);
  line += work.total == 0 ? amount_text(work.done, work)
                          : fmt::format("{} %, {} of {}", percent,
                                        work.unit == "bytes" ? size_text(work.done) : std::to_string(work.done),
                                        amount_text(work.total, work));
  if (speed.per_second != 0) line += fmt::format(", {}/s", amount_text(speed.per_second, work));
  const std::uint64_t left = speed.seconds_left;
  return left == 0 ? line : line + fmt::format(", {}:{:02} left", left / 60, left % 60);
}

void write_one(json::Writer& out, const Work& work, Speed speed) {
  out.begin_object().member("kind", work.kind).member("title", work.title).member("unit", work.unit);
  out.member("done", work.done).member("total", work.total);
  if (!work.node.empty()) out.member("node", work.node);
  if (!work.group.empty()) out.member("group", work.group);
  if (speed.per_second != 0) out.member("perSecond", speed.per_second);
  if (speed.seconds_left != 0) out.member("secondsLeft", speed.seconds_left);
  out.end_object();
}

/// What the program has shown. The speed of a work is its mean since it was first seen.
struct Display {
  Speed speed_of(const Work& work, Time now) {
    auto& [since, first] = starts.try_emplace(work.title, now, work.done).first->second;
    if (work.done < first) std::tie(since, first) = std::pair(now, work.done);
    if (work.done == first) return {};
    const double rate = static_cast<double>(work.done - first) / std::chrono::duration<double>(now - since).count();
    const auto left = static_cast<double>(std::max(work.total, work.done) - work.done);
    return {static_cast<std::uint64_t>(std::round(rate)), static_cast<std::uint64_t>(std::ceil(left / rate))};
  }

  bool is_json = false;
  std::optional<Time> shown_at;
  std::map<std::string, std::pair<Time, std::uint64_t>> starts;
};

Display& display() {
  static Display only;
  return only;
}

}  // namespace

void add_works(Works& works, const json::Value& page) {
  for (const json::Value& each : list_in(page, "progress")) {
    if (std::ranges::contains(works, text_in(each, "title"), &Work::title)) continue;
    works.push_back({text_in(each, "kind"), text_in(each, "title"), text_in(each, "unit"), number_in(each, "done"),
                     number_in(each, "total"), text_in(each, "node"), text_in(each, "group")});
  }
}

Works saving_in(const json::Value& status) {
  Works works;
  add_works(works, status);
  std::erase_if(works, [](const Work& work) { return work.kind != "snapshot"; });
  return works;
}

std::string report_works(const Works& works, json::Writer& out) {
  std::string text;
  out.key("progress").begin_array();
  for (const Work& work : works) {
    write_one(out, work, {});
    text += line_of(work, {}, false) + ".\n";
  }
  out.end_array();
  return text;
}

void show_progress_as_json() {
  display().is_json = true;
}

void show_progress(const Works& works) {
  constexpr std::size_t kShownMax = 10;
  if (works.empty()) return;
  Display& shown = display();
  const Time now = std::chrono::steady_clock::now();
  std::vector<Speed> speeds;
  for (const Work& work : works | std::views::take(kShownMax)) speeds.push_back(shown.speed_of(work, now));
  // Short work leaves nothing in a log, apart from the end of a backup of several pieces.
  const Work& whole = works.front();
  const bool is_end = whole.kind == "backup" && whole.done == whole.total && speeds.front().per_second != 0;
  const bool has_bar = !shown.is_json && isatty(STDERR_FILENO) != 0;
  if (!shown.shown_at) shown.shown_at = has_bar ? now - 1s : now;
  if (!is_end && now - *shown.shown_at < (has_bar ? 100ms : shown.is_json ? 1000ms : 5000ms)) return;
  shown.shown_at = now;
  if (shown.is_json) {
    json::Writer out;
    out.begin_object().key("progress").begin_array();
    for (std::size_t i = 0; i < speeds.size(); ++i) write_one(out, works[i], speeds[i]);
    write_text(stderr, printable_json(out.end_array().end_object().take().value_or("{}")) + '\n');
    return;
  }
  // The bytes of a single group say more than its number.
  const std::size_t chosen = whole.total == 1 && speeds.size() > 1 ? 1 : 0;
  const std::string line = line_of(works[chosen], speeds[chosen], has_bar);
  has_bar ? write_transient(line) : static_cast<void>(write_text(stderr, line + ".\n"));
}

void Watch::note(const Works& works) {
  show_progress(works);
  for (const Work& work : works) {
    // Under load, a member that catches up must also get closer. Other work may begin anew, as a second snapshot does.
    const bool is_chase = work.kind == "catch_up";
    const std::uint64_t mark = is_chase ? ~(std::max(work.total, work.done) - work.done) : work.done;
    std::uint64_t& before = marks_.try_emplace(work.title, is_chase ? mark : 0).first->second;
    if (mark > before) renew();
    before = is_chase ? std::max(before, mark) : mark;
  }
}

bool Watch::is_advancing() {
  if (const Time begun_at = Clock::now(); look_ && begun_at >= std::min(look_at_, deadline_)) {
    note(look_(cluster_.renewed()));
    // A look at a host visits all of its groups, so it may take only a fifth of the time.
    look_at_ = Clock::now() + std::max<Clock::duration>(400ms, 4 * (Clock::now() - begun_at));
  }
  return Clock::now() < deadline_;
}

bool Watch::pause() {
  std::this_thread::sleep_for(kPause);
  return is_advancing();
}

}  // namespace raftctl
