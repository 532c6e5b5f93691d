// How the placement deals with the space, the silence and the maintenance of hosts, and with a change of mind.
#include "placement/operations/operations.hpp"
#include "placement/operations/outlook.hpp"
#include "placement/planner/outage_watch.hpp"
#include "planned_cluster.hpp"

#include <array>
#include <chrono>
#include <functional>
#include <optional>
#include <string>

namespace libraft::placement {
namespace {

/// Twelve groups live on the hosts 1 to 3. The hosts 4 to 6 are empty.
struct SixHosts : Planned {
  SixHosts() {
    for (std::uint64_t id = 1; id <= 3; ++id) add_host(id);
    create(12);
    for (std::uint64_t id = 4; id <= 6; ++id) add_host(id);
    elect();
  }

  [[nodiscard]] std::ptrdiff_t replicas_on(std::uint64_t host) const {
    return std::count_if(map.groups.begin(), map.groups.end(),
                         [host](const auto& each) { return each.second.needs({host}); });
  }
  void set_sizes(std::uint64_t bytes) {
    for (const auto& [id, group] : GroupMap(map.groups)) apply(ReportSize{id, bytes});
  }
  /// Applies the commands of the operation, and lets it look again.
  Progress begin(Operation& operation) {
    Progress progress = advance(operation, map);
    if (progress.failure) return progress;
    for (const Command& command : progress.commands) apply(command);
    return advance(operation, map);
  }
  std::error_code error_of(Operation operation) { return begin(operation).failure.value_or(Failure()).error; }

  /// Host 6 leads the placement group, and plans once a second.
  void pass(int seconds, const std::set<std::uint64_t>& silent) {
    leader.identity.node = {6};
    leader.progress.resize(5);
    for (; seconds > 0; --seconds) {
      for (std::uint64_t id = 1; id <= 5; ++id) {
        PeerProgress& each = leader.progress.at(id - 1);
        each.id = {id};
        each.versions.emplace();
        each.is_active = !silent.contains(id);
        each.availability = each.is_active ? Availability::available : Availability::silent;
        each.silent_for = each.is_active ? Duration() : each.silent_for + std::chrono::seconds(1);
      }
      std::vector<Command> notes;
      hosts = watch->look_at_hosts(map, leader, now += std::chrono::seconds(1), notes);
      for (const Command& note : notes) apply(note);
      settle();
    }
  }

  void elect() {
    watch.emplace(
        OutageWatch::Delays{std::chrono::milliseconds(250), std::chrono::seconds(2), std::chrono::seconds(10)});
  }

