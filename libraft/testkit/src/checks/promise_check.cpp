#include "checks/promise_check.hpp"

#include "base/digest.hpp"
#include "checks/text.hpp"
#include "core/state.hpp"

#include <libraft/error.hpp>

#include <vector>

namespace libraft::testkit {
namespace {

/// How much of a disk one check reads.
constexpr std::uint64_t kEntriesRead = 64;
constexpr std::uint64_t kSnapshotBytesRead = 1u << 20;

}  // namespace

void PromiseCheck::on_recovered(NodeId node, const std::optional<RecoveredState>&) {
  until_sample_[node] = 1;
  reads_[node] = {};
}

/// An old copy may campaign in a term in which the node has voted. RepairCheck sees that nothing comes of it.
void PromiseCheck::on_disk_restored(NodeId node) {
  senders_[{node, ledger_.disks[node].incarnation}].voted_in = {};
}

void PromiseCheck::on_sent(const Message& message) {
  const Routing& route = message.route;
  const NodeId from = route.from;
  if (std::holds_alternative<PreVote>(message.body)) return;
  const DiskShadow& disk = ledger_.disks[from];
  const Term term = term_of(message.body);
  // A repair may read a term whose sync has failed. It has no core, and names the term only in refusals.
  const bool may_be_cached = disk.has_failed && disk.harm != DiskShadow::Harm::none && !ledger_.memories[from].is_known;
  if (disk.hard_state.term < term && !may_be_cached) {
    report("iD1", from,
           fmt::format("a message of term {} is sent, but the disk has {}", term.value, text(disk.hard_state)));
  }
  if (const auto* append = std::get_if<AppendEntries>(&message.body))
    asked_[from].raise(append->term, append->read_sequence);
  if (const auto* vote = std::get_if<RequestVote>(&message.body)) judge(route, *vote);
  if (const auto* vote = std::get_if<RequestVoteReply>(&message.body)) judge(route, *vote);
  if (const auto* append = std::get_if<AppendEntriesReply>(&message.body)) judge(route, *append);
  if (const auto* snapshot = std::get_if<InstallSnapshotReply>(&message.body)) judge(route, *snapshot);
  if (view_ == nullptr || sample_every_ == 0 || disk.harm != DiskShadow::Harm::none || disk.is_deleted) return;
  std::uint64_t& until_sample = until_sample_.try_emplace(from, 1).first->second;
  if (--until_sample != 0) return;
  until_sample = sample_every_;
  judge_disk(from);
}

void PromiseCheck::judge(const Routing& route, const RequestVote& body) {
  judge_vote(route, body.term, route.from);
}

void PromiseCheck::judge(const Routing& route, const RequestVoteReply& body) {
  if (body.granted) judge_vote(route, body.term, route.to);
}

void PromiseCheck::judge_vote(const Routing& route, Term term, NodeId candidate) {
  const NodeId from = route.from;
  const HardState& durable = ledger_.disks[from].hard_state;
  if (durable.term == term && durable.vote != candidate) {
    report("iD2", from,
           fmt::format("a vote for node {} in term {} is sent, but the disk has {}", candidate.value, term.value,
                       text(durable)));
  }
  Sender& sender = senders_[{from, route.from_incarnation}];
  if (sender.voted_in == term && sender.voted_for != candidate) {
    report("iS9", from,
           fmt::format("the node voted for node {} and for node {} in term {}", sender.voted_for.value, candidate.value,
                       term.value));
  }
  if (term > sender.voted_in) {
    sender.voted_in = term;
    sender.voted_for = candidate;
  }
}

void PromiseCheck::judge(const Routing& route, const AppendEntriesReply& body) {
  judge_round(route, body);
  if (body.accepted && body.match != LogIndex{}) judge_match(route.from, route.to, body);
}

void PromiseCheck::judge_round(const Routing& route, const AppendEntriesReply& body) {
  senders_[{route.from, route.from_incarnation}].echo.raise(body.term, body.read_sequence);
  const Echo& asked = asked_[route.to];
  if (asked.term == body.term && body.read_sequence > asked.round) {
    report("iR3", route.from,
           fmt::format("read round {} in term {} is confirmed before it began", body.read_sequence, body.term.value));
  }
}

void PromiseCheck::judge_match(NodeId from, NodeId to, const AppendEntriesReply& body) {
  const TermLog& log = ledger_.disks[from].log;
  if (body.match > log.last().index) {
    return report("iD3", from,
                  fmt::format("entries up to {} are acknowledged, but only those up to {} are durable",
                              body.match.value, log.last().index.value));
  }
  // Compare with the leader's log, as far as it is not compacted.
  const auto memory = ledger_.memories.find(to);
  const bool is_leading =
      memory != ledger_.memories.end() && memory->second.is_leader && memory->second.term == body.term;
  const auto ended = ledger_.leaderships.find(body.term);
  const TermLog* leader = is_leading                           ? &memory->second.log
                          : ended != ledger_.leaderships.end() ? &ended->second.log
                                                               : nullptr;
  if (leader == nullptr) return;
  const LogIndex index = std::min(body.match, leader->last().index);
  const auto term = leader->term_at(index);
  if (index != LogIndex{} && term && !log.covers({index, *term})) {
    report("iD3", from,
           fmt::format("entries up to {} are acknowledged, but the disk lacks the leader's entry {}", body.match.value,
                       text({index, *term})));
  }
}

void PromiseCheck::judge(const Routing& route, const InstallSnapshotReply& body) {
  const NodeId from = route.from;
  if (!body.installed) return;
  const DiskShadow& disk = ledger_.disks[from];
  if (disk.snapshot.index >= body.last.index || disk.log.covers(body.last)) return;
  report("iD4", from,
         fmt::format("the snapshot of entry {} is reported as installed, but the disk has the one of entry {}",
                     text(body.last), disk.snapshot.index.value));
}

// Reads.

void PromiseCheck::on_stepped(NodeId node, const Core& core) {
  const core::State& state = core::state_of(core);
  const auto* leader = std::get_if<core::Leader>(&state.role);
  if (leader == nullptr) return;
  Reads& before = reads_[node];
  Reads now{state.term, leader->read_sequence, 0, 0};
  if (!leader->reads.empty()) {
    const core::WaitingRead& first = leader->reads.front();
    now.waiting = first.sequence;
    now.first = first.forward ? first.number : first.id.value;  // the number is random
  }
  if (before.term == now.term) {
    judge_reads(node, before, now);
    // Without a waiting read, a round only finds out whether a follower lost entries.
    if (now.waiting > before.newest && state.applying.commit < leader->term_start) {
      report("iR3", node,
             fmt::format("a read round begins in term {} before an entry of this term is committed", now.term.value));
    }
  }
  before = now;
}

/// If the first waiting read has gone and the node still leads, the read was confirmed.
void PromiseCheck::judge_reads(NodeId leader, const Reads& before, const Reads& now) {
  if (before.waiting == 0 || before.first == now.first) return;
  const MemoryShadow& memory = ledger_.memories[leader];
  const auto in_force = ledger_.history.configurations_between(memory.last_before, memory.log.last());
  const bool is_confirmed = std::any_of(in_force.begin(), in_force.end(), [&](const Configuration* members) {
    return Ledger::is_quorum(*members, [&](const Peer& voter) {
      // A leader whose folder was just deleted still knows its term, and may count itself.
      if (voter.id == leader) return Ledger::is_disk_of(voter, ledger_.disks[leader].incarnation);
      return has_confirmed(voter, now.term, before.waiting);
    });
  });
  if (is_confirmed) return;
  report(
      "iR3", leader,
      fmt::format("read round {} in term {} is taken as confirmed without a quorum", before.waiting, now.term.value));
}

bool PromiseCheck::has_confirmed(const Peer& voter, Term term, std::uint64_t round) const {
  return std::any_of(senders_.begin(), senders_.end(), [&](const auto& sender) {
    const auto& [id, incarnation] = sender.first;
    const Echo& echo = sender.second.echo;
    const bool is_newer = echo.term > term || (echo.term == term && echo.round >= round);
    return id == voter.id && Ledger::is_disk_of(voter, incarnation) && is_newer;
  });
}

// The disk itself.

void PromiseCheck::judge_disk(NodeId node) {
  const std::unique_ptr<Storage> storage = view_->after_power_cut(node);
  if (storage == nullptr) return;
  ++disks_judged_;
  const auto first = storage->open();
  if (!first || !*first) {
    return report("iD1", node,
                  "after a power failure, the storage could not be opened: " +
                      (first ? std::string("it is not formatted") : storage->error_detail()));
  }
  judge_recovered(node, **first);
  judge_entries(node, *storage, **first);
  judge_snapshot(node, *storage, **first);
  storage->close();
  const auto second = storage->open();
  if (!second || !*second || **second != **first)
    report("iD7", node, "a second recovery gives another state than the first");
  storage->close();
}

void PromiseCheck::judge_recovered(NodeId node, const RecoveredState& found) {
  const DiskShadow& disk = ledger_.disks[node];
  const TermLog log(found.start, found.term_runs);
  const HardState& promised = disk.hard_state;
  const bool is_term_lost = found.hard_state.term < promised.term;
  const bool is_vote_lost =
      found.hard_state.term == promised.term && promised.vote && found.hard_state.vote != promised.vote;
  if (is_term_lost || is_vote_lost) {
    report(is_term_lost ? "iD1" : "iD2", node,
           fmt::format("{} was reported as durable, but a power failure would leave {}", text(promised),
                       text(found.hard_state)));
  }
  if (log.last().index < disk.log.last().index || !log.covers(disk.log.last())) {
    report(
        "iD3", node,
        fmt::format("the log was reported as durable up to entry {}, but a power failure would leave it up to entry {}",
                    text(disk.log.last()), text(log.last())));
  }
  const LogId snapshot = found.snapshot ? found.snapshot->last : LogId{};
  if (snapshot.index < disk.snapshot.index) {
    report("iD4", node,
           fmt::format("the snapshot of entry {} was published, but a power failure would leave the one of entry {}",
                       disk.snapshot.index.value, snapshot.index.value));
  }
}

/// Compares the end of the log byte for byte with the original entries.
void PromiseCheck::judge_entries(NodeId node, Storage& storage, const RecoveredState& found) {
  const LogIndex last = found.last.index;
  LogIndex index = next(found.start.index);
  if (last.value > kEntriesRead) index = std::max(index, LogIndex{last.value - kEntriesRead + 1});
  while (index <= last) {
    const auto entries = storage.read(index, last, kSnapshotBytesRead);
    if (!entries || entries->empty())
      return report("iD3", node, fmt::format("after a power failure, entry {} could not be read", index.value));
    for (const Entry& entry : *entries) {
      const LogHistory::Made* made = ledger_.history.find(entry.id);
      const bool is_same = entry.id.index == index && made != nullptr && made->kind == entry.kind &&
                           made->content == content_hash(entry.data.view());
      if (!is_same)
        return report("iD3", node, fmt::format("entry {} on the disk differs from the original entry", index.value));
      index = next(index);
    }
  }
}

void PromiseCheck::judge_snapshot(NodeId node, Storage& storage, const RecoveredState& found) {
  if (!found.snapshot || found.snapshot->size > kSnapshotBytesRead) return;
  const auto reader = storage.newest_snapshot();
  if (!reader) return report("iD4", node, "after a power failure, the newest snapshot could not be opened");
  std::vector<char> bytes(static_cast<std::size_t>(found.snapshot->size));
  std::size_t size = 0;
  while (size < bytes.size()) {
    const auto read = (*reader)->read_at(size, std::span(bytes).subspan(size));
    if (!read || *read == 0) break;
    size += *read;
  }
  if (size != bytes.size() || base::digest128({bytes.data(), size}) != found.snapshot->digest) {
    report("iD4", node,
           fmt::format("after a power failure, the snapshot of entry {} would be damaged",
                       found.snapshot->last.index.value));
  }
}

}  // namespace libraft::testkit
