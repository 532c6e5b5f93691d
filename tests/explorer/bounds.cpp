#include "explorer/bounds.hpp"

#include <algorithm>
#include <bit>
#include <deque>
#include <utility>

namespace libraft::testkit::explore {

namespace {

using Action = ScriptLine::Action;

ScriptLine times_out(std::uint8_t node) {
  return {Action::happen, Happening::election_timeout, node, 0};
}
ScriptLine sends_heartbeats(std::uint8_t node) {
  return {Action::happen, Happening::heartbeat_due, node, 0};
}
/// All messages between these two nodes arrive, and their writes complete. Messages of other nodes wait.
ScriptLine settle(std::uint8_t node, std::uint8_t other) {
  return {Action::settle, Happening::deliver, node, other};
}
ScriptLine settle_late(std::uint8_t node, std::uint8_t other) {
  return {Action::settle_late, Happening::deliver, node, other};
}
ScriptLine settle_votes(std::uint8_t node, std::uint8_t other) {
  return {Action::settle_votes, Happening::deliver, node, other};
}
ScriptLine loses_quorum(std::uint8_t node) {
  return {Action::happen, Happening::quorum_lost, node, 0};
}
ScriptLine loses_all() {
  return {Action::lose_all, Happening::deliver, 0, 0};
}

/// Names for the counts.
struct Counts {
  std::uint8_t terms, in_flight, proposals, crashes;
};

Limits within(Counts counts) {
  Limits limits;
  limits.term_max = counts.terms;
  limits.in_flight = counts.in_flight;
  limits.proposals = counts.proposals;
  limits.crashes = counts.crashes;
  return limits;
}

Limits in_order(Limits limits) {
  limits.in_order = true;
  return limits;
}

Limits with_reads(Limits limits) {
  limits.reads = 1;
  return limits;
}

Limits with_quorum_loss(Limits limits) {
  limits.quorum_loss = true;
  return limits;
}

Limits with_loss(Limits limits) {
  limits.loses_entries = true;
  return limits;
}

Shape three(bool pre_vote) {
  Shape shape;
  shape.pre_vote = pre_vote;
  return shape;
}

Limits with_change(Limits limits) {
  limits.changes = 1;
  return limits;
}

/// Makes the last `goal` of three nodes the voters.
struct Change {
  std::size_t voters, goal;
};

/// The nodes that are no voters at first are new.
Shape changing(Change change, bool pre_vote) {
  Shape shape = three(pre_vote);
  shape.voters = change.voters;
  shape.newcomers = 3 - change.voters;
  shape.goal = change.goal;
  return shape;
}

Shape with_all_votes(Shape shape) {
  shape.bootstraps_with_majority = false;
  return shape;
}

Shape with_twin(Shape shape) {
  shape.has_twin = true;
  return shape;
}

Shape voter_and_learner() {
  Shape shape;
  shape.voters = 1;
  shape.learners = 1;
  return shape;
}

/// Node 1 leads term 1, and all nodes have its no-op.
std::vector<ScriptLine> elected() {
  return {times_out(1), settle(1, 2), settle(1, 3), sends_heartbeats(1), settle(1, 2), settle(1, 3), loses_all()};
}

/// Node 1 led term 1, with its no-op on its own disk and that of node 2 only; node 3, with an empty log, is about to
/// lead a later term or to lose to one. From here, in two more elections, Figure 3.7 of the thesis (Figure 8 of the
/// paper) is near.
std::vector<ScriptLine> two_logs() {
  return {times_out(1), settle(1, 2), loses_all(), times_out(3), settle(3, 2), loses_all()};
}

/// Node 2 led term 2, and began to replace node 1 by its second incarnation, node 4. Only these two have the joint
/// configuration, so both incarnations can campaign. `then` follows.
std::vector<ScriptLine> twin_admitted(const std::vector<ScriptLine>& then) {
  std::vector<ScriptLine> script{times_out(2), settle(2, 3),        settle(2, 1),
                                 loses_all(),  sends_heartbeats(2), settle_late(2, 4)};
  // The next reply says that node 4 has applied its log. A read asks for it before the leader checks its quorum.
  script.insert(script.end(), {{Action::happen, Happening::read, 2, 0}, settle(2, 4), loses_all(), loses_quorum(2)});
  script.insert(script.end(), then.begin(), then.end());
  return script;
}

using Script = std::vector<ScriptLine>;

Script operator+(Script first, const Script& then) {
  first.insert(first.end(), then.begin(), then.end());
  return first;
}

ScriptLine happens(Happening what, std::uint8_t node, std::uint8_t argument = 0) {
  return {Action::happen, what, node, 0, argument};
}

Shape with_metadata(bool pre_vote) {
  Shape shape = three(pre_vote);
  shape.has_metadata = true;
  return shape;
}

Shape with_patience() {
  Shape shape = with_metadata(true);
  shape.has_patience = true;
  return shape;
}

Limits with_fault(Happening fault, Limits limits) {
  limits.faults |= bit_of(fault);
  return limits;
}

Limits with_rounds(std::uint8_t rounds, Limits limits) {
  limits.rounds = rounds;
  return limits;
}

/// A node restarts with a fault, and its peers see the new start.
Script restarts(Happening fault, std::uint8_t node, std::uint8_t argument) {
  return {loses_all(), happens(fault, node, argument), settle(node, node == 1 ? 2 : 1), settle(node, node == 3 ? 2 : 3),
          loses_all()};
}

Script is_damaged(std::uint8_t node, std::uint8_t index) {
  return {happens(Happening::damage, node, index), loses_all()};
}

/// Node 2 leads term 2. Its no-op, entry 2, is committed, and only node 1 has it too.
Script on_two_disks() {
  return {times_out(2), settle(2, 1), loses_all()};
}

Script torn() {
  return on_two_disks() + restarts(Happening::tear, 1, 1);
}

/// A command follows the no-op, and a torn write takes both from node 1. It gets entry 2 again, so its storage forgets
/// the torn write, and crashes.
Script restarted_after_torn_write() {
  const ScriptLine sends_again{Action::settle_in_memory, Happening::deliver, 2, 1};
  return on_two_disks() + Script{happens(Happening::propose, 2, 1), settle(2, 1)} + restarts(Happening::tear, 1, 1) +
         Script{sends_heartbeats(2), sends_again, sends_heartbeats(2), sends_again} + restarts(Happening::crash, 1, 1);
}

/// Node 1 leads term 2, and nobody else has its no-op.
Script on_one_disk() {
  return {times_out(1), settle_votes(3, 1), loses_all()};
}

/// Then node 2 leads term 3, replaces that entry by its own, and commits it. A torn write brings the old one back.
Script replaced_entry_returns() {
  return on_one_disk() + Script{times_out(2), loses_all(), times_out(2), settle_votes(3, 2), settle(2, 1)} +
         restarts(Happening::tear, 1, kUndoTruncation);
}

/// Both peers see a start of node 1 that the copy of its disk lacks.
Script copied() {
  return Script{happens(Happening::back_up, 1)} + restarts(Happening::crash, 1, 0);
}

/// Node 2 leads term 2, and does not know that node 1 has elected node 3 in term 3.
Script leader_deposed() {
  const Script reaches_third{sends_heartbeats(2), settle(2, 3)};
  return copied() + on_two_disks() + reaches_third + reaches_third +
         Script{loses_all(), times_out(3), settle_late(1, 3), loses_all()};
}

/// Node 3 asks for a vote in term 2. That request is late: node 1 restarts, elects node 2, and is rolled back first.
Script late_request_for_vote() {
  const ScriptLine sees_start{Action::settle_handshakes, Happening::deliver, 1, 3};
  return Script{happens(Happening::back_up, 1), times_out(3), happens(Happening::crash, 1), sees_start, settle(1, 2)} +
         Script{times_out(2), settle_votes(1, 2), happens(Happening::roll_back, 1), settle_votes(1, 3)};
}

/// All nodes are quiescent, if the shape allows it.
Script idle() {
  return elected() + Script{sends_heartbeats(1), settle(1, 2), settle(1, 3)};
}

Shape with_quiescence() {
  Shape shape = three(true);
  shape.quiesces = true;
  return shape;
}

std::vector<Bound> recovery_bounds() {
  const Shape free = with_metadata(false), patient = with_patience();
  constexpr Coverage kSurvived = kCommittedEntryLost | kVoteWithheld | kLeaderElected;
  constexpr Coverage kRested = kLeaderQuiescent | kFollowerWoken;
  constexpr Coverage kRestedAtOnce = kRested | kReplyOmitted | kQuiescentWithoutReplies;
  const Limits no_election = within({2, 1, 0, 0}), election = within({3, 1, 0, 0});
  const Script both_damaged = restarted_after_torn_write() + is_damaged(1, 1) + is_damaged(2, 3);
  return {
      {"torn-writes",
       "a torn write takes committed entries from one of their two disks",
       {{"a restart after the torn write", free, restarted_after_torn_write(), election, kSurvived},
        {"an entry on two disks, 1 torn write", free, on_two_disks(), with_fault(Happening::tear, election),
         kSurvived}}},
      {"patience",
       "the patience after a torn write is finite, and the voter with the intact copy does not stay away",
       {{"that voter campaigns", patient, torn() + Script{loses_quorum(2)}, election, kSurvived | kPatienceEnded},
        {"that voter repairs an older entry", patient, torn() + is_damaged(2, 1), election,
         kSurvived | kEntryFetched}}},
      {"repair",
       "an entry cannot be read, alone or after a torn write",
       {{"an entry on two disks, 1 damaged entry", free, on_two_disks(),
         with_rounds(2, with_fault(Happening::damage, no_election)), kEntryFetched},
        {"an entry on one disk is damaged", free, on_one_disk() + is_damaged(1, 2), with_rounds(2, election),
         kDroppedAsMinority},
        {"one copy is torn, the other one damaged, and both nodes repair", free, both_damaged,
         with_rounds(2, no_election), kCommittedEntryLost | kLossAdmitted},
        {"a torn write brings a replaced entry back, which is damaged", free,
         replaced_entry_returns() + is_damaged(1, 2), with_rounds(1, within({4, 1, 0, 0})),
         kSurvived | kDroppedByLeader}}},
      {"rollback",
       "a node starts from an old copy of its disk",
       // The largest search is last, because a bug can make it ten times larger.
       {{"a deposed leader, 1 proposal, 1 rollback", free, leader_deposed(),
         with_fault(Happening::roll_back, within({3, 1, 1, 0})), kCommittedEntryLost | kRollbackDetected},
        {"a request for a vote is older than the forgotten start", free, late_request_for_vote(), within({2, 1, 0, 0}),
         kRollbackDetected},
        {"an entry on two disks, 1 rollback", free, copied() + on_two_disks(),
         with_fault(Happening::roll_back, election), kCommittedEntryLost | kRollbackDetected | kLeaderElected}}},
      {"connections",
       "a leader or its follower loses the connection",
       {{"a leader, 1 proposal, 1 lost connection", three(true), elected(),
         with_fault(Happening::connection_lost, within({2, 1, 1, 0})), kElectionHurried | kLeaderElected}}},
      {"quiescence",
       "the timers of an idle group stop",
       {{"an idle group, 1 proposal, 1 read", with_quiescence(), idle(), with_reads(within({1, 1, 1, 0})),
         kRestedAtOnce},
        {"an idle group, 1 proposal, 1 crash", with_quiescence(), idle(), within({1, 1, 1, 1}), kRestedAtOnce},
        {"an idle group, 1 crash, 2 terms", with_quiescence(), idle(), within({2, 1, 0, 1}), kRested | kLeaderElected},
        {"an idle group, 1 lost connection", with_quiescence(), idle(),
         with_fault(Happening::connection_lost, within({2, 1, 0, 0})), kRested | kElectionHurried}}},
  };
}

Bound quick_form(Bound bound) {
  bound.name += "-quick";
  bound.about += "; up to the last election";
  for (Start& start : bound.starts) start.limits.ends_with_election = true;
  return bound;
}

std::vector<Bound> make_bounds() {
  const Shape free = three(false), shipped = three(true);
  const Start voter_with_learner{"a voter and a learner", voter_and_learner(), {}, within({3, 2, 1, 1})};
  const Start way_to_figure_3_7{"two logs that differ, 3 terms", free, two_logs(), within({3, 1, 0, 0})};
  const Limits change_and_crash = with_change(within({2, 1, 0, 1}));
  const Start new_node{"2 voters are replaced by a new node, 1 crash", changing({2, 1}, true), elected(),
                       change_and_crash};
  const std::vector<ScriptLine> old_one_wins{times_out(1), settle_votes(3, 1), loses_all()};
  return {
      {"two-terms",
       "3 nodes, 2 terms, 1 proposal, 1 crash, 1 message in flight",
       {{"empty disks, 1 proposal and 1 crash", free, {}, within({2, 1, 1, 1})},
        {"empty disks, pre-vote, 1 crash", shipped, {}, within({2, 1, 0, 1})}}},
      {"elected",
       "from a leader: 1 proposal, 1 crash, 2 messages in flight, 2 terms, pre-vote (with both a proposal and a crash, "
       "a link keeps the order of messages); from the way to Figure 3.7; and one voter with a learner",
       {voter_with_learner,
        way_to_figure_3_7,
        {"a leader, no second election, 1 read", shipped, elected(), with_reads(within({1, 2, 1, 1}))},
        {"a leader, 1 proposal and 1 crash, links keep their order", shipped, elected(),
         in_order(within({2, 2, 1, 1}))},
        {"a leader, 1 crash", shipped, elected(), within({2, 2, 0, 1})},
        {"a leader, 1 proposal", shipped, elected(), within({2, 2, 1, 0})}}},
      {"two-terms-quick",
       "two-terms with 1 proposal or 1 crash from empty disks, and both from a leader",
       {{"empty disks, 1 proposal", free, {}, within({2, 1, 1, 0})},
        {"empty disks, 1 crash", free, {}, within({2, 1, 0, 1})},
        {"empty disks, pre-vote, 1 crash", shipped, {}, within({2, 1, 0, 1})},
        {"empty disks, the votes of all first voters, 1 crash", with_all_votes(shipped), {}, within({1, 2, 0, 1})},
        {"a leader, 1 proposal and 1 crash", free, elected(), within({2, 1, 1, 1})}}},
      {"elected-quick",
       "elected with 1 proposal or 1 crash (a link keeps the order of messages), and both with 1 message in flight",
       {voter_with_learner,
        way_to_figure_3_7,
        {"a leader, no second election, 1 read", shipped, elected(), with_reads(within({1, 2, 1, 1}))},
        {"a leader, 1 crash, links keep their order", shipped, elected(), in_order(within({2, 2, 0, 1}))},
        {"a leader, 1 proposal, links keep their order", shipped, elected(), in_order(within({2, 2, 1, 0}))},
        {"a leader, 1 proposal and 1 crash, 1 in flight", shipped, elected(), within({2, 1, 1, 1})}}},
      {"members",
       "from a leader: 1 change of the members, 1 crash, 1 message in flight, 2 terms",
       {new_node,
        {"1 of 2 voters is replaced, 1 crash", changing({2, 2}, false), elected(), change_and_crash},
        {"2 of 3 voters are removed, 1 crash", changing({3, 1}, false), elected(), change_and_crash}}},
      {"members-quick",
       "members with 1 crash or with 3 voters",
       {new_node, {"2 of 3 voters are removed", changing({3, 1}, true), elected(), with_change(within({2, 1, 0, 0}))}}},
      {"disks",
       "an old and a new incarnation of a node side by side, and a log that loses its end",
       {{"the old incarnation leads", with_twin(free), twin_admitted(old_one_wins), in_order(within({3, 2, 0, 0}))},
        {"an entry on two disks, 1 loss",
         free,
         {times_out(1), settle(1, 2), loses_all()},
         with_loss(within({2, 1, 0, 1}))}}},
      {"three-terms",
       "3 nodes from empty disks, 3 terms, 2 proposals, 1 read, 2 crashes, 2 messages in flight: as deep as time "
       "allows",
       {{"empty disks", shipped, {}, with_quorum_loss(with_reads(within({3, 2, 2, 2})))}}},
  };
}

/// Sent messages wait in a separate queue, because a script has no limit on messages.
class ScriptRun {
 public:
  ScriptRun(const Cluster& cluster, World world) : cluster_(cluster), world_(world), start_(world) {}

