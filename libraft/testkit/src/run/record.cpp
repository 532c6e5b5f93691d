// record(): runs one seed and returns its trace and timeline.
#include "checks/invariant_names.hpp"
#include "placed/placed_run.hpp"
#include "placed/stage.hpp"
#include "run/shrink.hpp"
#include "run/timeline.hpp"
#include "run/trace.hpp"
#include "run/trial.hpp"

#include <libraft/testkit/simulate.hpp>

#include <array>
#include <stdexcept>
#include <string>
#include <string_view>

namespace libraft::testkit {
namespace {

/// Forwards everything to two watchers.
class Both final : public Watcher {
 public:
  Both(Watcher& first, Watcher& second) : all_{&first, &second} {}

  void on_time(TimePoint now) override { forward(&Watcher::on_time, now); }
  void on_started(NodeId id, std::uint64_t life) override { forward(&Watcher::on_started, id, life); }
  void on_recovered(NodeId id, const std::optional<RecoveredState>& state) override {
    forward(&Watcher::on_recovered, id, state);
  }
  void on_core_ended(NodeId id) override { forward(&Watcher::on_core_ended, id); }
  void on_salvaged(NodeId id, const Damage& damage) override { forward(&Watcher::on_salvaged, id, damage); }
  void on_rebuilt(NodeId id, const Rebuilt& contents, std::error_code error) override {
    forward(&Watcher::on_rebuilt, id, contents, error);
  }
  void on_stepped(NodeId id, const Core& core) override { forward(&Watcher::on_stepped, id, core); }
  void on_failed(NodeId id, const Failure& failure) override { forward(&Watcher::on_failed, id, failure); }
  void on_stopped(NodeId id) override { forward(&Watcher::on_stopped, id); }
  void on_crashed(NodeId id) override { forward(&Watcher::on_crashed, id); }
  void on_written(NodeId id, const WriteBatch& batch, std::error_code error) override {
    forward(&Watcher::on_written, id, batch, error);
  }
  void on_published(NodeId id, const SnapshotMeta& meta, const WriteBatch& batch, std::error_code error) override {
    forward(&Watcher::on_published, id, meta, batch, error);
  }
  void on_applied(NodeId id, LogId at, const Bytes& command, const Bytes& reply) override {
    forward(&Watcher::on_applied, id, at, command, reply);
  }
  void on_restored(NodeId id, const SnapshotMeta& meta) override { forward(&Watcher::on_restored, id, meta); }
  void on_sent(const Message& message) override { forward(&Watcher::on_sent, message); }
  void on_delivered(const Message& message) override { forward(&Watcher::on_delivered, message); }
  void on_invoked(const Operation& operation) override { forward(&Watcher::on_invoked, operation); }
  void on_given_up(const Operation& operation) override { forward(&Watcher::on_given_up, operation); }
  void on_ended(const Operation& operation, const Outcome& outcome) override {
    forward(&Watcher::on_ended, operation, outcome);
  }
  void on_fault(const FaultNote& note) override { forward(&Watcher::on_fault, note); }
  Watcher* of_group(GroupId group) override { return all_.front()->of_group(group); }

 private:
  template <class... Parameters, class... Arguments>
  void forward(void (Watcher::*member)(Parameters...), const Arguments&... arguments) {
    for (Watcher* watcher : all_) (watcher->*member)(arguments...);
  }

  std::array<Watcher*, 2> all_;
};

/// The timeline shows group 1.
RunRecord record_with_placement(const Service& service, const SimulateOptions& options) {
  Trace trace;
  Timeline timeline(placed::kHosts);
  Both both(trace, timeline);
  RunRecord record;
  const auto on_line = [&trace](std::string_view line) { trace.note(line); };
  placed::RunResult result = placed::run_seed(service, options, options.first_seed, &both, on_line);
  SimulateOptions as_it_is = options;
  as_it_is.shrink = false;
  if (result.trial.finding) record.violation = explain(service, as_it_is, options.first_seed, std::move(result));
  const std::string verdict =
      record.violation ? with_invariant_name(record.violation->invariant) + ": " + record.violation->sentence + "\n"
                       : "";
  record.trace = trace.text() + (record.violation ? "VIOLATION of " + verdict : "");
  record.html =
      timeline.html("Seed " + std::to_string(options.first_seed), record.violation ? "Violation of " + verdict : "");
  return record;
}

}  // namespace

RunRecord record(const Service& service, const SimulateOptions& options) {
  if (const std::string reason = validate(service, options); !reason.empty()) throw std::invalid_argument(reason);
  if (placed::has_placement(service, options, options.first_seed)) return record_with_placement(service, options);
  const Settings settings = settings_of(options.first_seed, options);
  const Plan plan = plan_of(settings, options);
  std::string about = to_string(settings);
  for (const FaultEvent& event : plan) about += to_string(event, settings.simulation.nodes) + "\n";

  Trace trace;
  Timeline timeline(settings.simulation.nodes);
  Both both(trace, timeline);
  const TrialResult result = run_trial(service, settings, plan, &both);
  RunRecord record;
  record.trace = about + trace.text();
  if (result.finding) {
    const std::string verdict = with_invariant_name(result.finding->invariant) + ": " + result.finding->sentence + "\n";
    about = "Violation of " + verdict + about;
    record.trace += "VIOLATION of " + verdict;
  }
  record.html = timeline.html("Seed " + std::to_string(settings.seed), about);
  if (result.finding) {
    SimulateOptions as_it_is = options;
    as_it_is.shrink = false;
    record.violation = explain(service, as_it_is, settings, plan, *result.finding);
  }
  return record;
}

}  // namespace libraft::testkit
