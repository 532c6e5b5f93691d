// The rules that a CoreCluster checks after each move.
#include "support/core_cluster.hpp"

#include "core/state.hpp"

#include <algorithm>

namespace libraft::test {

namespace {

/// The log as the node sees it, with the writes in flight.
CoreDisk with_writes(const CoreNode& node) {
  CoreDisk log = node.disk;
  for (const PersistBatch& batch : node.writes) log.write(batch);
  return log;
}

}  // namespace

/// iT2: a step has no hidden state.
void CoreCluster::check_repeatable(Core copy, const Event& event, const CoreNode& node, const Effects& effects) const {
  Effects again;
  core::step(copy, now_, event, again);
  require(copy == *node.core && again == effects, "iT2: a copy of a core does the same");
}

/// iS5: every later leader has all committed entries.
void CoreCluster::check_new_leader(const CoreNode& node) const {
  if (committed_.empty()) return;
  const LogId last = committed_.rbegin()->second;
  const CoreDisk log = with_writes(node);
  if (last.index < log.start.index) return;
  require(log.has(last.index) && log.id_at(last.index) == last, "iS5: a new leader has all that is committed");
}

/// iS3: entries of one index and term are the same everywhere, and so are those before them.
void CoreCluster::check_matching(LogId previous, const std::vector<Entry>& entries) {
  for (const Entry& entry : entries) {
    const auto known = appended_.emplace(entry.id, Appended{previous, entry.data});
    const Appended& first = known.first->second;
    require(first.previous == previous && first.data.view() == entry.data.view(),
            "iS3: an index and a term stand for one entry and all before it");
    previous = entry.id;
  }
}

/// iR3: a read sees everything that was committed before it began.
void CoreCluster::check_read(const CoreNode& node, const ReadOutcome& read) const {
  const auto asked = node.asked_at.find(read.id);
  if (read.error || asked == node.asked_at.end()) return;
  require(read.index >= asked->second, "iR3: a read sees all that was committed before it");
}

/// Notes which entries a leader has sent.
void CoreCluster::note_said(const Message& message) {
  if (const auto* append = std::get_if<AppendEntries>(&message.body)) {
    auto& log = said_[append->term];
    log[append->previous.index] = append->previous.term;
    for (const Entry& entry : append->entries) log[entry.id.index] = entry.id.term;
  }
  if (const auto* install = std::get_if<InstallSnapshot>(&message.body)) {
    said_[install->term][install->meta.last.index] = install->meta.last.term;
  }
}

/// iD3: a node acknowledges only entries that the leader of the term has sent, and has the same ones.
void CoreCluster::check_match(const CoreNode& node, const AppendEntriesReply& reply) const {
  const auto said = said_.find(reply.term);
  if (said == said_.end()) return;  // a test's own leader
  require(reply.match <= said->second.rbegin()->first, "iD3: what is acknowledged was proven to be the leader's");
  const auto known = said->second.find(reply.match);
  if (known == said->second.end() || reply.match < node.disk.start.index) return;
  require(node.disk.id_at(reply.match).term == known->second, "iD3: what is acknowledged is the leader's entry");
}

/// iD1-iD3: a message promises only what is on the disk of its sender.
void CoreCluster::check_promise(CoreNode& node, const Message& message) const {
  if (std::holds_alternative<PreVote>(message.body)) return;
  require(term_of(message.body) <= node.disk.hard_state.term, "iD1: the term on the wire is durable");
  if (const auto* vote = std::get_if<RequestVoteReply>(&message.body); vote != nullptr && vote->granted) {
    require(node.disk.hard_state == HardState{vote->term, message.route.to}, "iD2: a granted vote is durable");
  }
  if (const auto* vote = std::get_if<RequestVote>(&message.body)) {
    require(node.disk.hard_state == HardState{vote->term, node.id}, "iD2: the own vote is durable");
  }
  if (const auto* append = std::get_if<AppendEntriesReply>(&message.body); append != nullptr && append->accepted) {
    require(node.disk.has(append->match), "iD3: what is acknowledged is durable");
    check_match(node, *append);
    if (append->term > node.acknowledged_in) node.acknowledged = {};
    node.acknowledged_in = append->term;
    node.acknowledged = std::max(node.acknowledged, append->match);
  }
  if (const auto* install = std::get_if<InstallSnapshotReply>(&message.body);
      install != nullptr && install->installed) {
    require(node.disk.has(install->last.index), "iD4: an installed snapshot is durable");
  }
}

/// iS9: acknowledged entries stay until a later leader replaces them.
void CoreCluster::check_acknowledged(const CoreNode& node) const {
  if (node.disk.hard_state.term != node.acknowledged_in) return;
  require(node.disk.has(node.acknowledged), "iS9: what is acknowledged is never lost");
}

/// Returns true if the disk with which this voter counts has the entry. If it is lost, what it had still counts.
bool CoreCluster::has_entry(const Peer& peer, LogId entry) const {
  for (const auto& [key, node] : nodes_) {
    if (!core::is_same(peer, {node.id, node.incarnation})) continue;
    return node.disk.has_committed(entry) || (node.undamaged && node.undamaged->has_committed(entry));
  }
  const auto lost = lost_disks_.find({peer.id, peer.incarnation});
  return lost != lost_disks_.end() && lost->second.has_committed(entry);
}

bool CoreCluster::is_on_majority(const std::vector<Peer>& voters, LogId entry) const {
  const auto holders =
      std::count_if(voters.begin(), voters.end(), [&](const Peer& peer) { return has_entry(peer, entry); });
  return 2 * static_cast<std::size_t>(holders) > voters.size();
}

/// iS4: committed entries stay committed. iS6: they are on the disks of a quorum.
void CoreCluster::check_commit(const CoreNode& node, LogIndex last_before) {
  const LogIndex commit = node.core->status().commit;
  const LogIndex known = committed_.empty() ? LogIndex{} : committed_.rbegin()->first;
  if (commit <= known) return;
  // The leader may have appended the next configuration after it had committed these entries.
  const Configuration& configuration = core::state_of(*node.core).configurations.at(last_before).value;
  const std::vector<Peer>& outgoing = configuration.outgoing_voters;
  for (LogIndex index = next(known); index <= commit; index = next(index)) {
    const auto holder = std::find_if(nodes_.begin(), nodes_.end(), [&](const auto& other) {
      const CoreDisk& disk = other.second.disk;
      if (index <= disk.start.index || !disk.has(index)) return false;
      const LogId entry = disk.id_at(index);
      return is_on_majority(configuration.voters, entry) && (outgoing.empty() || is_on_majority(outgoing, entry));
    });
    require(holder != nodes_.end(), "iS6: a committed entry is on the disks of a quorum");
    committed_.emplace(index, holder->second.disk.id_at(index));
  }
}

}  // namespace libraft::test
