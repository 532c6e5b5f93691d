// Simulation: a cluster of real nodes in virtual time, on one thread, that a seed reproduces exactly.
#pragma once

#include <libraft/components.hpp>
#include <libraft/export.hpp>
#include <libraft/file_system.hpp>
#include <libraft/options.hpp>
#include <libraft/status.hpp>
#include <libraft/testkit/fault_file_system.hpp>
#include <libraft/types.hpp>
#include <libraft/versions.hpp>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <vector>

namespace libraft::testkit {

/// @addtogroup test_your_service
/// @{

/// The options of a Simulation. Probabilities are in parts per million.
struct SimulationOptions {
  std::size_t nodes = 3;  ///< the number of nodes; their ids start at 1
  /// How many of them are the first members; zero stands for all of them. The others start without
  /// NodeOptions::bootstrap and wait until change_membership() adds them.
  std::size_t first_voters = 0;
  std::uint64_t seed = 1;             ///< the seed of all random decisions, such as delays and losses
  CoreOptions core = {};              ///< the protocol options of all nodes
  std::uint32_t loss_ppm = 0;         ///< the probability that a message is lost
  std::uint32_t duplication_ppm = 0;  ///< the probability that a message arrives twice
  /// The shortest delay of a message. Messages can overtake each other.
  Duration message_delay_min = std::chrono::microseconds(50);
  Duration message_delay_max = std::chrono::milliseconds(2);  ///< the longest delay of a message
  Duration work_delay_max = std::chrono::milliseconds(1);     ///< the longest time that one job of a node takes
  /// Changes the options of a node before each start. May be empty.
  std::function<void(NodeId, NodeOptions&)> adjust = {};
  bool begins_writes = false;  ///< lets each storage offer Storage::begin_write, as that of a shared log does
};

/// The faults of one link, which is one direction between two nodes.
///
/// Probabilities are in parts per million and apply to each message.
struct LinkFaults {
  std::uint32_t loss_ppm = 0;  ///< the probability that the message is lost
  /// The probability that a burst of losses begins (the model of Gilbert and Elliott).
  std::uint32_t burst_ppm = 0;
  std::uint32_t burst_end_ppm = 100000;                ///< the probability that a burst ends
  std::uint32_t burst_loss_ppm = 1000000;              ///< the probability that a message is lost during a burst
  std::uint32_t duplication_ppm = 0;                   ///< the probability that the message arrives twice
  std::uint32_t corruption_ppm = 0;                    ///< the probability that one to four of its bits are flipped
  std::uint32_t truncation_ppm = 0;                    ///< the probability that its end is cut off
  Duration delay_min = std::chrono::microseconds(50);  ///< the shortest delay
  Duration delay_max = std::chrono::milliseconds(2);   ///< the longest delay
  /// The probability that the delay doubles. It then doubles again with a probability of one half, up to `tail_max`.
  std::uint32_t tail_ppm = 0;
  Duration tail_max = std::chrono::seconds(10);  ///< the longest delay after doubling
  std::uint32_t hint_ppm = 500000;               ///< the probability that the sender learns of a loss (PeerEvent)

  friend bool operator==(const LinkFaults&, const LinkFaults&) = default;
};

/// The fate of the changes that are not durable when a node crashes.
enum class Unsynced {
  drawn,  ///< random: usually a subset with torn writes, sometimes one of the others
  lost,   ///< all are lost, as in a power failure
  kept,   ///< all are kept, as if only the process ended
};

/// The software that a simulated node runs, and how it is set up.
struct Release {
  std::uint32_t state_machine_version = 0;  ///< see NodeOptions::state_machine_version
  bool hold_versions = false;               ///< see NodeOptions::hold_versions
  /// Acts like the release whose newest cluster version this is: at least kOldestClusterVersion. The node reads no
  /// message and no data of a newer one.
  std::uint32_t cluster_version = kNewestClusterVersion;

