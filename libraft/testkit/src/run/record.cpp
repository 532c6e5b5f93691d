// record(): runs one seed, and returns its trace and its timeline. Of hosts, that shows group 1.
//
// Timeline: shows a run as an HTML page without external files. Each node has a lane with its roles, terms, commits and
// faults. Messages and the operations of the clients are drawn as well.
#include "checks/invariant_names.hpp"
#include "run/trace.hpp"
#include "run/trial.hpp"
#include "simulation/simulation_watchers.hpp"
#include "simulation/watcher.hpp"

#include <fmt/format.h>

#include <cstddef>
#include <cstdint>
#include <libraft/testkit/simulate.hpp>
#include <map>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

namespace libraft::testkit {

/// The template of the page, in timeline_page.cpp.
extern const char* const kTimelinePage;

namespace {

/// A bound, because browsers are slow with more messages.
constexpr std::size_t kMessagesMax = 200000;

/// Makes a JavaScript string literal that is safe inside of <script>.
std::string script_string(std::string_view text) {
  std::string result = "\"";
  for (const char c : printable(text, 300)) {
    if (c == '"' || c == '\\') result += '\\';
    result += c == '<' ? "\\x3c" : std::string(1, c);
  }
  return result + "\"";
}

std::string replaced(std::string page, std::string_view mark, std::string_view by) {
  const std::size_t at = page.find(mark);
  return at == std::string::npos ? page : page.replace(at, mark.size(), by);
}

std::string escaped(std::string_view text) {
  std::string result;
  for (const char c : text) result += c == '<' ? "&lt;" : c == '&' ? "&amp;" : std::string(1, c);
  return result;
}

std::string key_of(const Message& message) {
  return fmt::format("{}>{} {}", message.route.from.value, message.route.to.value, to_string(message.body));
}

class Timeline final : public Watcher {
 public:
  /// Returns the page. `title` and `about` are plain text.
  [[nodiscard]] std::string html(std::string_view title, std::string_view about) const {
    std::string bars = bars_;
    for (const auto& [id, lane] : lanes_) {
      if (lane.kind.empty()) continue;
      bars += fmt::format("[{},{},{},\"{}\",{}],\n", id.value, lane.since, microseconds(), lane.kind,
                          lane.status.term.value);
    }
    std::string page = replaced(kTimelinePage, "@title@", escaped(title));
    page = replaced(std::move(page), "@title@", escaped(title));
    page = replaced(std::move(page), "@about@", escaped(about));
    page = replaced(
        std::move(page), "@data@",
        fmt::format("const nodes={},end={};\nconst bars=[\n{}];\nconst events=[\n{}];\nconst messages=[\n{}];\n"
                    "const operations=[\n{}];\n",
                    lanes_.empty() ? 1 : lanes_.rbegin()->first.value, microseconds(), bars, events_, messages_,
                    operations_));
    return page;
  }

  void on_time(TimePoint now) override { now_ = now; }
  void on_started(NodeId id, std::uint64_t life) override {
    lanes_[id].status = {};
    begin_bar(id, "starting", 0);
    event(id, "start", fmt::format("life {}", life));
  }

  void on_stepped(NodeId id, const Core& core) override {
    const CoreStatus now = core.status();
    Lane& lane = lanes_[id];
    if (lane.kind != to_string(now.role) || now.term != lane.status.term)
      begin_bar(id, std::string(to_string(now.role)), now.term.value);
    if (now.commit != lane.status.commit && now.role == Role::leader)
      event(id, "commit", fmt::format("commits up to {}", now.commit.value));
    lane.status = now;
  }

  void on_failed(NodeId id, const Failure& failure) override {
    begin_bar(id, "failed", 0);
    event(id, "fault", failure.reason);
  }

  void on_stopped(NodeId id) override { end_bar(id); }
  void on_crashed(NodeId id) override { end_bar(id); }
  void on_restored(NodeId id, const SnapshotMeta& meta) override {
    event(id, "snapshot", fmt::format("restores snapshot {}", meta.last.index.value));
  }

  void on_published(NodeId id, const SnapshotMeta& meta, const WriteBatch&, std::error_code error) override {
    event(id, "snapshot",
          fmt::format("snapshot {}, {} bytes{}{}", meta.last.index.value, meta.size, error ? ": " : "",
                      error ? error.message() : ""));
  }

  void on_sent(const Message& message) override {
    if (messages_count_ < kMessagesMax) under_way_.emplace(key_of(message), microseconds());
  }

