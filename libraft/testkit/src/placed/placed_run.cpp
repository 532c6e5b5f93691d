// A run of hosts: faults strike and clients work, while an operator may change the cluster and make mistakes. Then all
// faults end; see run_ending().
#include "placed/faults/incident.hpp"
#include "placed/operator/mistakes.hpp"
#include "placed/routed_reader.hpp"
#include "run/faults/strikes.hpp"
#include "run/trial.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <functional>
#include <optional>
#include <set>
#include <span>
#include <utility>

namespace libraft::testkit::placed {
namespace {

using namespace std::chrono_literals;

constexpr Duration kTick = 50ms;
constexpr std::array kMarksOfOperator{"placed_obstacle_named",       "placed_group_recovered",
                                      "placed_group_restored",       "placed_placement_recovered",
                                      "placed_replica_discarded",    "placed_replica_saved",
                                      "placed_replica_set_aside",    "placed_write_lost_with_its_disks",
                                      "placed_write_only_set_aside", "placed_replica_moved_back",
                                      "placed_history_begun",        "placed_host_stopped",
                                      "placed_discard_refused",      "placed_redundant_discarded"};
constexpr std::array kMarksWithoutOperator{
    "host_callback_blocked", "host_callback_failed",     "host_cleaning_interrupted",
    "host_mark_damaged",     "host_opening_interrupted", "host_restore_failed",
    "host_roster_damaged",   "host_salvage_at_open",     "host_shared_write_interrupted"};
/// See Incident. Some have more weight. Fault::image_of_survivor strikes only if the options name it, because the
/// manual forbids such an image.
constexpr std::array kIncidentsOfOperator{
    Fault::restore,   Fault::upgrade,         Fault::recover,         Fault::address,          Fault::wiped_founders,
    Fault::lost_disk, Fault::lost_log,        Fault::swapped_disk,    Fault::unmounted_folder, Fault::old_copy,
    Fault::old_copy,  Fault::second_founding, Fault::unwiped_spare,   Fault::lost_entries,     Fault::rot,
    Fault::copy,      Fault::wrong_address,   Fault::unwiped_machine, Fault::second_bootstrap, Fault::imported};
constexpr std::array kOtherIncidents{Fault::rot,           Fault::rot,          Fault::rot,       Fault::flip,
                                     Fault::lost_tail,     Fault::snapshot_rot, Fault::lost_disk, Fault::deleted_folder,
                                     Fault::group_discard, Fault::upgrade};
/// After the others, only a snapshot may heal a group.
constexpr std::array kIncidentsWithoutSnapshots{Fault::lost_disk, Fault::deleted_folder, Fault::group_discard,
                                                Fault::upgrade, Fault::address};

/// What the seed decides about a run as a whole. It also completes the stage.
struct Draw {
  Draw(Stage& stage, const SimulateOptions& options) : random(stage.stream(Draws::trial)) {
    const bool has_saves = has_snapshots(stage.service);
    stage.has_operator = options.placement.value_or(stage.seed % 2 == 1 && has_saves);
    // A third of the runs have no incident, so that the other faults and the mistakes meet a sound cluster.
    const auto pool = stage.has_operator ? std::span<const Fault>(kIncidentsOfOperator) : kOtherIncidents;
    if (random.below(3) != 0) kind = pool[random.below(pool.size())];
    const bool errs = kind == Fault::none ? random.below(8) != 0 : random.below(8) == 0;
    choose_kinds(stage, options.faults.has_value(), errs);
    if (!has_saves && !std::ranges::contains(kIncidentsWithoutSnapshots, kind)) kind = Fault::none;
    has_mistakes = has_saves && kind != Fault::upgrade && stage.allows(Fault::mistakes);

    const Stamps stamps = stage.service.stamps_commands;
    const bool draws_stamps = random.below(3) == 0;
    stage.stamps_commands = stamps == Stamps::always || (stamps == Stamps::sometimes && draws_stamps);
    founders = options.nodes.value_or(3 + random.below(stage.has_operator ? 2 : 1));
    moves_back = random.below(4) == 0 && stage.has_operator && kind == Fault::none && founders == 4;
    const bool is_durable = random.below(5) == 0 || std::ranges::any_of(stage.kinds, strikes_state_disk);
    stage.has_state_in_memory = bool(stage.service.machine);
    if (is_durable && has_saves && stage.service.handles_disk_errors)
      stage.service = with_stored_state(stage.service, stage.seed);
    read_group = {1 + random.below(3)};
    if (random.below(2) == 0 && has_saves) stage.held_group = read_group;
    // Such a sleep outlasts the limit for an election, so the group must be woken.
    if (random.below(2) == 0 && !stage.has_operator) stage.sleep_interval = 12s;
    if (random.below(3) == 0 && !stage.has_operator) stage.address_bytes = 400;
    ticks = options.seconds ? static_cast<std::uint64_t>(*options.seconds * (1s / kTick)) : has_mistakes ? 320 : 240;
  }

