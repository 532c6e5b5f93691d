// Changes one thing in the steps of real cores. The specification must refuse each changed step.
#include <string_view>
#include <utility>

#include "unit/testkit/specification/cluster.hpp"
#include "unit/testkit/specification/faults.hpp"

using namespace libraft;
using namespace libraft::test::specification;

namespace {

const Fault kFaults[] = {
    {"term", [](Outcome& o) { return ++o.after.term.value > 0; }},
    {"vote", [](Outcome& o) { return o.after.vote = NodeId{9}, true; }},
    {"leader", [](Outcome& o) { return o.after.leader = NodeId{9}, true; }},
    {"role",
     [](Outcome& o) { return o.after.role = o.after.role == Role::leader ? Role::candidate : Role::leader, true; }},
    {"commit up", [](Outcome& o) { return ++o.after.commit.value > 0; }},
    {"commit down", [](Outcome& o) { return o.after.commit.value-- > 0; }},
    {"applied up", [](Outcome& o) { return ++o.after.applied.value > 0; }},
    {"durable up", [](Outcome& o) { return ++o.after.durable.value > 0; }},
    {"durable down", [](Outcome& o) { return o.after.durable.value-- > 0; }},
    {"log start", [](Outcome& o) { return ++o.after.log_start.index.value > 0; }},
    {"log end", [](Outcome& o) { return ++o.after.log_last.index.value > 0; }},
    {"log term", [](Outcome& o) { return ++o.after.log_last.term.value > 0; }},
    {"snapshot", [](Outcome& o) { return ++o.after.snapshot.index.value > 0; }},
    {"no write",
     [](Outcome& o) {
       const bool has = o.effects.persist.has_value();
       o.effects.persist.reset();
       return has;
     }},
    {"write id", [](Outcome& o) { return o.effects.persist && ++o.effects.persist->id.value > 0; }},
    {"write vote",
     [](Outcome& o) {
       return o.effects.persist && (o.effects.persist->hard_state = HardState{o.after.term, NodeId{9}}, true);
     }},
    {"write cut",
     [](Outcome& o) {
       if (!o.effects.persist) return false;
       PersistBatch& write = *o.effects.persist;
       // To cut the log at its end changes nothing, nor does a cut before its new start.
       const LogIndex end = write.entries.empty() ? next(o.after.log_last.index) : write.entries.front().id.index;
       write.truncate_from = LogIndex{write.truncate_from || write.new_start ? 999u : end == LogIndex{3} ? 2u : 3u};
       return true;
     }},
    {"write start",
     [](Outcome& o) { return o.effects.persist && (o.effects.persist->new_start = o.after.log_last, true); }},
    {"write publish",
     [](Outcome& o) { return o.effects.persist && (o.effects.persist->publish = SnapshotMeta{}, true); }},
    {"write not published",
     [](Outcome& o) {
       return o.effects.persist && o.effects.persist->publish && (o.effects.persist->publish.reset(), true);
     }},
    {"write less",
     [](Outcome& o) {
       if (!o.effects.persist || o.effects.persist->entries.empty()) return false;
       o.effects.persist->entries = o.effects.persist->entries.slice(1, 99);
       return true;
     }},
    {"no messages",
     [](Outcome& o) {
       return std::erase_if(o.effects.messages, [](const Outgoing& sent) {
                return !is_request(sent.message.body) && !std::holds_alternative<ReadIndexReply>(sent.message.body);
              }) > 0;
     }},
    {"reply twice",
     [](Outcome& o) {
       for (const Outgoing& sent : o.effects.messages)
         if (!is_request(sent.message.body)) {
           const Outgoing again = sent;
           o.effects.messages.push_back(again);
           return true;
         }
       return false;
     }},
    {"reply elsewhere",
     [](Outcome& o) {
       for (Outgoing& sent : o.effects.messages)
         if (!is_request(sent.message.body)) {
           ++sent.message.route.to.value;
           return true;
         }
       return false;
     }},
    {"message term",
     [](Outcome& o) {
       for (Outgoing& sent : o.effects.messages) {
         const auto raise_term = [](auto& body) {
           if constexpr (requires { body.term; }) {
             ++body.term.value;
             return true;
           } else {
             return false;
           }
         };
         if (std::visit(raise_term, sent.message.body)) return true;
       }
       return false;
     }},
    {"pre-vote", [](Outcome& o) { return change_sent<PreVote>(o, [](PreVote& m) { ++m.last.index.value; }); }},
    {"pre-vote reply",
     [](Outcome& o) { return change_sent<PreVoteReply>(o, [](PreVoteReply& m) { ++m.proposed.value; }); }},
    {"pre-vote grant",
     [](Outcome& o) { return change_sent<PreVoteReply>(o, [](PreVoteReply& m) { m.granted = !m.granted; }); }},
    {"vote request",
     [](Outcome& o) { return change_sent<RequestVote>(o, [](RequestVote& m) { ++m.last.index.value; }); }},
    {"vote transfer",
     [](Outcome& o) {
       return change_sent<RequestVote>(o, [](RequestVote& m) { m.leadership_transfer = !m.leadership_transfer; });
     }},
    {"vote grant",
     [](Outcome& o) { return change_sent<RequestVoteReply>(o, [](RequestVoteReply& m) { m.granted = !m.granted; }); }},
    {"append previous",
     [](Outcome& o) { return change_sent<AppendEntries>(o, [](AppendEntries& m) { ++m.previous.term.value; }); }},
    {"append commit",
     [](Outcome& o) {
       return change_sent<AppendEntries>(o, [&](AppendEntries& m) { m.commit = next(o.after.commit); });
     }},
    {"append gap",
     [](Outcome& o) {
       auto* m = sent<AppendEntries>(o);
       if (m == nullptr || m->entries.size() < 2) return false;
       m->entries = m->entries.slice(1, 99);
       return true;
     }},
    {"reply accepted",
     [](Outcome& o) {
       return change_sent<AppendEntriesReply>(o, [](AppendEntriesReply& m) { m.accepted = !m.accepted; });
     }},
    {"reply match",
     [](Outcome& o) {
       auto* m = sent<AppendEntriesReply>(o);
       return m != nullptr && m->accepted && ++m->match.value > 0;
     }},
    {"reply rejected",
     [](Outcome& o) {
       auto* m = sent<AppendEntriesReply>(o);
       return m != nullptr && !m->accepted && ++m->rejected.value > 0;
     }},
    {"reply hint",
     [](Outcome& o) {
       auto* m = sent<AppendEntriesReply>(o);
       return m != nullptr && !m->accepted && m->hint.term.value++ > 0;
     }},
    {"reply sequence",
     [](Outcome& o) { return change_sent<AppendEntriesReply>(o, [](AppendEntriesReply& m) { ++m.read_sequence; }); }},
    {"reply installed",
     [](Outcome& o) {
       auto* m = sent<InstallSnapshotReply>(o);
       return m != nullptr && !m->installed && (m->installed = true);
     }},
    {"reply last",
     [](Outcome& o) {
       return change_sent<InstallSnapshotReply>(o, [](InstallSnapshotReply& m) { ++m.last.index.value; });
     }},
    {"timeout now", [](Outcome& o) { return change_sent<TimeoutNow>(o, [](TimeoutNow& m) { --m.term.value; }); }},
    {"no wait",
     [](Outcome& o) {
       for (Outgoing& sent : o.effects.messages)
         if (o.effects.persist && sent.after == o.effects.persist->id) {
           sent.after = {};
           return true;
         }
       return false;
     }},
    {"apply twice",
     [](Outcome& o) {
       if (o.effects.apply.empty()) return false;
       const Entries again = o.effects.apply[0];
       o.effects.apply.push_back(again);
       return true;
     }},
    {"apply skipped",
     [](Outcome& o) {
       if (o.effects.apply.empty() || o.effects.apply[0].size() < 2) return false;
       o.effects.apply[0] = o.effects.apply[0].slice(1, 99);
       return true;
     }},
    {"restore", [](Outcome& o) { return o.effects.restore && ++o.effects.restore->meta.last.index.value > 0; }},
    {"restore now",
     [](Outcome& o) {
       if (!o.effects.persist || !o.effects.persist->publish) return false;
       o.effects.restore = RestoreSnapshot{*o.effects.persist->publish};
       return true;
     }},
    {"snapshot taken",
     [](Outcome& o) { return o.effects.take_snapshot && --o.effects.take_snapshot->last.index.value < 999999; }},
    {"proposal",
     [](Outcome& o) { return o.effects.proposal && !o.effects.proposal->error && ++o.effects.proposal->count > 0; }},
    {"proposal first",
     [](Outcome& o) {
       return o.effects.proposal && !o.effects.proposal->error && o.effects.proposal->count > 0 &&
              ++o.effects.proposal->first.index.value > 0;
     }},
    {"proposal lost",
     [](Outcome& o) {
       const bool has = o.effects.proposal.has_value();
       o.effects.proposal.reset();
       return has;
     }},
    {"read index",
     [](Outcome& o) {
       for (ReadOutcome& read : o.effects.reads)
         if (!read.error) {
           read.index.value += 1000;
           return true;
         }
       return false;
     }},
    {"read stale",
     [](Outcome& o) {
       for (ReadOutcome& read : o.effects.reads)
         if (!read.error) {
           read.index = {};
           return true;
         }
       return false;
     }},
    {"read twice",
     [](Outcome& o) {
       if (o.effects.reads.empty()) return false;
       const ReadOutcome again = o.effects.reads[0];
       o.effects.reads.push_back(again);
       return true;
     }},
    {"read failed well",
     [](Outcome& o) {
       for (ReadOutcome& read : o.effects.reads)
         if (read.error) {
           read = {read.id, {}, o.after.commit};
           return true;
         }
       return false;
     }},
    {"read unasked",
     [](Outcome& o) {
       o.effects.reads.push_back({{0}, {}, o.after.commit});
       return true;
     }},
    {"transfer twice",
     [](Outcome& o) {
       if (o.effects.transfers.empty()) return false;
       const TransferOutcome again = o.effects.transfers[0];
       o.effects.transfers.push_back(again);
       return true;
     }},
    {"log read",
     [](Outcome& o) {
       for (ReadLog& read : o.effects.log_reads) {
         read.last = next(o.after.durable);
         return true;
       }
       return false;
     }},
    {"snapshot sent",
     [](Outcome& o) {
       for (SendSnapshotChunk& chunk : o.effects.snapshot_sends) {
         ++chunk.term.value;
         return true;
       }
       return false;
     }},
    {"snapshot stored",
     [](Outcome& o) { return o.effects.snapshot_store && ++o.effects.snapshot_store->chunk.offset > 0; }},
    {"snapshot not stored",
     [](Outcome& o) {
       const bool has = o.effects.snapshot_store.has_value();
       o.effects.snapshot_store.reset();
       return has;
     }},
};

const Choice kChoices[] = {
    // A follower that knows a leader, or has the proposed term already, may grant or refuse a good log (§9.6).
    {"pre-vote grant",
     [](const Scene& s) {
       const auto* asked = incoming<PreVote>(s);
       const CoreStatus& before = s.step.before;
       if (asked == nullptr || before.role == Role::leader || asked->last < before.log_last) return false;
       if (asked->term != before.term) return asked->term > before.term && before.leader;
       return !before.vote || before.vote == std::get<MessageReceived>(s.step.event).message.route.from;
     }},
    // The log may start where it ends if a snapshot covers all of it.
    {"write start",
     [](const Scene& s) {
       const auto& write = s.step.effects.persist;
       const LogId last = s.step.after.log_last;
       return last == s.step.after.snapshot || (write && write->publish && write->publish->last == last);
     }},
    // The reply to a heartbeat may acknowledge the durable entries, or also the one that is being written.
    {"reply match",
     [](const Scene& s) {
       const auto* asked = incoming<AppendEntries>(s);
       Outcome right{s.step.effects, s.step.after};
       const auto* reply = sent<AppendEntriesReply>(right);
       return asked != nullptr && reply != nullptr && asked->entries.empty() &&
              asked->previous.index == next(reply->match);
     }},
};

}  // namespace

TEST_CASE("the specification refuses a step of a real core after one wrong change") {
  FaultCounts counts(kFaults, kChoices);
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    base::CoreSettings options = small_options();
    options.pre_vote = seed % 4 != 0;
    Cluster cluster(seed, 3, options);
    cluster.watch = [&](const testkit::Specification& specification, const Scene& scene) {
      counts.put(specification, scene);
    };
    for (int i = 0; i < 5000; ++i) cluster.act();
  }
  counts.check();
}