  // The line of a repeated message begins where the first copy was sent.
  void on_delivered(const Message& message) override {
    if (messages_count_ >= kMessagesMax) return;
    const auto sent = under_way_.find(key_of(message));
    const std::int64_t since = sent == under_way_.end() ? microseconds() : sent->second;
    ++messages_count_;
    messages_ += fmt::format("[{},{},{},{},{}],\n", message.route.from.value, message.route.to.value, since,
                             microseconds(), script_string(to_string(message.body)));
    if (sent != under_way_.end()) under_way_.erase(sent);
  }

  void on_invoked(const Operation& operation) override { begun_[operation.id] = microseconds(); }
  void on_given_up(const Operation& operation) override { on_ended(operation, {errc::timeout, {}}); }
  // If the client gave up before, on_given_up has drawn the operation already.
  void on_ended(const Operation& operation, const Outcome& outcome) override {
    const auto begun = begun_.find(operation.id);
    if (begun == begun_.end()) return;
    const bool is_write = operation.kind == Operation::Kind::write;
    const std::string_view what = is_write ? operation.command.view() : std::string_view(operation.query);
    const std::string text =
        fmt::format("#{} at node {}: {} {} -> {}", operation.id, operation.at.value, is_write ? "write" : "read",
                    printable(what), outcome.error ? outcome.error.message() : printable(outcome.applied.reply.view()));
    const std::string_view end = !outcome.error                                ? "done"
                                 : outcome.error == condition::outcome_unknown ? "unknown"
                                                                               : "refused";
    operations_ += fmt::format("[{},{},{},\"{}\",{}],\n", operation.client, begun->second, microseconds(), end,
                               script_string(text));
    begun_.erase(begun);
  }

  void on_fault(const FaultNote& note) override {
    // Faults of single messages are too many to show.
    for (const std::string_view often :
         {"network.loss", "network.burst_loss", "network.duplication", "network.delay", "network.corruption",
          "network.truncation", "network.refused_by_checksum", "network.refused_by_codec", "network.wrong_address"}) {
      if (note.kind == often) return;
    }
    std::string text(note.kind);
    if (note.other != NodeId{}) text += fmt::format(" to node {}", note.other.value);
    if (!note.detail.empty()) text += fmt::format(" ({})", note.detail);
    event(note.node, "fault", text);
  }

 private:
  struct Lane {
    CoreStatus status;
    std::string kind;  // of the current bar; empty: there is none
    std::int64_t since = 0;
  };
  [[nodiscard]] std::int64_t microseconds() const { return now_.time_since_epoch().count() / 1000; }
  void begin_bar(NodeId id, std::string kind, std::uint64_t term) {
    end_bar(id);
    Lane& lane = lanes_[id];
    lane.kind = std::move(kind);
    lane.status.term = {term};
    lane.since = microseconds();
  }

  void end_bar(NodeId id) {
    Lane& lane = lanes_[id];
    if (lane.kind.empty()) return;
    bars_ +=
        fmt::format("[{},{},{},\"{}\",{}],\n", id.value, lane.since, microseconds(), lane.kind, lane.status.term.value);
    lane.kind.clear();
  }

  void event(NodeId id, std::string_view kind, std::string_view text) {
    events_ += fmt::format("[{},{},\"{}\",{}],\n", id.value, microseconds(), kind, script_string(text));
  }

  TimePoint now_{};
  std::map<NodeId, Lane> lanes_;
  std::map<std::uint64_t, std::int64_t> begun_;    // when each operation began
  std::map<std::string, std::int64_t> under_way_;  // when each message was sent, by key_of()
  // Elements of JavaScript arrays.
  std::string bars_;
  std::string events_;
  std::string messages_;
  std::string operations_;
  std::size_t messages_count_ = 0;
};

}  // namespace

RunRecord record(const Service& service, const SimulateOptions& options) {
  if (const std::string reason = validate(service, options); !reason.empty()) throw std::invalid_argument(reason);
  const std::uint64_t seed = options.first_seed;
  Trace trace;
  Timeline timeline;
  Watchers both;
  both.add(trace);
  both.add(timeline);
  const TrialResult result = run_seed(service, options, seed, &both, std::bind_front(&Trace::note, &trace));

  std::string about = options.hosts ? "" : to_string(settings_of(seed, options));
  for (const std::string& event : result.plan) about += event + "\n";
  RunRecord record{about + trace.text(), {}, {}};
  if (result.finding) {
    const std::string verdict = with_invariant_name(result.finding->invariant) + ": " + result.finding->sentence + "\n";
    about.insert(0, "Violation of " + verdict);
    record.trace += "VIOLATION of " + verdict;
    SimulateOptions as_it_is = options;
    as_it_is.shrink = false;
    record.violation = explain(service, as_it_is, seed, result);
  }
  record.html = timeline.html("Seed " + std::to_string(seed), about);
  return record;
}

}  // namespace libraft::testkit