  friend bool operator==(const Release&, const Release&) = default;
};

/// The part of the data that Simulation::damage() damages.
enum class DiskPart {
  hard_state,  ///< the term and the vote
  log_middle,  ///< entries that other entries follow
  log_tail,    ///< the newest entries, as far as a storage can tell the damage from a torn write
  snapshot,    ///< the newest snapshot
};

/// A part of a file.
struct DiskRange {
  std::string path;          ///< the path of the file
  std::uint64_t offset = 0;  ///< the position in bytes
  std::uint64_t size = 0;    ///< the length in bytes; not zero
};

/// Creates storages on the simulated disks of a Simulation.
struct DiskStorage {
  /// Creates the storage of a node on its disk. The simulation calls it for each start of the node.
  std::function<std::unique_ptr<Storage>(FileSystem&, NodeId)> make = {};
  /// Returns the position of such data on the disk, or nullopt if there is none. Only Simulation::damage() needs it.
  std::function<std::optional<DiskRange>(const FaultFileSystem&, NodeId, DiskPart)> find = {};
  /// Set it if the storage loses no acknowledged data when a power failure garbles a sector that was being written.
  /// simulate() then demands that, and otherwise treats such a sector as damage.
  bool survives_garbled_sectors = false;
  /// Set it if the same holds for a block of FileSystem::block_bytes. Some disks then have blocks of 8 KiB.
  bool survives_garbled_blocks = false;
};

/// Returns the durable storage of the library (wal_storage) for the nodes of a Simulation.
[[nodiscard]] LIBRAFT_EXPORT DiskStorage wal_storages();

/// A cluster of real nodes in virtual time, on one thread. Use it to write a test for one scenario.
///
/// To search for bugs with random faults instead, use simulate().
///
/// ```cpp
/// Simulation cluster(options, [](NodeId) { return std::make_unique<MyStateMachine>(); }, memory_storages());
/// cluster.start_all();
/// cluster.run_for(std::chrono::seconds(10));
/// cluster.propose(cluster.leader(), Bytes("x"), {}, [](std::error_code error, const Applied&) {
///   std::cout << "proposed: " << error.message() << '\n';
/// });
/// cluster.crash(NodeId{1});
/// ```
///
/// **Real and simulated parts.** The nodes, your state machine and your storage are the real code. The clock, the
/// threads, the network and the disks are simulated, with all their faults. The same seed and the same calls produce
/// the same run.
///
/// **Disks.** A storage that is written on a FileSystem runs on a simulated disk, which survives a crash of its node:
///
/// ```cpp
/// DiskStorage storage;
/// storage.make = [](FileSystem& files, NodeId) { return my_storage(files, "/data"); };
/// Simulation cluster(options, machines, storage);
/// cluster.crash_at_file_call(NodeId{2}, 3);  // the power fails during a write
/// ```
///
/// **Faults** last until you end them. The faults of clocks and disks outlast a crash of the node.
///
/// **Callbacks** run inside run_for(), run_until() and stop(). They may call any function except these three.
///
/// The class is not thread-safe. The guide is docs/using/simulation.md.
class LIBRAFT_EXPORT Simulation {
 public:
  /// Creates the state machine of a node. The simulation calls it for each start of the node.
  using StateMachineFactory = std::function<std::unique_ptr<StateMachine>(NodeId)>;
  /// Creates the storage of a node. The simulation calls it for each start of the node.
  using StorageFactory = std::function<std::unique_ptr<Storage>(NodeId)>;

  /// Creates a cluster without disks. No node runs yet. For `storage`, pass memory_storages() in most cases.
  Simulation(const SimulationOptions& options, StateMachineFactory state_machine, StorageFactory storage);
  /// Creates a cluster with a simulated disk for each node. No node runs yet.
  Simulation(const SimulationOptions& options, StateMachineFactory state_machine, DiskStorage storage);
  ~Simulation();
  Simulation(const Simulation&) = delete;
  Simulation& operator=(const Simulation&) = delete;

  /// @name Nodes
  /// @{

  /// Creates a node and starts it. If the node has failed, it is replaced. If it runs, nothing happens.
  void start(NodeId id);
  /// Starts all nodes.
  void start_all();
  /// Ends the process of a node at once. Its requests never complete.
  ///
  /// Inside a callback of the node, the crash happens when the callback returns.
  void crash(NodeId id, Unsynced unsynced = Unsynced::drawn);
  /// Stops a node gracefully. Virtual time passes until it has stopped.
  void stop(NodeId id);
  /// Starts to stop a node gracefully. is_up() returns false when it has stopped; start() works again only then.
  void begin_stop(NodeId id);
  /// Returns true from the start of a node until it stops or crashes, even if the node has failed.
  [[nodiscard]] bool is_up(NodeId id) const;
  /// Chooses the release that the node runs from its next start on. Use it to test a rolling upgrade.
  void install(NodeId id, const Release& release);

  /// @}
  /// @name Network
  /// @{