  void run(const ScriptLine& line) {
    switch (line.action) {
      case Action::happen:
        return happen({line.what, line.node, line.argument});
      case Action::settle:
      case Action::settle_late:
      case Action::settle_votes:
      case Action::settle_in_memory:
      case Action::settle_handshakes:
        return settle(line.node, line.other, line.action);
      case Action::lose_all:
        return under_way_.clear();
    }
  }
  [[nodiscard]] const World& world() const { return world_; }
  [[nodiscard]] Coverage coverage() const { return coverage_; }
  /// The first that was found.
  [[nodiscard]] const std::optional<Violation>& violation() const { return violation_; }

 private:
  [[nodiscard]] const NodeView& view(std::uint8_t node) const {
    return cluster_.catalogue().view(world_.nodes[node - 1u]);
  }
  [[nodiscard]] bool is_writing(std::uint8_t node) const { return view(node).is_writing; }

  void happen(const Move& move) {
    std::vector<MessageKey> sent;
    const Successor next = cluster_.after(world_, move, sent);
    world_ = next.world;
    world_.crashes = world_.proposals = world_.reads = world_.changes = 0;
    world_.faults = 0;
    coverage_ |= static_cast<Coverage>(next.coverage & ~kLeaderElected);
    path_.push_back({move, world_});
    if (next.violation != nullptr && !violation_) violation_ = Violation{next.violation, start_, path_};
    under_way_.insert(under_way_.end(), sent.begin(), sent.end());
  }

