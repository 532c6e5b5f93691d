#include "placed/placed_run.hpp"

#include "placed/ending.hpp"
#include "placed/operator/mistakes.hpp"
#include "placed/operator/move_back.hpp"
#include "placed/routed_reader.hpp"
#include "run/faults/stored_machine.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <exception>
#include <functional>
#include <optional>
#include <utility>

namespace libraft::testkit::placed {
namespace {

using namespace std::chrono_literals;
using Kind = Incident::Kind;

constexpr Duration kTick = 50ms;
constexpr std::array kMarks{"placed_obstacle_named",       "placed_group_recovered",
                            "placed_group_restored",       "placed_placement_recovered",
                            "placed_replica_discarded",    "placed_replica_saved",
                            "placed_replica_set_aside",    "placed_write_lost_with_its_disks",
                            "placed_write_only_set_aside", "placed_replica_moved_back",
                            "placed_history_begun",        "placed_host_stopped",
                            "placed_discard_refused",      "placed_redundant_discarded"};
constexpr std::string_view kMistakes = "operator.recover";
/// Strikes only if the options name it, because the manual forbids such an image.
constexpr std::string_view kImageOfSurvivor = "disk.image_of_survivor";

/// What the seed decides about a run as a whole.
struct Draw {
  Draw(const Stage& stage, const SimulateOptions& options) : random(stage.stream(Draws::trial)) {
    // A third of the runs have no incident, so that the operator's mistakes meet a sound cluster.
    kind = random.below(3) == 0 ? Kind::none : static_cast<Kind>(1 + random.below(Incident::kKinds - 1));
    if (kind == Kind::wiped_founder && random.below(2) == 0) kind = Kind::old_image;
    if (!stage.allows(name_of(kind))) kind = named_kind(stage);
    follows_recovery = stage.only_faults && stage.allows(kImageOfSurvivor);
    if (follows_recovery) kind = Kind::old_image;
    const Stamps stamps = stage.service.stamps_commands;
    const bool draws_stamps = stage.stream(Draws::order, 1).below(3) == 0;
    stamps_commands = stamps == Stamps::always || (stamps == Stamps::sometimes && draws_stamps);
    founders = 3 + random.below(2);
    has_mistakes = kind == Kind::none ? random.below(8) != 0 : kind != Kind::upgrade && random.below(8) == 0;
    if (stage.only_faults) has_mistakes = kind != Kind::upgrade && stage.allows(kMistakes);
    moves_back = kind == Kind::none && founders == 4 && stage.stream(Draws::trial, 1).below(4) == 0;
    is_durable = random.below(5) == 0;
    read_group = {1 + random.below(3)};
    holds_log = random.below(2) == 0;
    ticks = options.seconds ? static_cast<std::uint64_t>(*options.seconds * (1s / kTick)) : has_mistakes ? 320 : 240;
  }

  /// Returns one of the incidents that the options name.
  static Kind named_kind(const Stage& stage) {
    std::vector<Kind> named;
    for (std::uint64_t each = 1; each < Incident::kKinds; ++each) {
      if (stage.allows(name_of(static_cast<Kind>(each)))) named.push_back(static_cast<Kind>(each));
    }
    return named.empty() ? Kind::none : named.at(stage.stream(Draws::trial, 2).below(named.size()));
  }

  RandomStream random;
  Kind kind = Kind::none;
  std::uint64_t founders = 0;
  bool follows_recovery = false;  ///< see Incident::follow_recovery
  bool has_mistakes = false;
  bool moves_back = false;
  bool is_durable = false;
  GroupId read_group;  ///< has a reader of its feed
  bool holds_log = false;
  bool stamps_commands = false;
  std::uint64_t ticks = 0;
};

class Run {
 public:
  /// `events` gets the numbers of the faults and mistakes that happen.
  Run(Stage& stage, const Draw& draw, const SimulateOptions& options, std::vector<std::uint64_t>& events)
      : draw_(draw),
        options_(options),
        events_(events),
        random_(draw.random),
        fleet_(stage, draw.founders, neighbours_for(draw.kind)) {}
  /// The tasks of the hosts refer to the other members.
  ~Run() { fleet_.end(); }
  Run(const Run&) = delete;
  Run& operator=(const Run&) = delete;