  /// Sets the faults of all links.
  void set_network(const LinkFaults& faults);
  /// Sets the probabilities of lost and repeated messages on all links.
  void set_network(std::uint32_t loss_ppm, std::uint32_t duplication_ppm);
  /// Sets the faults of one link.
  void set_link(NodeId from, NodeId to, const LinkFaults& faults);
  /// Interrupts or restores one link. Messages that are already in flight arrive.
  void cut(NodeId from, NodeId to, bool is_cut);
  /// Lets a link lose all messages with entries or snapshot data, as a wrong MTU does, or ends that.
  void lose_large(NodeId from, NodeId to, bool is_losing);
  /// Separates the nodes of `side` from all other nodes.
  void partition(const std::vector<NodeId>& side);
  /// Connects each node only with its two neighbours by id. With five nodes, each node then sees a different majority.
  void cut_to_ring();
  /// Makes a link work for the time `up`, fail for the time `down`, and so on.
  void flap(NodeId from, NodeId to, Duration up, Duration down);
  /// Holds back all messages on a link until release() or heal().
  void clog(NodeId from, NodeId to);
  /// Delivers the messages that clog() held back.
  void release(NodeId from, NodeId to);
  /// Restores all links: reverts cut(), lose_large(), partition(), cut_to_ring(), flap() and clog(). Faults set by
  /// set_network() and set_link() stay.
  void heal();

  /// @}
  /// @name Machines and clocks
  /// @{

  /// Pauses the process of a node. A crash ends the pause.
  void pause(NodeId id, Duration duration);
  /// Keeps the state machine of a node from returning for a while.
  void hang_state_machine(NodeId id, Duration duration);
  /// Makes all work of a node take `factor` times as long. 1 is the normal speed.
  void slow_down(NodeId id, std::uint32_t factor);
  /// Makes the clock of a node run too fast by `ppm` parts per million, or too slow if `ppm` is negative.
  void set_clock_drift(NodeId id, std::int32_t ppm);
  /// Moves the clock of a node forward.
  void jump_clock(NodeId id, Duration by);
  /// Makes the timers of a node late by up to `max`.
  void set_timer_delay(NodeId id, Duration max);

  /// @}
  /// @name Disks
  /// All functions except stall_disk() and slow_disk() need a DiskStorage.
  /// @{

  /// Crashes a node in the middle of a file operation. `calls` counts from now on; 1 is the next operation.
  void crash_at_file_call(NodeId id, std::uint64_t calls);
  /// Crashes a node `calls` file operations after its next one of `kind`.
  void crash_after_file_call(NodeId id, FileCall kind, std::uint64_t calls);
  /// Makes the next call of `kind` fail, after `skip` calls that succeed. A sync that fails loses the pending changes.
  void fail_file_call(NodeId id, FileCall kind, std::error_code error, std::uint64_t skip = 0);
  /// Cancels the crashes and failures above if they have not happened yet.
  void forget_disk_faults(NodeId id);
  /// Leaves room for only `bytes_left` more bytes on the disk.
  void fill_disk(NodeId id, std::uint64_t bytes_left = 0);
  /// Ends fill_disk().
  void free_disk(NodeId id);
  /// Stops all disk operations of a node for a while.
  void stall_disk(NodeId id, Duration duration);
  /// Makes all disk operations of a node take `factor` times as long. 1 is the normal speed.
  void slow_disk(NodeId id, std::uint32_t factor);
  /// Flips one bit of durable data. The node must notice it, at the latest at its next start.
  ///
  /// Returns false and does nothing if the disk has no such data, if some of it is not durable yet, if it holds only
  /// padding, or if the disk is already damaged. It also refuses to damage a majority of the disks, because committed
  /// entries could then be lost.
  bool damage(NodeId id, DiskPart part);
  /// Removes all log entries of a node that its snapshot does not cover, as if its log file was lost. The term and the
  /// vote stay. Later, the leader must send the entries again.
  ///
  /// Returns false and does nothing if the node is up, or if its disk is damaged. It also refuses unless a quorum of
  /// the other nodes has the same durable log, because committed entries could then be lost.
  bool lose_entries(NodeId id);
  /// Replaces the disk of a node by an empty one. The node must not be up. Later, the leader must send all data again.
  ///
  /// Returns false and does nothing if the node is up. The cluster can lose committed entries if it has not recorded
  /// the old disk yet, or if a majority of the voters lose their disks (docs/reference/limits.md).
  bool replace_disk(NodeId id);
  /// Exchanges the disk of a node with its spare one, which is empty at first. So two incarnations of the node can take
  /// turns. Returns false and does nothing if the node is up.
  bool swap_disk(NodeId id);
  /// Puts back an old copy of the node's disk, from `disk(id)->image()`. Returns false and does nothing if the node is
  /// up. The cluster can lose committed entries unless its members have seen a later start of the node.
  bool restore_disk(NodeId id, const DiskImage& copy);
  /// Replaces bytes of a file durably, whether the node is up or not. Returns false if the file does not exist.
  ///
  /// Unlike damage(), it refuses nothing, and mend() does not undo it. It is up to you that each committed entry keeps
  /// an intact copy.
  bool overwrite_file(NodeId id, const std::string& path, std::uint64_t offset, std::string_view bytes);
  /// Removes one file, and is otherwise like overwrite_file().
  bool remove_file(NodeId id, const std::string& path);
  /// Deletes all files and folders of a node, which keeps its open files. Returns false if the node is not up.
  bool delete_folder(NodeId id);
  /// Returns the sectors that the node was writing at its last crash. A real disk may garble them.
  [[nodiscard]] std::vector<DiskRange> interrupted_sectors(NodeId id) const;
  /// Restores the bit that damage() flipped, if it still exists. A storage with Storage::salvage needs no such help.
  void mend(NodeId id);
  /// Returns true while the bit that damage() flipped still exists.
  [[nodiscard]] bool is_damaged(NodeId id) const;
  /// Returns the disk of a node, or nullptr if the simulation has no DiskStorage.
  [[nodiscard]] const FaultFileSystem* disk(NodeId id) const;
  /// Returns a second disk of the node, for a state machine that keeps its state itself. Call it in your
  /// StateMachineFactory. It needs no DiskStorage, and lives as long as the simulation.
  ///
  /// A crash of the node loses its unsynced changes like those of the storage. If its power goes off, for example by
  /// FaultFileSystem::power_off_at, the node crashes. replace_disk(), swap_disk(), delete_folder() and
  /// forget_disk_faults() affect it too; the other functions do not.
  [[nodiscard]] FaultFileSystem& state_machine_disk(NodeId id);