  void settle(std::uint8_t node, std::uint8_t other, Action action) {
    bool is_late = action == Action::settle_late || action == Action::settle_votes;
    const auto goes = [&](MessageKey key, std::uint8_t from, std::uint8_t to) {
      const KnownMessage& message = cluster_.catalogue().message(key);
      if (action == Action::settle_votes && std::holds_alternative<AppendEntries>(message.message.body)) return false;
      if (action == Action::settle_handshakes && message.asks_for_vote) return false;
      return message.from == from &&
             (message.to == to || (message.reaches_twin && cluster_.catalogue().shape().is_twin(to)));
    };
    const auto is_between = [&](MessageKey key) { return goes(key, node, other) || goes(key, other, node); };
    while (!violation_) {
      if (is_writing(node)) {
        happen({Happening::write_completes, node, 0});
      } else if (is_writing(other) && action != Action::settle_in_memory) {
        happen({Happening::write_completes, other, 0});
      } else if (const auto found = std::find_if(under_way_.begin(), under_way_.end(), is_between);
                 found != under_way_.end()) {
        const MessageKey key = *found;
        under_way_.erase(found);
        const std::uint8_t to = goes(key, node, other) ? other : node;
        happen({to == node && std::exchange(is_late, false) ? Happening::deliver_late : Happening::deliver, to, key});
      } else {
        return;
      }
    }
  }