  void run() {
    begin();
    be_faulty();
    const NodeId moved_host = incident_.kind == Kind::new_address ? incident_.victim() : NodeId{};
    Ending(actors_, {moved_host, incident_.needs_recovery(), incident_.foreign_groups(), true}).run();
    if (fleet_.stage.verdicts.has_violation()) fleet_.trace_situation();
  }
  [[nodiscard]] std::uint64_t requests() const { return clients_.completed(); }

 private:
  void begin() {
    const bool has_zones = random_.below(3) == 0;
    const std::optional<Duration> replace_after =
        random_.below(3) == 0 ? std::optional(random_.between(500ms, 3s)) : std::nullopt;
    for (SimulatedHost& host : fleet_.hosts) {
      host.setup.replace_after = replace_after;
      if (has_zones) host.setup.zone = std::to_string(host.id().value % 3);
    }
    incident_.set_up();
    if (draw_.follows_recovery) incident_.follow_recovery();
    faults_.draw_background();
    const bool is_old = incident_.kind == Kind::upgrade;
    for (NodeId id{1}; id.value <= draw_.founders; ++id.value) is_old ? faults_.start_old(id) : faults_.start(id);
    fleet_.run_for(kTick);
    const std::vector<GroupId> groups{{1}, {2}, {3}};
    if (is_old && random_.below(2) == 0) {
      create_by_hand(groups);
    } else {
      for (const GroupId group : groups) calls_.create(fleet_.host({1}), group);
    }
    if (draw_.moves_back) move_away_and_back(actors_, groups.front(), random_);
  }

  /// The placement adopts these groups later.
  void create_by_hand(const std::vector<GroupId>& groups) {
    for (const GroupId group : groups) {
      calls_.wanted.insert(group);
      fleet_.site.watch(group).on_creation({});
    }
    for (SimulatedHost& host : fleet_.hosts) {
      if (host.local() != nullptr) host.call(host.local()->create(groups, {}), [](const Expected<>&) {});
    }
    fleet_.run_for(2s);
  }

  void be_faulty() {
    std::uint64_t strike_at = random_.below(incident_.kind == Kind::wiped_founder ? 8 : draw_.ticks * 3 / 4);
    std::uint64_t begin_at = strike_at / 2;
    std::uint64_t mistake_at = draw_.has_mistakes ? 30 + random_.below(50) : draw_.ticks;
    const std::uint64_t fault_pause = 4 + random_.below(draw_.has_mistakes ? 80 : 16);
    for (std::uint64_t tick = 0; tick < draw_.ticks && !fleet_.stage.verdicts.has_violation(); ++tick) {
      if (tick == begin_at && !incident_.begin()) strike_at = std::max(strike_at, ++begin_at + 1);
      if (tick > begin_at && tick < strike_at) incident_.prepare();
      if (tick == strike_at && !incident_.strike()) ++strike_at;
      if (tick == mistake_at) {
        happen(2 * tick + 1, [this] { mistakes_.make_one(); });
        mistake_at += 60 + random_.below(200);
      }
      mistakes_.tend();
      if (random_.below(fault_pause) == 0) happen(2 * tick + 2, [&] { faults_.inject(2 * tick + 2); });
      if (random_.below(6) == 0) faults_.end_some();
      if (random_.below(8) == 0) calls_.change_something();
      if (random_.below(40) == 0) mistakes_.clean_up();
      calls_.delete_what_is_safe();
      if (random_.below(32) == 0) calls_.tune_something();
      clients_.tend();
      clients_.send_in_order();
      reader_.tend();
      for (int i = 0; i < 2; ++i) {
        SimulatedHost& host = fleet_.any_host(random_);
        clients_.send(host, {1 + random_.below(i == 0 ? kGroups : 3)});
      }
      fleet_.run_for(kTick);
    }
    if (strike_at >= draw_.ticks) incident_.give_up();
    incident_.end();
  }

