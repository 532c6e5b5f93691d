// The kinds of faults, for runs of single nodes and for runs of hosts.
#pragma once

#include <libraft/testkit/simulate.hpp>

#include <array>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string_view>

// A row has the enumerator, the name, the runs that know it, the percentage of seeds that have it, and the description.
// The order decides the draws of a seed, so add rows at the end. In runs of nodes, it also decides how a fault strikes:
// - the kinds before `partition`, and from `sleep` to `async_writes`, last for the whole run;
// - those from `rot` to `wiped_founders` need Storage::salvage, and the last of them strikes after all other checks;
// - those from `large_loss` to `small_volume` can also be the permanent fault of a node;
// - `address`, `divergence`, `last_copy` and `maintenance` have a phase each, and `restore` and `recover` share one;
// - those from `priorities` on are workloads that last as long as the faults. The exceptions are `old_data`, which is
//   the state of the disks before the first start, and `bad_restore`, which strikes when a snapshot is installed;
// - `suspend` changes some pauses.
// clang-format off
#define LIBRAFT_FAULTS(ROW) \
  ROW(loss, "network.loss", both, 60, "messages are lost") \
  ROW(burst_loss, "network.burst_loss", both, 25, "messages are lost, many in a row") \
  ROW(duplication, "network.duplication", both, 50, "messages arrive twice") \
  ROW(delay, "network.delay", both, 50, "messages are slow and overtake each other") \
  ROW(delay_tail, "network.delay_tail", both, 35, "a few messages are very slow") \
  ROW(corruption, "network.corruption", both, 30, "bits of messages flip") \
  ROW(truncation, "network.truncation", both, 20, "messages are truncated") \
  ROW(lost_writes, "disk.lost_writes", both, 80, "a crash loses unsynced data and tears writes") \
  ROW(slow_work, "process.slow_work", both, 30, "all work of the nodes takes longer") \
  ROW(skew, "clock.skew", both, 50, "clocks start at different times") \
  ROW(drift, "clock.drift", both, 40, "clocks run up to 20 % too fast or too slow") \
  ROW(late_timers, "clock.late_timers", both, 25, "timers fire late") \
  ROW(mixed_options, "options.mixed", nodes, 30, "each node has different options") \
  ROW(partition, "network.partition", both, 50, "a group of nodes is cut off, sometimes only the leader") \
  ROW(one_way, "network.one_way", both, 40, "a node can send but not receive, or receive but not send") \
  ROW(partial, "network.partial", both, 40, "two nodes cannot reach each other, but all others reach both") \
  ROW(ring, "network.ring", both, 25, "each node reaches only its two neighbours") \
  ROW(flapping, "network.flapping", both, 30, "a link fails and recovers again and again") \
  ROW(clog, "network.clog", both, 30, "links hold messages back and deliver them much later") \
  ROW(slow_link, "network.slow_link", both, 25, "a link is slow") \
  ROW(crash, "process.crash", both, 70, "a node crashes and restarts") \
  ROW(crash_in_write, "process.crash_in_write", both, 50, \
      "a node loses power in the middle of a write, or soon after it renames a file") \
  ROW(crash_loop, "process.crash_loop", both, 25, "a node crashes again while it recovers") \
  ROW(power_cut, "process.power_cut", both, 25, "all nodes lose power at once") \
  ROW(pause, "process.pause", both, 50, "a node freezes for a while") \
  ROW(slow_node, "process.slow", both, 25, "a node is slow") \
  ROW(transfer, "request.transfer", both, 40, "the leader is asked to transfer leadership") \
  ROW(snapshot, "request.snapshot", both, 30, "a node is asked to take a snapshot") \
  ROW(sync_error, "disk.sync_error", both, 25, "a sync fails") \
  ROW(write_error, "disk.write_error", both, 25, "a write fails") \
  ROW(no_space, "disk.no_space", both, 25, "a disk is full for a while") \
  ROW(disk_stall, "disk.stall", both, 25, "a disk does not respond for a while") \
  ROW(slow_disk, "disk.slow", both, 25, "a disk is slow") \
  ROW(flip, "disk.flip", both, 30, "a bit flips on a disk") \
  ROW(clock_jump, "clock.jump", both, 25, "a clock jumps forward") \
  ROW(stop, "process.stop", both, 30, "a node stops cleanly and restarts") \
  ROW(lost_entries, "disk.lost_entries", both, 0, "a node loses the end of its log and restarts") \
  ROW(membership, "request.membership", both, 50, "an administrator changes the members, and some nodes join later") \
  ROW(lost_disk, "disk.wiped", both, 30, "a node crashes, loses its whole disk and restarts with an empty one") \
  ROW(upgrade, "process.upgrade", both, 35, "nodes run different releases, and restart with newer or older ones") \
  ROW(rot, "disk.rot", both, 30, "bits flip and pages turn to zeros in any file, on one node or many, running or not") \
  ROW(lost_tail, "disk.lost_tail", both, 25, "the end of a log is damaged or deleted after a clean stop or idle time") \
  ROW(garbled_sector, "disk.garbled_sector", both, 25, \
      "a power failure garbles a whole sector that was being written") \
  ROW(snapshot_rot, "disk.snapshot_rot", both, 20, \
      "the snapshot of the leader is damaged just before a follower needs it") \
  ROW(old_copy, "disk.old_copy", both, 25, "a node starts from a rolled-back disk") \
  ROW(deleted_folder, "disk.deleted_folder", both, 15, "the folder of a running node is deleted") \
  ROW(swapped_disk, "disk.swapped", both, 15, "two incarnations of a node take turns") \
  ROW(wiped_founders, "disk.wiped_founders", both, 30, "first members start again with empty disks") \
  ROW(crash_after_vote, "process.crash_after_vote", nodes, 20, \
      "the leader crashes, and the next voters restart just after their votes") \
  ROW(large_loss, "network.large_loss", both, 30, \
      "the heartbeats of a node arrive, but its entries and snapshots do not") \
  ROW(hung_machine, "process.hung_state_machine", both, 30, "a state machine does not return for a while") \
  ROW(small_volume, "disk.small_volume", both, 30, \
      "a volume or a hidden quota is so small that the node's own data fill it") \
  ROW(address, "members.address", both, 0, "members move, and an administrator states wrong addresses") \
  ROW(divergence, "process.divergence", nodes, 25, \
      "the members compare their replicas, and at the end some of them diverge") \
  ROW(sleep, "options.sleep", both, 25, "the nodes sleep whenever they are idle") \
  ROW(preferred_leader, "options.preferred_leader", nodes, 20, "one node is the preferred leader") \
  ROW(async_writes, "disk.async_writes", nodes, 30, "the storages write without blocking a strand") \
  ROW(group_restart, "group.restart", hosts, 70, "the node of one group stops and restarts, while its host goes on") \
  ROW(group_discard, "group.discard", hosts, 70, "one host removes a group and creates it again") \
  ROW(group_turnover, "group.turnover", hosts, 70, "all hosts remove a group for good, and create a new one") \
  ROW(state_error, "disk.state_error", both, 8, "a call fails on the disk of a durable state machine") \
  ROW(state_no_space, "disk.state_no_space", both, 8, "the disk of a durable state machine is full for a while") \
  ROW(backup, "request.backup", both, 12, "a node is asked for a backup, which is read slowly") \
  ROW(restore, "cluster.restore", both, 20, "a new cluster or group begins from a backup, and old nodes return") \
  ROW(recover, "cluster.recover", both, 20, "a new cluster or group begins from one survivor, and old nodes return") \
  ROW(late_boots, "process.late_boots", both, 10, \
      "all nodes lose power, and their boots are further apart than every timeout") \
  ROW(last_copy, "disk.last_copy", nodes, 25, \
      "at the end, one voter keeps the last write, and it boots or repairs slowly") \
  ROW(suspend, "clock.suspend", both, 20, "the monotonic clock of a paused node stands still") \
  ROW(priorities, "request.priorities", nodes, 15, \
      "the members have priorities and metadata, and an administrator changes them") \
  ROW(live_options, "request.options", nodes, 12, \
      "an administrator changes options of running nodes, also to invalid ones") \
  ROW(feed, "request.feed", both, 15, "each node has a reader of its feed, which may hold the log back") \
  ROW(bounded_reads, "request.bounded_reads", nodes, 12, "clients read with a maximum age") \
  ROW(maintenance, "operator.maintenance", nodes, 30, \
      "at the end, an operator stops or removes a node, or hands over, as the nodes advise") \
  ROW(order, "request.order", both, 20, "ordered clients have many commands and queries in flight") \
  ROW(wall_clock, "clock.wall", both, 20, \
      "wall clocks are set wrong, a minority by years, while leaders may stamp commands") \
  ROW(old_data, "disk.old_data", nodes, 15, \
      "the nodes begin with unequal logs from a release below the oldest cluster version") \
  ROW(bad_restore, "process.bad_restore", both, 40, \
      "a state machine takes long to restore a snapshot of the leader, or fails to") \
  ROW(crowded_budget, "group.crowd", hosts, 70, "other groups take all elections, transfers or restores of a host") \
  ROW(slow_callback, "process.slow_callback", hosts, 50, "the callbacks of HostSetup are slow, or block for seconds") \
  ROW(failed_callback, "process.failed_callback", hosts, 40, "a callback of HostSetup throws") \
  ROW(mistakes, "operator.recover", hosts, 0, "the operator recovers too early, twice, or during a partition") \
  ROW(lost_log, "disk.lost_log", hosts, 0, "a host loses the log of its groups, and keeps its placement") \
  ROW(unmounted_folder, "disk.unmounted_folder", hosts, 0, "a host starts without one of its two folders") \
  ROW(image_of_survivor, "disk.image_of_survivor", hosts, 0, "a host returns to an image from just after a recovery") \
  ROW(second_founding, "operator.second_founding", hosts, 0, "a host loses its disk, and founds a cluster of its own") \
  ROW(unwiped_spare, "operator.unwiped_spare", hosts, 0, "a host tests a backup, and then joins") \
  ROW(copy, "operator.copy", hosts, 0, "the volumes of all hosts start on other machines") \
  ROW(wrong_address, "operator.wrong_address", hosts, 0, "the operator adds a host of a trial cluster") \
  ROW(unwiped_machine, "operator.unwiped_machine", hosts, 0, \
      "a machine of an earlier cluster starts instead of a host") \
  ROW(second_bootstrap, "operator.second_bootstrap", hosts, 0, \
      "two empty hosts list a real one, and try to bootstrap") \
  ROW(imported, "operator.import", hosts, 0, "a second cluster begins from a backup, and loses two disks")