  /// Leaves only the incident of the run in Stage::kinds. If the options name others, it becomes one of them.
  void choose_kinds(Stage& stage, bool are_named, bool errs) {
    std::vector<Fault> named;
    for (const Fault each : std::set(stage.kinds)) {
      if (!std::ranges::contains(kIncidentsOfOperator, each) && !std::ranges::contains(kOtherIncidents, each)) continue;
      stage.kinds.erase(each);
      if (are_named) named.push_back(each);
    }
    if (are_named && !std::ranges::contains(named, kind))
      kind = named.empty() ? Fault::none : named.at(stage.stream(Draws::trial, 2).below(named.size()));
    if (stage.allows(Fault::image_of_survivor)) kind = Fault::old_copy;
    if (kind != Fault::none) stage.kinds.insert(kind);
    if (are_named || !stage.has_operator) return;
    if (errs) stage.kinds.insert(Fault::mistakes);
    // The operator has the groups to itself, and relies on wall clocks that are about right.
    for (const Fault each :
         {Fault::group_restart, Fault::group_turnover, Fault::skew, Fault::state_error, Fault::state_no_space})
      stage.kinds.erase(each);
  }

  RandomStream random;
  Fault kind = Fault::none;
  std::uint64_t founders = 0;
  bool has_mistakes = false;
  bool moves_back = false;
  GroupId read_group;  ///< has a reader of its feed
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
    const NodeId moved_host = incident_.kind == Fault::address ? incident_.victim() : NodeId{};
    run_ending(actors_, {moved_host, incident_.needs_recovery(), incident_.foreign_groups(), true});
    if (fleet_.stage.has_failed()) fleet_.trace_situation();
  }
  [[nodiscard]] std::uint64_t requests() const { return clients_.completed(); }

 private:
  void begin() {
    const bool has_zones = random_.below(3) == 0;
    const std::optional<Duration> replace_after = random_.below(fleet_.stage.has_operator ? 3 : 2) == 0
                                                      ? std::optional(random_.between(500ms, 3s))
                                                      : std::nullopt;
    for (SimulatedHost& host : fleet_.hosts) {
      host.setup.replace_after = replace_after;
      if (has_zones) host.setup.zone = std::to_string(host.id().value % 3);
    }
    incident_.set_up();
    if (fleet_.stage.allows(Fault::image_of_survivor)) incident_.follow_recovery();
    faults_.draw_background();
    const bool is_old = incident_.kind == Fault::upgrade;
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
      if (draw_.founders != kFactor) calls_.resized.insert(group);
      fleet_.site.watch(group).on_creation({});
    }
    for (SimulatedHost& host : fleet_.hosts) {
      if (host.local() != nullptr) host.call(host.local()->create(groups, {}), [](const Expected<>&) {});
    }
    fleet_.run_for(2s);
  }

