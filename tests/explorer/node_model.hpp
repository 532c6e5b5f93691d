// One node of the explored cluster: the real protocol, its disk, the writes in flight, and the messages that wait for
// them. It is a value, and its next state depends on nothing else.
#pragma once

#include "explorer/absence.hpp"
#include "explorer/coverage.hpp"
#include "explorer/hashing.hpp"
#include "explorer/members.hpp"
#include "explorer/packed_log.hpp"
#include "protocol/protocol.hpp"
#include "protocol/recovery/repair.hpp"

#include <libraft/core.hpp>
#include <libraft/message.hpp>
#include <libraft/types.hpp>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace libraft::testkit::explore {

/// An event at one node.
enum class Happening : std::uint8_t {
  deliver,       ///< a message arrives
  deliver_late,  ///< a request for a vote arrives, a long time after the leader was last heard
  election_timeout,
  heartbeat_due,  ///< with quiescence also at a follower, which wakes and probes its leader
  quorum_lost,    ///< a leader heard no quorum for an election timeout
  propose,
  read,
  change_members,   ///< to the goal of the Shape
  write_completes,  ///< the oldest one
  lose_entries,     ///< a crash, after which the log ends early, and the disk knows where it ended
  crash,            ///< and restart, with a part of the oldest write done
  connection_lost,  ///< the transport reports that a peer is unreachable
  // Only with Shape::has_metadata.
  tear,       ///< a crash, after which the log ends early in damaged bytes, and the disk does not know where it ended
  damage,     ///< a crash, after which an entry cannot be read
  back_up,    ///< the disk is copied
  roll_back,  ///< a crash, after which the node starts from that copy
  end_round,  ///< of a repair
  repeat      ///< the network repeats the requests of this round of a repair, and the node announces its log
};

/// The argument of Happening::tear that also takes the last truncation away, so that the replaced entries return.
inline constexpr std::uint8_t kUndoTruncation = 15;

/// The state that survives a crash.
struct Disk {
  HardState hard_state;
  PackedLog log;
  PackedLog lost = {};         ///< the log before it lost its end, until it is as new again
  PackedLog replaced = {};     ///< the log before its last truncation; only with metadata
  bool is_torn = false;        ///< see LogLoss::is_suspected
  std::size_t unreadable = 0;  ///< an index, or zero
  std::string metadata = {};   ///< a write of them is durable at once
};

/// The values that the search needs.
struct NodeView {
  std::uint8_t id = 0;
  Role role = Role::follower;
  bool knows_leader = false;
  bool has_timeout = false;  ///< false for a node that was told of its removal
  bool is_writing = false;
  bool is_quiescent = false;
  std::uint8_t parts = 0;  ///< of the oldest write
  std::uint8_t term = 0;
  std::uint8_t commit = 0;
  std::uint8_t last = 0;
  PackedLog log;  ///< as the core has it
  PackedLog disk;
  PackedLog lost;  ///< see Disk::lost
  std::uint8_t disk_term = 0;
  std::uint8_t disk_vote = 0;
  std::uint8_t leader = 0;
  PackedLog forgotten;  ///< the log before a torn write or a rollback; only the checks know it
  bool has_replaced = false;
  bool has_backup = false;
  bool is_new_incarnation = false;  ///< after a rollback
  bool suspects_loss = false;
  bool is_repairing = false;
  std::uint8_t rounds = 0;  ///< that the repair has ended
  std::uint8_t absent = 0;  ///< see Absence::absent()
};

/// The result of an event, besides the new state of the node.
struct Outcome {
  std::vector<Message> sent;       ///< left the node
  std::vector<ReadOutcome> reads;  ///< ended
  std::string violation;           ///< a broken rule for single nodes, or empty
  Coverage coverage = 0;
  bool has_ticked = false;  ///< time has passed at a node that suspects a loss
};

[[nodiscard]] const NodeOptions& options_of(const Shape& shape);

/// Invariant: `log_` is the core's log: what is on the disk with all outstanding writes carried out.
class NodeModel {
 public:
  /// A new node. Its disk is empty, except for the voters of a shape that records disks.
  NodeModel(const Shape& shape, NodeId id);

