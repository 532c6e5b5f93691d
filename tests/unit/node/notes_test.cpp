// The metadata of a node, the plan of a repair, and the decisions that rest on them.
#include "codec/rpc_codec.hpp"
#include "protocol/metadata.hpp"
#include "protocol/recovery/repair.hpp"
#include "protocol/recovery/repair_plan.hpp"
#include "support/catch.hpp"

#include <vector>

namespace libraft::protocol {
namespace {

using rpc::EntriesWanted;
using rpc::Holding;
using rpc::Start;

Entry entry_at(std::uint64_t index, std::uint64_t term) {
  return {{{index}, {term}}, EntryKind::command, Bytes("x")};
}

/// Node 1 of three. Its log has entries 3 to 5 of term 1 and 6 to 8 of term 2, and cannot read 5 and 6.
Damage damage_of_node_1() {
  Damage damage;
  RecoveredState& state = damage.state;
  state.identity.node = {1};
  state.hard_state.term = {3};
  state.start = {{2}, {1}};
  state.last = {{8}, {2}};
  state.term_runs = {{{5}, {1}}, state.last};
  state.configurations.emplace_back().value.voters = {{{1}, "", {11}}, {{2}, "", {12}}, {{3}, "", {13}}};
  state.snapshot.emplace().last = state.start;
  damage.unreadable = {{{5}, {6}}};
  return damage;
}

RepairPlan::Answers answers_of(Holding second, Holding third) {
  return {{{2}, {{12}, second, {}}}, {{3}, {{13}, third, {}}}};
}

}  // namespace

TEST_CASE("a memo survives its encoding, and stays within the bound of Storage::write_memo") {
  Metadata memo{{1}, {2}, {3}, {}, {}};
  for (std::uint64_t i = 1; i <= 1000; ++i) {
    memo.add_start(i);
    memo.see({i}, {i}, memo.starts);
  }
  std::string of_release_0_3 = encode_metadata(memo);
  of_release_0_3.pop_back();
  CHECK(decode_metadata(of_release_0_3).value() == memo);
  memo.members.at = {{7}, {2}};
  memo.members.value.voters.assign(20, {{1}, std::string(250, 'a')});
  for (std::size_t i = 0; i < 20; ++i) memo.members.value.voters[i].id.value += i;
  const std::string bytes = encode_metadata(memo);
  CHECK(bytes.size() <= 16384);
  CHECK(decode_metadata(bytes).value() == memo);
  CHECK(decode_metadata(bytes + "later fields").value() == memo);
  CHECK(decode_metadata("\x05" + bytes.substr(1)).error() == errc::unsupported_version);
  memo.plain_snapshot = 7;
  CHECK(decode_metadata(encode_metadata(memo) + "later fields").value() == memo);
  memo.commit = {{300}, {7}};
  for (const std::uint64_t digest : {0u, 5u}) {
    memo.plain_snapshot = digest;
    CHECK(decode_metadata(encode_metadata(memo) + "later fields").value() == memo);
  }
  memo.outvoted = Divergence{{3}, {5}, {9}, true, true};
  CHECK(decode_metadata(encode_metadata(memo) + "later fields").value() == memo);
  memo.plain_snapshot = 0;
  CHECK(decode_metadata(encode_metadata(memo) + "later fields").value() == memo);
  memo.address = 11;
  CHECK(decode_metadata(encode_metadata(memo) + "later fields").value() == memo);
  memo.outvoted.reset();
  CHECK(decode_metadata(encode_metadata(memo) + "later fields").value() == memo);
}

TEST_CASE("the starts of an old copy do not replace the start that shows it") {
  const std::vector<Start> original{{1, 10}, {2, 20}};
  const std::vector<Start> copy{{1, 10}, {2, 21}, {3, 31}};
  Metadata memo;
  CHECK(memo.see({2}, {22}, original));
  CHECK_FALSE(memo.see({2}, {22}, copy));
  CHECK(is_rolled_back(copy, memo.seen.at(0).start));
  CHECK_FALSE(is_rolled_back(original, memo.seen.at(0).start));
  CHECK_FALSE(is_rolled_back(std::vector<Start>{{3, 30}}, memo.seen.at(0).start));
}

TEST_CASE("a repair takes only the entries that its log names") {
  RepairPlan plan(damage_of_node_1(), {});
  CHECK(plan.missing() == EntriesWanted{0, {{5}, {1}}, {{5}, {6}}});
  CHECK(plan.take(Entries({entry_at(4, 1)})) == 0);
  CHECK(plan.take(Entries({entry_at(5, 1), entry_at(6, 1)})) == 1);
  CHECK(plan.missing() == EntriesWanted{0, {{6}, {2}}, {{6}, {6}}});
  CHECK(plan.end() == LogIndex{5});
  CHECK(plan.loss_after_cut() == LogLoss{{{8}, {2}}, false});
  CHECK(plan.take(Entries({entry_at(6, 2), entry_at(7, 2)})) == 1);
  CHECK_FALSE(plan.missing());
  CHECK(plan.end() == LogIndex{8});
}

TEST_CASE("a repair drops an entry only if it cannot be committed") {
  const RepairPlan plan(damage_of_node_1(), {});
  CHECK(plan.was_on_minority(answers_of(Holding::lacks, Holding::lacks)));
  for (const Holding other : {Holding::has, Holding::damaged, Holding::compacted}) {
    CHECK_FALSE(plan.was_on_minority(answers_of(Holding::lacks, other)));
  }
  auto answers = answers_of(Holding::lacks, Holding::lacks);
  answers.at({3}).incarnation = {99};
  CHECK_FALSE(plan.was_on_minority(answers));
  answers.erase({3});
  CHECK_FALSE(plan.was_on_minority(answers));

  answers.at({2}).leads_in = {2};
  CHECK_FALSE(plan.is_refuted_by_leader(answers));
  answers.at({2}).leads_in = {3};
  CHECK(plan.is_refuted_by_leader(answers));
  CHECK_FALSE(RepairPlan(damage_of_node_1(), {5}).is_refuted_by_leader(answers));
}

TEST_CASE("a repair asks a voter whose removal lies behind the damage, and counts its answer") {
  Damage damage = damage_of_node_1();
  std::vector<ConfigurationAt>& configurations = damage.state.configurations;
  configurations.front().value.versions.cluster = kNewestClusterVersion;
  ConfigurationAt removal{{{7}, {2}}, configurations.front().value};
  removal.value.voters.pop_back();
  configurations.push_back(removal);
  const NodeOptions options;
  Repair::Self self;
  self.versions.newest.cluster = kNewestClusterVersion;
  Repair repair(options, self, damage, {});
  std::vector<Repair::Action> actions;
  repair.start({options, {}, actions}, false);
  for (int round = 0; round < 2; ++round) {
    const Repair::Context context{options, repair.next_deadline(), actions};
    for (const Repair::Action& action : std::exchange(actions, {})) {
      const auto* const request = std::get_if<Message>(&action);
      if (request == nullptr) continue;
      const rpc::Body body = codec::unpack(*request).rpc.body;
      const auto* const wanted = std::get_if<rpc::EntriesWanted>(&body);
      if (wanted == nullptr) continue;
      Message reply = codec::pack(rpc::reply_to({}, {}, rpc::EntriesOffer{wanted->round, Holding::lacks, {}, {}, {}}));
      reply.route.from = request->route.to;
      reply.route.from_incarnation = {10 + request->route.to.value};
      repair.on_message(context, reply);
    }
    repair.on_time(context);
  }
  CHECK(std::holds_alternative<Repair::RebuildStorage>(actions.back()));
}

}  // namespace libraft::protocol