  std::optional<OutageWatch> watch;
  Status leader;
  TimePoint now;
};

}  // namespace

TEST_CASE_METHOD(SixHosts, "a dead host is replaced, and gets its share back only when it has stopped flapping") {
  pass(9, {1});
  CHECK(replicas_on(1) == 12);
  pass(2, {1});
  CHECK(replicas_on(1) == 0);
  const auto replaced = map.groups;
  for (int flap = 0; flap < 5; ++flap) {
    pass(9, {});
    pass(12, {1});
  }
  CHECK(map.groups == replaced);
  pass(10, {});
  CHECK(replicas_on(1) == 6);
}

TEST_CASE_METHOD(SixHosts,
                 "no host is replaced while half are silent, in its maintenance, or in a group without a quorum") {
  SECTION("half of the hosts") {
    pass(60, {1, 4, 5});
  }
  SECTION("a maintenance") {
    apply(SetMaintenance{{1}, true});
    pass(60, {1});
    apply(SetMaintenance{{1}, false});
  }
  SECTION("no quorum") {
    pass(60, {1, 2});
    CHECK(replicas_on(1) == 12);
    pass(1, {1});
    CHECK(replicas_on(1) == 0);
    return;
  }
  pass(9, {1});
  CHECK(replicas_on(1) == 12);
  pass(2, {1});
  CHECK(replicas_on(1) == 0);
}

TEST_CASE_METHOD(SixHosts, "a host in a crash loop is replaced, although it loads its groups in each life") {
  for (int life = 0; life < 3; ++life) {
    CHECK(replicas_on(1) == 12);
    pass(4, {1});
    apply(ReportLoading{{1}, true});
    pass(1, {});
  }
  CHECK(replicas_on(1) == 0);
}

TEST_CASE_METHOD(SixHosts, "a new leader of the placement goes on with the outage of a host") {
  for (int term = 0; term < 3; ++term) {
    CHECK(replicas_on(1) == 12);
    leader.progress.clear();
    elect();
    pass(4, {1});
  }
  CHECK(replicas_on(1) == 0);
}

TEST_CASE_METHOD(SixHosts, "a rebalance does not end before a host that is not down has its share") {
  std::function<void()> cure;
  SECTION("the host starts its groups") {
    apply(ReportLoading{{4}, true});
    cure = [this] { apply(ReportLoading{{4}, false}); };
  }
  SECTION("it has not answered a new leader yet") {
    hosts.up.erase({4});
    cure = [this] { hosts.up.insert({4}); };
  }
  apply(BeginRebalance{});
  SECTION("it has failed to join each group") {
    for (std::uint64_t id = 1; id <= 12; ++id) edit({id}, [](GroupEntry& group) { group.useless = {{4}}; });
    cure = [this] { hosts.may_retry = true; };
  }
  settle();
  CHECK(replicas_on(4) == 0);
  CHECK(map.rebalance != LogIndex{});
  cure();
  settle();
  CHECK(replicas_on(4) == 6);
  CHECK(map.rebalance == LogIndex{});
}

TEST_CASE_METHOD(SixHosts, "a dry run tells as many moves as the operation makes, and refuses as it does") {
  const bool is_removal = GENERATE(false, true);
  Operation operation = is_removal ? Operation(Remove{{1}}) : Rebalance{};
  const std::vector<ReplicaMove> moves = dry_run(operation, map).value();
  CHECK(moves.size() == (is_removal ? 12 : 18));
  for (const ReplicaMove& move : moves) {
    CHECK(map.find(move.group)->members.has(move.from));
    CHECK(move.to > NodeId{3});
  }
  REQUIRE(!begin(operation).failure);
  settle();
  CHECK(replicas_on(4) + replicas_on(5) + replicas_on(6) == std::ssize(moves));
  CHECK(dry_run(Remove{{9}}, map).error().reason == "there is no host 9");
}

TEST_CASE_METHOD(SixHosts, "a move, a drain and a rebalance tell how many groups are done") {
  using Work = std::vector<PlacementWork>;
  using Kind = PlacementWork::Kind;
  Work work;
  const auto look = [&] { return work = work_of(map, work); };
  for (const std::uint64_t id : {1u, 2u}) REQUIRE(!error_of(Move{{id}, {1}, {4}}));
  CHECK(look() == Work{{Kind::move, {}, 0, 2}});
  apply(ReportGroup{{1}, {{{2}, ""}, {{3}, ""}, {{4}, ""}}, {}, {7}, {at}, first().revision});
  CHECK(look() == Work{{Kind::move, {}, 1, 2}});
  settle();
  CHECK(look().empty());

  apply(DrainHost{{1}});
  CHECK(look() == Work{{Kind::drain, {1}, 0, 10}});
  hosts.up.erase({5});
  hosts.up.erase({6});
  apply(JoinHost{{4}, {}, 5});
  settle();
  CHECK(look() == Work{{Kind::drain, {1}, 3, 10}});
  apply(CancelMoves{});
  apply(BeginRebalance{});
  CHECK(look() == Work{{Kind::rebalance, {}, 0, 13}});
}

TEST_CASE_METHOD(SixHosts, "a drain fills no host beyond four fifths, and takes one in maintenance last") {
  set_sizes(1'000'000);
  apply(ReportCondition{{4}, {5'000'000}});
  apply(ReportCondition{{5}, {10'000'000}});
  apply(SetMaintenance{{6}, true});
  REQUIRE(!error_of(Remove{{1}}));
  settle();
  CHECK(std::array{replicas_on(4), replicas_on(5), replicas_on(6)} == std::array<std::ptrdiff_t, 3>{3, 7, 2});
}

TEST_CASE_METHOD(SixHosts, "an operation is refused without space, and names the full hosts if it has begun") {
  set_sizes(1'000'000);
  for (const std::uint64_t id : {4u, 5u, 6u}) apply(ReportCondition{{id}, {1'000'000}});
  CHECK(error_of(Remove{{1}}) == errc::overloaded);
  CHECK(error_of(Move{{1}, {1}, {4}}) == errc::overloaded);
  CHECK(error_of(Resize{{{1}, {2}, {3}}, 4}) == errc::overloaded);
  apply(DrainHost{{1}});
  apply(ReportCondition{{6}, {0, "a state is in the way"}});
  Operation removal = Remove{{1}};
  CHECK(advance(removal, map, {NodeId{5}}).waits_for ==
        "host 1 still has 12 groups. No host can take a replica of group 1: host 4 lacks the space; host 5 cannot be "
        "reached; host 6 is held up: a state is in the way");
}

TEST_CASE_METHOD(SixHosts, "the bytes on their way to a host bound its moves") {
  hosts.up = {{1}, {2}, {3}, {4}};
  apply(DrainHost{{1}});
  CHECK(plan(map, hosts, {}).size() == 8);
  set_sizes(1000);
  CHECK(plan(map, hosts, {}).size() == 12);
  set_sizes(2 * kIncomingBytesMax);
  CHECK(plan(map, hosts, {}).size() == 1);
}

TEST_CASE_METHOD(SixHosts, "the map refuses the removal that would leave too few hosts, from its version 1 on") {
  const std::array<Command, 5> crossed{DrainHost{{1}}, DrainHost{{2}}, DrainHost{{3}}, DrainHost{{4}},
                                       WantGroup{{13}, 4}};
  const std::uint32_t version = GENERATE(0u, 1u);
  map.apply(crossed, {++at}, version);
  CHECK(!map.is_active({3}));
  CHECK(map.is_active({4}) == (version == 1));
  CHECK(map.groups.size() == (version == 1 ? 12 : 13));
}

TEST_CASE_METHOD(SixHosts, "a group gets another number of voters only on request, and loses a silent one first") {
  CHECK(error_of(Create{{{1}}, 5}) == errc::invalid_argument);
  CHECK(error_of(Resize{{{1}}, 7}) == errc::invalid_argument);
  CHECK(error_of(Resize{{{13}}, 5}) == errc::unknown_group);
  REQUIRE(!error_of(Resize{{{1}}, 6}));
  settle();
  CHECK(!error_of(Create{{{1}}}));
  hosts.up.erase({6});
  REQUIRE(!error_of(Resize{{{1}}, 2}));
  Operation repeated = Resize{{{1}}, 2};
  CHECK(advance(repeated, map).commands.size() == 1);
  CHECK(advance(repeated, map).commands.empty());
  settle();
  CHECK(map.find(GroupId{1})->members.voters == std::vector<NodeId>{{4}, {5}});
}

TEST_CASE_METHOD(SixHosts, "a new number of voters holds if it overtakes a plan for the old number") {
  GroupId id{1};
  SECTION("a plan to grow") {
    apply(SetFactor{id, 4});
  }
  SECTION("a plan to shrink") {
    apply(SetFactor{id, 2});
  }
  SECTION("a plan to create the group") {
    id = {13};
    apply(WantGroup{id, 4});
  }
  const std::vector<Command> overtaken = plan(map, hosts, {});
  apply(SetFactor{id, 3});
  for (const Command& command : overtaken) apply(command);
  const GroupEntry group = *map.find(id);
  std::vector<Peer> voters;
  for (const NodeId host : group.future().voters) voters.push_back({host, map.find(host)->address});
  REQUIRE(voters.size() != 3);
  apply(ReportGroup{id, voters, {}, {7}, {at}, group.revision});
  settle();
  CHECK(map.find(id)->members.voters.size() == 3);
}

TEST_CASE_METHOD(SixHosts, "after a recovery of the placement, a creation that waits tells of forgotten groups") {
  Operation creation = Create{{{13}}};
  REQUIRE(!begin(creation).failure);
  for (const Command& command : plan(map, hosts, {})) apply(command);
  CHECK(advance(creation, map).waits_for == "waiting for a first leader of 1 group");
  apply(NoteRecovery{{8}, {7}, true});
  CHECK(advance(creation, map).waits_for.find("If group 13 existed before the recovery") != std::string::npos);
}

TEST_CASE_METHOD(SixHosts, "a cancellation ends the waiting calls, and takes back the moves from hosts that are well") {
  std::array<Operation, 3> calls{Move{{1}, {2}, {4}}, Rebalance{}, Remove{{1}}};
  for (Operation& call : calls) REQUIRE(!begin(call).failure);
  for (const Command& command : plan(map, hosts, {})) apply(command);
  REQUIRE(replicas_on(6) > 0);
  const bool is_silent = GENERATE(false, true);
  if (is_silent) apply(NoteHealth{{1}, HostEntry::Health::silent});
  REQUIRE(!error_of(Cancel{}));
  settle();
  CHECK(replicas_on(1) == (is_silent ? 0 : 12));
  for (const Operation& call : std::span(calls).subspan(is_silent ? 1 : 0)) CHECK(error_of(call) == errc::cancelled);
}

TEST_CASE_METHOD(SixHosts, "a second move of the same replica redirects the first") {
  Operation first = Move{{1}, {1}, {4}};
  REQUIRE(!begin(first).failure);
  REQUIRE(!error_of(Move{{1}, {1}, {5}}));
  CHECK(error_of(first) == errc::cancelled);
  settle();
  CHECK(map.find(GroupId{1})->members.voters == std::vector<NodeId>{{2}, {3}, {5}});
}

TEST_CASE_METHOD(SixHosts, "a move that returns to its first target is taken back first") {
  for (const std::uint64_t to : {4u, 5u, 4u}) REQUIRE(!error_of(Move{{1}, {1}, {to}}));
  settle();
  REQUIRE(!error_of(Move{{1}, {1}, {4}}));
  CHECK(map.find(GroupId{1})->future().voters == std::vector<NodeId>{{2}, {3}, {4}});
}

TEST_CASE_METHOD(SixHosts, "a call that only waits does not begin a cancelled operation again") {
  CHECK(!error_of(Rebalance{.has_begun = true}));
  REQUIRE(!error_of(Cancel{}));
  const ClusterMap before = map;
  CHECK(error_of(Rebalance{.has_begun = true}) == errc::cancelled);
  CHECK(error_of(Remove{{1}, true}) == errc::cancelled);
  CHECK(map == before);
}

TEST_CASE_METHOD(SixHosts, "a group that shrinks chooses anew if a voter that stays has crashed") {
  REQUIRE(!error_of(Resize{{{1}}, 2}));
  apply(plan(map, hosts, {}).at(0));
  const NodeId crashed = map.find(GroupId{1})->future().voters.at(0);
  hosts.unreachable = {crashed};
  settle();
  CHECK(!map.find(GroupId{1})->needs(crashed));
}

TEST_CASE_METHOD(SixHosts, "an old replica stays for a reader only until its host must replace a dead voter") {
  edit({1}, [](GroupEntry& group) { group.leavers = {{4}, {5}, {6}}; });
  apply(HoldLog{{1}, {1}});
  CHECK((plan(map, hosts, {}).empty() && first().awaits_reader()));
  hosts.up.erase({1});
  hosts.down = hosts.dead = {{1}};
  for (const Command& command : plan(map, hosts, {})) apply(command);
  CHECK(!first().awaits_reader());
}

TEST_CASE_METHOD(SixHosts, "a rebalance leaves hosts in maintenance alone") {
  for (const std::uint64_t id : {1u, 6u}) apply(SetMaintenance{{id}, true});
  apply(BeginRebalance{});
  settle();
  CHECK(std::array{replicas_on(1), replicas_on(2), replicas_on(6)} == std::array<std::ptrdiff_t, 3>{12, 6, 0});
}

TEST_CASE_METHOD(SixHosts, "a group whose members were all removed by hand is gone until a leader reports it") {
  for (const std::uint64_t host : {1u, 2u}) apply(DeclineGroup{{1}, {host}, true});
  Operation removal = Remove{{3}};
  CHECK(begin(removal).waits_for.ends_with("Group 1 has no quorum without the hosts 1, 2, where `remove` was called"));
  apply(DeclineGroup{{1}, {3}, true});
  CHECK((first().is_gone() && first().leavers.empty()));
  CHECK(error_of(Create{{{1}}}) == errc::invalid_argument);
  apply(ReportGroup{{1}, {{{4}, "host:4"}}, {}, first().founder, next(first().seen_at), {}});
  CHECK((!first().is_gone() && first().factor == 1));
}

}  // namespace libraft::placement