  /// @}
  /// @name Requests
  /// These functions do nothing if the node is not up. If the node crashes, `done` is never called.
  /// @{

  /// Submits a command. See RaftNode::async_submit().
  void submit(NodeId at, Bytes command, SubmitOptions options, std::function<void(std::error_code, Applied)> done);
  /// Clears the filter of expired clients. See RaftNode::async_forget_expired_clients().
  void forget_expired_clients(NodeId at, Duration timeout, std::function<void(std::error_code, Applied)> done);
  /// Proposes a command. See RaftNode::async_propose().
  void propose(NodeId at, Bytes command, ProposeOptions options, std::function<void(std::error_code, Applied)> done);
  /// Queries the state machine. See RaftNode::async_query().
  void query(NodeId at, std::string request, ReadOptions options, std::function<void(std::error_code, Applied)> done);
  /// Prepares a linearizable read. See RaftNode::async_read_index().
  void read_index(NodeId at, ReadOptions options, std::function<void(std::error_code, LogIndex)> done);
  /// Waits until the node has applied an entry. See RaftNode::async_wait_applied().
  void wait_applied(NodeId at, LogIndex index, Duration timeout, std::function<void(std::error_code, LogIndex)> done);
  /// Waits until the node knows the leader. See RaftNode::async_wait_leader().
  void wait_leader(NodeId at, Duration timeout, std::function<void(std::error_code, NodeId)> done);
  /// Hands leadership over. See RaftNode::async_transfer_leadership().
  void transfer_leadership(NodeId at, std::optional<NodeId> target, Duration timeout,
                           std::function<void(std::error_code)> done);
  /// Changes the members of the cluster. See RaftNode::async_change_membership().
  void change_membership(NodeId at, Membership goal, ChangeOptions options, std::function<void(std::error_code)> done);
  /// Cancels the change of members. See RaftNode::async_cancel_membership_change().
  void cancel_membership_change(NodeId at, ChangeOptions options, std::function<void(std::error_code)> done);
  /// Takes a snapshot. See RaftNode::async_snapshot().
  void take_snapshot(NodeId at, Duration timeout, std::function<void(std::error_code, LogId)> done);

  /// @}
  /// @name Time and state
  /// @{

  /// Runs the cluster for a span of virtual time.
  void run_for(Duration duration);
  /// Runs the cluster until `condition` returns true, but not longer than `limit`. Returns the last result.
  bool run_until(const std::function<bool()>& condition, Duration limit);
  /// Calls `action` at the given virtual time.
  void at(TimePoint time, std::function<void()> action);

  /// Returns the virtual time, which starts at zero.
  [[nodiscard]] TimePoint now() const;
  /// Returns the status of a node, or a default value if it is not up.
  [[nodiscard]] Status status(NodeId id) const;
  /// Returns the counters of a node since its last start, or zeros if it is not up.
  [[nodiscard]] Metrics metrics(NodeId id) const;
  /// Returns the leader with the highest term, or zero if there is none.
  [[nodiscard]] NodeId leader() const;
  /// Returns a hash of everything that has happened so far. Equal runs have equal hashes.
  [[nodiscard]] std::uint64_t trace_hash() const;
  /// Returns the number of simulated steps so far.
  [[nodiscard]] std::uint64_t events() const;

  /// @}

 private:
  friend struct SimulationAccess;
  class World;
  std::unique_ptr<World> world_;
};

/// @}

}  // namespace libraft::testkit
