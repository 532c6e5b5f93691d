#include "node/reporter.hpp"

#include "base/index_bump.hpp"
#include "base/printable.hpp"
#include "node/advice.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <chrono>
#include <string>

namespace libraft::node {
namespace {

double seconds(Duration duration) {
  return std::chrono::duration<double>(duration).count();
}

}  // namespace

void Reporter::write(LogLevel level, std::string_view line) {
  logger_->log(level, base::printable(line));
}

void Reporter::notify(const NodeEvent& event) {
  if (observer_) observer_->on_event(event);
}

// The life of the node.

void Reporter::on_state(NodeState state) {
  log(LogLevel::debug, "the node is {}", to_string(state));
  notify(StateChanged{state});
}

void Reporter::on_recovered(const CoreStatus& status, const Identity& identity) {
  recovered_ = status.log_last.index;
  awaited_.clear();
  if (status.founder != founder_) commit_ = {};
  log(LogLevel::info,
      "recovered node {} of cluster {:016x} in term {}: the log has entries {} to {}, the newest snapshot covers {}, "
      "and "
      "the "
      "state machine has applied {}",
      identity.node.value, identity.cluster.value, status.term.value, next(status.log_start.index).value,
      status.log_last.index.value, status.snapshot.index.value, status.applied.value);
}

void Reporter::on_failure(const Failure& failure) {
  log(LogLevel::error, "the node failed: {} ({})", failure.reason, failure.error.message());
}

void Reporter::on_core_ended(const CoreStatus& last) {
  founder_ = last.founder;
  commit_ = std::max(commit_, last.commit);
  CoreStatus idle = last;
  idle.role = Role::follower;
  idle.leader.reset();
  on_role(last, idle);
  on_leader(last, idle);
}

void Reporter::on_old_copy(NodeId witness) {
  marks_.hit(Mark::old_copy_recognized);
  ++metrics_.damage_found;
  is_old_copy_ = true;
  log(LogLevel::warning,
      "this node runs on a rolled-back disk, or has lost both superblocks: node {} has seen a later start of it. "
      "It may have forgotten votes and entries, so it takes a new incarnation, and counts for a majority again when "
      "the leader has sent it everything",
      witness.value);
}

void Reporter::on_readmitted() {
  if (std::exchange(is_old_copy_, false)) ++metrics_.repairs;
  log(LogLevel::info, "this node has caught up, and counts for a majority again");
}

// The protocol.

void Reporter::on_step(const Event& event, const Effects& effects, const CoreStatus& before, const CoreStatus& after) {
  if (effects.persist && effects.persist->truncate_from) on_truncated(*effects.persist, before.log_last);
  if (const auto* saved = std::get_if<SnapshotSaved>(&event); saved != nullptr && saved->error) {
    if (saved->error == make_error_code(errc::cancelled)) {
      marks_.hit(Mark::save_cancelled_by_chunk);
      log(LogLevel::info, "cancelled a snapshot, because the leader sends a newer one");
    } else if (saved->error != errc::no_snapshot) {
      log(LogLevel::warning, "could not save a snapshot: {}", saved->error.message());
    }
  }
  if (const auto* stored = std::get_if<SnapshotChunkStored>(&event); stored != nullptr && stored->error) {
    log(LogLevel::warning, "could not store a part of the leader's snapshot: {}", stored->error.message());
  }
  if (const auto& lost = effects.entries_lost) {
    log(LogLevel::warning,
        "node {} lost log entries that it had acknowledged: it had entry {} and has at most entry {}. The leader sends "
        "them again. Check the disk of node {}.",
        lost->node.value, lost->acknowledged.value, lost->kept.value, lost->node.value);
  }
  if (const auto& refused = effects.refused) on_refused(*refused, base::is_bumped(after.commit));
  if (!before.is_removed && after.is_removed) {
    log(is_placed_ ? LogLevel::info : LogLevel::warning, "the cluster has removed this node{}",
        is_placed_ ? "" : ". Stop it. On a host of many groups, remove only this group");
  }
  if (before.loss.last != LogId{} && after.loss.last == LogId{}) {
    ++metrics_.repairs;
    log(LogLevel::info, "this node has got its lost entries back, and votes as usual");
  }
  if (!effects.voters_given_up.empty()) on_given_up(effects.voters_given_up);
  if (before.loss.is_suspected && !after.loss.is_suspected)
    log(LogLevel::info, "this node no longer abstains because of a possible log loss");
  if (!before.awaits_cluster && after.awaits_cluster && !after.leader) {
    log(LogLevel::info, "a peer belongs to an established cluster. This node has no data, and waits for its leader");
  }
  if (before.role == Role::leader && after.role != Role::leader && after.is_replication_stalled) {
    log(LogLevel::warning,
        "this node steps down: a majority answers its heartbeats, but its entries do not get through. Check the MTU of "
        "its network, and the disks of the other nodes");
  }
  on_role(before, after);
  on_leader(before, after);
}

void Reporter::on_awaiting(std::vector<NodeId> voters) {
  if (voters.empty() || voters == awaited_) return;
  awaited_ = std::move(voters);
  log(LogLevel::warning, "after a torn write, this node waits for the log of {}. {}", names_of(awaited_), kLossAdvice);
}

void Reporter::on_given_up(const std::vector<NodeId>& voters) {
  ++metrics_.possible_losses;
  log(LogLevel::error,
      "possible data loss: this node has given up waiting for the log of {}. A torn write may have destroyed entries "
      "here that only such a log still has. Copy the data folder of each such node before you start it again",
      names_of(voters));
}

void Reporter::on_copy_given_up(NodeId peer, LogId entry) {
  ++metrics_.possible_losses;
  log(LogLevel::error,
      "possible data loss: node {} finds no intact copy of entry {} of term {}, and a torn write may have destroyed "
      "one here. If all voters answer and none has it, that node drops the entry, although it may be committed",
      peer.value, entry.index.value, entry.term.value);
}

bool Reporter::on_committed_dropped(LogIndex from) {
  if (from > commit_) return false;
  ++metrics_.possible_losses;
  log(LogLevel::error,
      "data loss: this node drops entries {} to {}, which were committed, because the others lack them", from.value,
      commit_.value);
  commit_ = previous(from);
  return true;
}

void Reporter::on_refused(const PeerRefused& refused, bool is_recovered) {
  if (refused.reason == PeerRefused::Reason::second_disk) {
    log(LogLevel::warning,
        "two nodes run with the id {}. The cluster ignores the one whose storage has the incarnation {:016x}. Stop it",
        refused.node.value, refused.incarnation.value);
  } else if (refused_.insert(refused.incarnation).second) {
    // A recovered cluster expects the nodes of the old one, and a placement sets such replicas aside.
    log(is_recovered || is_placed_ ? LogLevel::warning : LogLevel::error,
        "refused node {}: it belongs to another cluster with the id of this one{}", refused.node.value,
        is_placed_ ? ""
                   : ". Unless one side stops by itself, choose the side that gives way. Stop its nodes, and set their "
                     "data aside with DataFolder::give_way or `kvserver --give-way`");
  }
}

void Reporter::on_members(const ConfigurationAt& configuration) {
  const auto list = [](const std::vector<Peer>& peers) {
    std::string text;
    for (const Peer& peer : peers) text += fmt::format("{}{}", text.empty() ? "" : ", ", peer.id.value);
    return text.empty() ? std::string("none") : text;
  };
  const Configuration& members = configuration.value;
  log(LogLevel::info, "the members are, since entry {}: voters {}{}, learners {}", configuration.at.index.value,
      list(members.voters), members.outgoing_voters.empty() ? "" : " together with " + list(members.outgoing_voters),
      list(members.learners));
  notify(MembersChanged{configuration});
}

void Reporter::on_role(const CoreStatus& before, const CoreStatus& after) {
  const bool campaigns_again = before.term != after.term && after.role == Role::candidate;
  if (before.role == after.role && !campaigns_again) return;
  if (after.role == Role::candidate) ++metrics_.elections_started;
  log(LogLevel::info, "this node is a {} in term {}", to_string(after.role), after.term.value);
  notify(RoleChanged{after.role, after.term});
}

void Reporter::on_leader(const CoreStatus& before, const CoreStatus& after) {
  // The same node in a later term counts as another leader.
  if (before.leader == after.leader && (!after.leader || before.term == after.term)) return;
  if (after.leader) {
    ++metrics_.leader_changes;
    log(LogLevel::info, "node {} leads in term {}", after.leader->value, after.term.value);
  } else {
    log(LogLevel::info, "no leader is known in term {}", after.term.value);
  }
  notify(LeaderChanged{after.leader, after.term});
}

void Reporter::on_truncated(const PersistBatch& batch, LogId last) {
  const LogIndex from = *batch.truncate_from;
  if (from > last.index) return;
  metrics_.entries_truncated += last.index.value - from.value + 1;
  // A snapshot also replaces a log that is only short. Its entries are known to differ only from the snapshot's last
  // on.
  const LogIndex differs = batch.publish ? std::max(from, batch.publish->last.index) : from;
  const bool is_known_lost = differs <= last.index && on_committed_dropped(differs);
  if (batch.publish) {
    log(LogLevel::info, "replaced entries {} to {} by the snapshot of the leader", from.value, last.index.value);
  } else if (!is_known_lost && from <= recovered_) {
    // The stored commit index may be old.
    log(LogLevel::warning,
        "replaced entries {} to {}, from before the start of this node, by those of the leader. This node has "
        "no record that they were committed",
        from.value, last.index.value);
  } else if (!is_known_lost) {
    log(LogLevel::info, "replaced entries {} to {}, which were never committed, by those of the leader", from.value,
        last.index.value);
  }
  recovered_ = std::min(recovered_, previous(from));
  notify(LogTruncated{from});
}

// Snapshots and the disk.

void Reporter::on_snapshot_taken(LogId last) {
  ++metrics_.snapshots_taken;
  log(LogLevel::info, "took a snapshot that covers entries up to {}", last.index.value);
  notify(SnapshotTaken{last});
}

void Reporter::on_snapshot_installed(LogId last) {
  ++metrics_.snapshots_installed;
  log(LogLevel::info, "installed a snapshot from the leader that covers entries up to {}", last.index.value);
  notify(SnapshotInstalled{last});
}

void Reporter::on_disk_full(Duration fails_after) {
  marks_.hit(Mark::disk_full_met);
  const std::string patience = fails_after == Duration::max()
                                   ? ""
                                   : fmt::format(", and fails if there is no space within {} s", seconds(fails_after));
  log(LogLevel::warning, "the disk is full. The node retries the write{}", patience);
}

void Reporter::on_disk_has_space() {
  marks_.hit(Mark::disk_full_recovered);
  log(LogLevel::info, "the disk has space again");
}

void Reporter::on_disk_stalled(Duration stalled_for) {
  marks_.hit(Mark::disk_stalled);
  log(LogLevel::warning, "the disk has not completed a write for {} s. This node does not lead until it does",
      seconds(stalled_for));
}

}  // namespace libraft::node