// clang-format on

namespace libraft::testkit {

#define LIBRAFT_FAULT_ENUMERATOR(fault, name, runs, percent, description) fault,
enum class Fault : std::uint8_t { LIBRAFT_FAULTS(LIBRAFT_FAULT_ENUMERATOR) none };
#undef LIBRAFT_FAULT_ENUMERATOR

struct KindOfFault {
  enum class Runs : std::uint8_t { nodes, hosts, both };
  Fault fault;
  std::string_view name;
  Runs runs;
  std::uint32_t percent;
  std::string_view description;

  [[nodiscard]] bool is_known(bool has_hosts) const { return runs != (has_hosts ? Runs::nodes : Runs::hosts); }
};

#define LIBRAFT_FAULT_KIND(fault, name, runs, percent, description) \
  KindOfFault{Fault::fault, (name), KindOfFault::Runs::runs, (percent), (description)},
inline constexpr std::array kFaultKinds{LIBRAFT_FAULTS(LIBRAFT_FAULT_KIND)};
#undef LIBRAFT_FAULT_KIND

[[nodiscard]] constexpr std::string_view name_of(Fault fault) {
  return fault == Fault::none ? "none" : kFaultKinds.at(static_cast<std::size_t>(fault)).name;
}
/// These need Service::handles_disk_errors.
[[nodiscard]] constexpr bool strikes_state_disk(Fault fault) {
  return fault == Fault::state_error || fault == Fault::state_no_space;
}
[[nodiscard]] constexpr bool is_of_the_whole_run(Fault fault) {
  return fault < Fault::partition || (fault >= Fault::sleep && fault <= Fault::async_writes) ||
         fault >= Fault::priorities;
}

/// Returns the kinds that the options name, or that the seed draws.
[[nodiscard]] std::set<Fault> faults_of(std::uint64_t seed, const SimulateOptions& options);

}  // namespace libraft::testkit
