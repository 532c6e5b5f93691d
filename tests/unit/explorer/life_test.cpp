// Visits each state that the Life of a host can reach, with each meeting, each failure of a step, and each restart.
#include "placement/life.hpp"

#include "base/descent.hpp"
#include "support/catch.hpp"

#include <compare>
#include <cstddef>
#include <optional>
#include <set>
#include <vector>

namespace libraft::placement {
namespace {

using Stage = Life::Stage;
using Kind = LifeStep::Kind;

constexpr Incarnation kParent{0x1234'5678'9abc'def0};
constexpr Incarnation kStranger{0x0fed'cba9'8765'4321};
constexpr Incarnation kOwnDisk{1};

Incarnation child() {
  return base::child_of(kParent, base::Descent::recovery, {7});
}

/// A Life, and the truth about its host.
struct LivingHost {
  Life life;
  bool may_found = false;
  Incarnation history = {};  ///< of its placement, or the one that it waits for
  bool has_entries = false;
  bool has_left = false;
  bool runs_node = false;
  std::optional<LifeStep> step = {};  ///< under way
  bool may_leave = false;             ///< it has had an order, or has met a descendant
  bool has_seen_sign = false;

  friend auto operator<=>(const LivingHost&, const LivingHost&) = default;
};

/// Returns each meeting that a host with this history can have.
std::vector<Meeting> meetings_of(Incarnation own, bool has_entries) {
  std::vector<Meeting> all;
  for (const Incarnation other : {kParent, child(), kStranger}) {
    for (unsigned bits = 0; other != own && bits < 3u << 6; ++bits) {
      const auto bit = [bits](unsigned place) { return (bits >> place & 1) != 0; };
      Meeting& meeting = all.emplace_back(Meeting{{2}, {own, {}}, {other, {}}});
      meeting.own.standing = {{}, bit(0), !has_entries, bit(1), {}, kOwnDisk};
      meeting.other.standing = {{}, bit(2), bit(3), bit(4), {bits >> 6}, {9}};
      meeting.is_bootstrapped = has_entries && own != child();
      meeting.is_request = bit(5);
    }
  }
  return all;
}

class LifeSearch {
 public:
  /// Returns the number of states.
  std::size_t run() {
    for (const bool may_found : {false, true}) add({Life({.may_found = may_found}), may_found});
    while (!open_.empty()) {
      const LivingHost host = open_.back();
      open_.pop_back();
      judge(host);
      expand(host);
    }
    return seen_.size();
  }

  std::set<Stage> stages;

 private:
  void add(const LivingHost& host) {
    if (seen_.insert(host).second) open_.push_back(host);
  }

  /// Judges a transition within one process.
  void after(const LivingHost& before, const auto& change) {
    LivingHost host = before;
    change(host);
    const Stage was = before.life.stage();
    const Stage is = host.life.stage();
    if (was == Stage::removed && is != Stage::removed) FAIL("a removed host takes part again");
    if (was >= Stage::member && is < Stage::member) FAIL("a host forgets that a placement exists");
    if (is == Stage::founding && was != is && (!host.may_found || host.has_left)) FAIL("a host founds unallowed");
    if (was == Stage::stopped && host.life.serves() && host.history == before.history && host.has_entries)
      FAIL("a stopped host serves its placement again");
    add(host);
  }

  void judge(LivingHost host) {
    stages.insert(host.life.stage());
    if (host.life.is_leaving() && host.has_entries && !host.may_leave)
      FAIL("a host leaves its placement without a proof or an order");
    if (host.life.stage() == Stage::stopped && !host.has_seen_sign) FAIL("a host stops without a sign");
    if (host.step) end_step(host, true);
    for (int steps = 0; (host.step = next_step(host)); ++steps) {
      if (steps == 3) FAIL("the steps of a host never end");
      end_step(host, true);
    }
  }

  [[nodiscard]] static std::optional<LifeStep> next_step(const LivingHost& host) {
    return host.life.next_step(host.runs_node ? Life::Node::running : Life::Node::absent);
  }

  static void end_step(LivingHost& host, bool has_succeeded) {
    const LifeStep step = host.step.value_or(LifeStep());
    host.step.reset();
    host.life.on_step_ended(step, has_succeeded);
    if (step.kind == Kind::stop_groups) return;
    host.runs_node = has_succeeded && step.kind != Kind::retire;
    if (!has_succeeded || step.kind == Kind::retire || (step.kind == Kind::open && host.has_entries)) return;
    host.history = step.founder;
    if (step.kind == Kind::open) return;
    host.has_entries = step.kind == Kind::recover;
    host.has_left = true;
    host.may_leave = host.life.is_leaving() && host.may_leave;
  }

  static void meet(LivingHost& host, const Meeting& meeting) {
    const host_rpc::Standing& other = meeting.other.standing;
    const bool is_proof = base::supersedes(meeting.other.founder, host.history);
    const bool knows_earlier_disk = other.is_live && other.recorded != Incarnation{} && other.recorded != kOwnDisk;
    const bool is_sign = !other.is_empty && meeting.is_request && knows_earlier_disk;
    const Reaction reaction = host.life.on_meeting(meeting);
    if (reaction == Reaction::follow) host.may_leave = host.may_leave || is_proof;
    if (reaction == Reaction::stop) host.has_seen_sign = is_sign && meeting.is_bootstrapped;
  }

  void expand(const LivingHost& from) {
    after(from, [](LivingHost& host) { host.life.on_asked(); });
    after(from, [](LivingHost& host) { host.life.on_founding_seen(); });
    after(from, [](LivingHost& host) { host.life.on_removed(); });
    for (const Incarnation founder : {kParent, child(), kStranger}) {
      if (!from.runs_node) after(from, [founder](LivingHost& host) { host.life.on_told_of(founder); });
      if (founder == from.history) continue;
      after(from, [founder](LivingHost& host) {
        host.life.give_way(host.history, founder);
        host.may_leave = true;
      });
    }
    if (from.step) {
      for (const bool succeeds : {false, true}) after(from, [succeeds](LivingHost& host) { end_step(host, succeeds); });
    } else {
      after(from, [](LivingHost& host) { host.step = next_step(host); });
      if (from.history == kParent && from.has_entries && from.life.serves())
        after(from, [](LivingHost& host) { host.step = LifeStep{Kind::recover, child()}; });
    }
    if (from.runs_node && (!from.step || from.step->kind == Kind::stop_groups)) expand_running(from);
    const Life restarted({from.has_entries, from.has_left, from.may_found});
    add({restarted, from.may_found, from.has_entries ? from.history : Incarnation{}, from.has_entries, from.has_left});
  }

  void expand_running(const LivingHost& from) {
    after(from, [](LivingHost& host) { host.runs_node = false; });
    after(from, [](LivingHost& host) {
      if (host.history == Incarnation{}) host.history = kParent;
      host.has_entries = true;
      host.life.on_entry();
      host.life.on_read();
    });
    if (from.history == Incarnation{}) return;
    for (const Meeting& meeting : meetings_of(from.history, from.has_entries))
      after(from, [&meeting](LivingHost& host) { meet(host, meeting); });
  }

  std::set<LivingHost> seen_;
  std::vector<LivingHost> open_;
};

}  // namespace

TEST_CASE("a host leaves its placement only on a proof or an order, and stops only on a sign") {
  LifeSearch search;
  CHECK(search.run() > 1000);
  CHECK(search.stages.size() == 6);
}

TEST_CASE("a host that waits for a recovery of its placement is won by no stranger") {
  Life life({.has_data = true});
  Meeting meeting{{2}, {kParent, {}}, {child(), {{}, true, false, true, {}, {}}}};
  REQUIRE(life.on_meeting(meeting) == Reaction::follow);
  life.on_step_ended(life.next_step(Life::Node::running).value_or(LifeStep()), true);
  meeting.own = {child(), {{}, false, true, false, {}, {}}};
  meeting.other.founder = kStranger;
  CHECK(life.on_meeting(meeting) == Reaction::refuse);
  meeting.other.founder = base::child_of(kParent, base::Descent::recovery, {8});
  CHECK(life.on_meeting(meeting) == Reaction::follow);
}

TEST_CASE("of two hosts that meet, at most one follows the other") {
  for (const Incarnation own : {kParent, child(), kStranger}) {
    for (const bool has_entries : {false, true}) {
      for (const Meeting& meeting : meetings_of(own, has_entries)) {
        const Meeting reverse{{1}, meeting.other, meeting.own};
        if (reaction_to(meeting) == Reaction::follow && reaction_to(reverse) == Reaction::follow) FAIL("both follow");
      }
    }
  }
  CHECK(reaction_to({{2}, {kParent, {}}, {child(), {}}}) == Reaction::follow);
}

}  // namespace libraft::placement