  void be_faulty() {
    std::uint64_t strike_at = random_.below(incident_.kind == Fault::wiped_founders ? 8 : draw_.ticks * 3 / 4);
    std::uint64_t begin_at = strike_at / 2;
    std::uint64_t mistake_at = draw_.has_mistakes ? 30 + random_.below(50) : draw_.ticks;
    const std::uint64_t fault_pause = 4 + random_.below(draw_.has_mistakes ? 80 : 16);
    for (std::uint64_t tick = 0; tick < draw_.ticks && !fleet_.stage.has_failed(); ++tick) {
      if (tick == begin_at && !incident_.begin()) strike_at = std::max(strike_at, ++begin_at + 1);
      if (tick > begin_at && tick < strike_at) incident_.prepare();
      if (tick == strike_at && !incident_.strike()) ++strike_at;
      if (tick == mistake_at) {
        happen(2 * tick + 1, [this] { mistakes_.make_one(); });
        mistake_at += 60 + random_.below(200);
      }
      mistakes_.tend();
      faults_.tend();
      if (random_.below(fault_pause) == 0) happen(2 * tick + 2, [&] { faults_.inject(2 * tick + 2); });
      if (random_.below(6) == 0) faults_.end_some();
      if (random_.below(40) == 0) mistakes_.clean_up();
      calls_.delete_what_is_safe();
      clients_.tend();
      clients_.send_in_order();
      reader_.tend();
      fleet_.stage.has_operator ? operate() : use_some_groups();
      fleet_.run_for(kTick);
    }
    if (strike_at >= draw_.ticks) incident_.give_up();
    incident_.end();
  }

  void operate() {
    if (random_.below(8) == 0) calls_.change_something();
    if (random_.below(32) == 0) calls_.tune_something();
    for (int i = 0; i < 2; ++i) {
      SimulatedHost& host = fleet_.any_host(random_);
      clients_.send(host, {1 + random_.below(i == 0 ? kGroups : 3)});
    }
  }

  /// The later groups are mostly idle, so that the faults find them asleep.
  void use_some_groups() {
    if (random_.below(30) == 0 && fleet_.stage.allows(Fault::group_turnover)) calls_.turn_over();
    SimulatedHost& host = fleet_.any_host(random_);
    const GroupId group{1 + random_.below(random_.below(16) == 0 ? kGroups : 2)};
    if (random_.below(2) == 0 && calls_.wanted.contains(group)) clients_.send(host, group);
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
  const Actors actors_{fleet_, faults_, calls_, recoveries_, clients_};
  Mistakes mistakes_{actors_};
  Incident incident_{draw_.kind, actors_};
};

}  // namespace

TrialResult run_hosts(const Service& service, const SimulateOptions& options, std::uint64_t seed, Watcher* watcher,
                      std::function<void(std::string_view)> on_line) {
  Stage stage{service, seed, options.specification, watcher, std::move(on_line), faults_of(seed, options)};
  const Draw draw(stage, options);
  for (const char* const mark :
       stage.has_operator ? std::span<const char* const>(kMarksOfOperator) : kMarksWithoutOperator)
    stage.marks[mark] = 0;
  stage.trace(fmt::format("{} first hosts, {} operator, incident {}, {} mistakes, {} states", draw.founders,
                          stage.has_operator ? "an" : "no", name_of(draw.kind), draw.has_mistakes ? "with" : "without",
                          stage.service.machine ? "volatile" : "durable"));
  TrialResult result;
  try {
    Run run(stage, draw, options, result.numbers);
    run.run();
    result.requests = run.requests();
    result.crashes = stage.crashes;
  } catch (...) {
    stage.verdicts.set_time(stage.now());
    report_exception(stage.verdicts);
  }
  result.finding = stage.verdicts.first();
  result.simulated = stage.now().time_since_epoch();
  result.events = stage.heap.count();
  result.trace_hash = stage.heap.hash();
  result.faults = std::move(stage.faults);
  result.marks = std::move(stage.marks);
  result.waivers = std::move(stage.waivers);
  result.has_operator = stage.has_operator;
  result.seconds = std::chrono::duration<double>(kTick).count() * static_cast<double>(draw.ticks);
  result.kinds = std::move(stage.kinds);
  result.plan = std::move(stage.plan);
  return result;
}

}  // namespace libraft::testkit::placed