  const Cluster& cluster_;
  World world_;
  World start_;
  Coverage coverage_ = 0;
  std::vector<PathStep> path_;
  std::optional<Violation> violation_;
  std::deque<MessageKey> under_way_;
};

}  // namespace

const std::vector<Bound>& bounds() {
  static const std::vector<Bound> all = [] {
    std::vector<Bound> both = make_bounds();
    for (const Bound& bound : recovery_bounds()) both.insert(both.end(), {bound, quick_form(bound)});
    return both;
  }();
  return all;
}

const Bound* find_bound(std::string_view name) {
  const auto found =
      std::find_if(bounds().begin(), bounds().end(), [&](const Bound& bound) { return bound.name == name; });
  return found == bounds().end() ? nullptr : &*found;
}

Scripted scripted(Catalogue& catalogue, const Start& start) {
  const Cluster cluster(catalogue, start.limits);
  ScriptRun script(cluster, cluster.boot());
  for (const ScriptLine& line : start.script) {
    if (!script.violation()) script.run(line);
  }
  return {script.world(), script.violation(), script.coverage()};
}

SearchResult explore(Catalogue& catalogue, const Start& start, const SearchLimits& limits) {
  const Scripted begin = scripted(catalogue, start);
  SearchResult result;
  result.violation = begin.violation;
  if (!begin.violation) result = search(Cluster(catalogue, start.limits), begin.world, limits);
  result.coverage |= begin.coverage;
  if (const auto missed = static_cast<Coverage>(start.must_reach & ~result.coverage);
      result.is_complete && missed != 0) {
    const std::string_view name = kCoverageNames.at(static_cast<std::size_t>(std::countr_zero(missed)));
    result.violation = Violation{"coverage: " + std::string(name), begin.world, {}};
  }
  return result;
}

}  // namespace libraft::testkit::explore