  /// `message` for the two deliveries, else ignored; `argument` is the number of the command to propose, how many
  /// entries a loss or a torn write keeps, the damaged index, the unreachable peer, or how many parts of the oldest
  /// write are done when it crashes.
  [[nodiscard]] Outcome happen(Happening what, std::uint32_t argument, const Message* message);

  /// Returns a hash of everything that later steps depend on, with other names for the members. It does not include
  /// time.
  [[nodiscard]] std::uint64_t hash(const Renaming& names) const;
  [[nodiscard]] NodeView view() const;
  [[nodiscard]] const Disk& disk() const { return disk_; }
  [[nodiscard]] const Core& core() const { return protocol_->core(); }
  /// The hash leaves most of the repair out, because it can be compared.
  [[nodiscard]] const std::optional<protocol::Repair>& repair() const { return repair_; }

 private:
  using RepairCall = std::function<void(const protocol::Repair::Context&)>;
  using Jobs = std::deque<protocol::Input>;
  struct Restart {
    bool is_rolled_back = false;
    bool is_suspicion_refuted = false;
  };

  void dispatch(Happening what, std::uint32_t argument, const Message* message, Outcome& outcome);
  void receive(const Message& message, Outcome& outcome);
  void tick(Outcome& outcome);
  [[nodiscard]] bool suspects_loss() const { return !repair_ && core().status().loss.is_suspected; }
  void time_out(Outcome& outcome);
  void step(protocol::Input input, Outcome& outcome);
  void carry_out(const Effects& effects, Outcome& outcome, Jobs& jobs);
  void carry_out(protocol::Output& out, Outcome& outcome, Jobs& jobs);
  void send(Message message, Outcome& outcome);
  void persist_oldest(Outcome& outcome);
  void crash(std::size_t parts, Outcome& outcome);
  void lose_entries(std::size_t kept, Outcome& outcome);
  void release(Outcome& outcome);
  [[nodiscard]] Event log_read(const ReadLog& read) const;

  // node_recovery.cpp
  void restart(const Restart& why, Outcome& outcome);
  void forget(PackedLog log);
  void tear(std::size_t kept, Outcome& outcome);
  void roll_back(Outcome& outcome);
  void begin_round(const RepairCall& call, Outcome& outcome);
  void repeat_requests(Outcome& outcome);
  void step_repair(const RepairCall& call, Outcome& outcome);
  [[nodiscard]] rpc::EntriesOffer read(const protocol::SupplyEntries& supply, Outcome& outcome) const;
  void rebuild(const protocol::Repair::RebuildStorage& contents, Outcome& outcome);

  void check_promise(const Message& message, Outcome& outcome);
  void check_disk(const HardState& before, Outcome& outcome);
  void check_core(Outcome& outcome) const;
  /// The core has accepted `heartbeat` without a reply.
  void check_omitted_reply(const Message& heartbeat, Outcome& outcome) const;

  Shape shape_;
  NodeId id_;
  TimePoint now_;                               ///< of this node
  std::optional<protocol::Protocol> protocol_;  ///< always set; it gets no input during a repair
  PackedLog log_;
  Disk disk_;
  std::deque<PersistBatch> writes_;
  PersistId persisted_;
  std::vector<Outgoing> held_;
  PackedLog acknowledged_;  ///< acknowledged as durable, in the term on the disk

  std::optional<protocol::Repair> repair_;
  std::vector<Message> requests_;  ///< of this round of the repair
  std::uint8_t rounds_ = 0;
  std::uint64_t lives_ = 0;  ///< stands for the random numbers of a start
  std::optional<Disk> backup_;
  PackedLog forgotten_;
  Absence absence_;
};

/// Carries out the first `parts` parts of a write, in the order of PersistBatch; entries are a part each.
void write_parts(Disk& disk, const PersistBatch& batch, std::size_t parts);
/// Returns the number of parts.
[[nodiscard]] std::size_t parts_of(const PersistBatch& batch);

/// Returns a hash of a message, with other names for the members.
[[nodiscard]] std::uint64_t hash_of(const Message& message, const Renaming& names);

}  // namespace libraft::testkit::explore