  void happen(std::uint64_t event, const std::function<void()>& act) {
    const std::optional<std::vector<std::uint64_t>>& only = options_.only_events;
    if (only && std::find(only->begin(), only->end(), event) == only->end()) return;
    std::vector<std::string>& plan = fleet_.stage.plan;
    const std::size_t before = plan.size();
    act();
    events_.push_back(event);
    if (plan.size() > before) plan[before].insert(0, fmt::format("#{} ", event));
  }

  const Draw draw_;
  const SimulateOptions& options_;
  std::vector<std::uint64_t>& events_;
  RandomStream random_;
  Fleet fleet_;
  PassingFaults faults_{fleet_};
  Operator calls_{fleet_, faults_};
  Recoveries recoveries_{fleet_};
  RoutedClients clients_{fleet_};
  RoutedReader reader_{fleet_, draw_.read_group};
  Mistakes mistakes_{fleet_, faults_, calls_, recoveries_};
  const Incident::Actors actors_{fleet_, faults_, calls_, recoveries_, clients_};
  Incident incident_{draw_.kind, actors_};
};

}  // namespace

std::vector<std::string> fault_names() {
  std::vector<std::string> names = PassingFaults::kinds();
  for (std::uint64_t each = 1; each < Incident::kKinds; ++each) names.emplace_back(name_of(static_cast<Kind>(each)));
  names.emplace_back(kImageOfSurvivor);
  names.emplace_back(kMistakes);
  return names;
}

bool has_placement(const Service& service, const SimulateOptions& options, std::uint64_t seed) {
  const bool is_open = !options.faults && !options.nodes && !options.seconds && !options.only_events;
  return options.hosts &&
         options.placement.value_or(service.uses_submit && is_open && seed % 2 == 1 && has_snapshots(service));
}

RunResult run_seed(const Service& service, const SimulateOptions& options, std::uint64_t seed, Watcher* watcher,
                   std::function<void(std::string_view)> on_line) {
  Stage stage{service, seed, options.specification, watcher, std::move(on_line), options.faults};
  const Draw draw(stage, options);
  if (draw.is_durable && service.handles_disk_errors) stage.service = with_stored_state(service, seed);
  if (draw.holds_log) stage.held_group = draw.read_group;
  stage.stamps_commands = draw.stamps_commands;
  for (const char* const mark : kMarks) stage.marks[mark] = 0;
  stage.trace(fmt::format("{} first hosts, incident {}, {} mistakes, {} states", draw.founders, name_of(draw.kind),
                          draw.has_mistakes ? "with" : "without", stage.service.machine ? "volatile" : "durable"));
  RunResult result;
  result.seconds = std::chrono::duration<double>(kTick).count() * static_cast<double>(draw.ticks);
  result.faults = PassingFaults::kinds();
  std::erase_if(result.faults, [&stage](const std::string& name) { return !stage.allows(name); });
  if (draw.kind != Kind::none) result.faults.emplace_back(name_of(draw.kind));
  if (draw.follows_recovery) result.faults.emplace_back(kImageOfSurvivor);
  if (draw.has_mistakes) result.faults.emplace_back(kMistakes);
  try {
    Run run(stage, draw, options, result.events);
    run.run();
    result.trial.requests = run.requests();
    result.trial.crashes = stage.crashes;
  } catch (...) {
    const Finding finding = thrown(std::current_exception(), stage.now());
    stage.fail(finding.invariant, finding.sentence);
  }
  TrialResult& trial = result.trial;
  trial.simulated = stage.now().time_since_epoch();
  trial.events = stage.heap.count();
  trial.trace_hash = stage.heap.hash();
  trial.faults = std::move(stage.faults);
  trial.marks = std::move(stage.marks);
  trial.waivers = std::move(stage.waivers);
  result.plan = std::move(stage.plan);
  if (const std::optional<BrokenRule>& broken = stage.verdicts.first())
    trial.finding = Finding{broken->invariant, broken->sentence, broken->time};
  return result;
}

}  // namespace libraft::testkit::placed
