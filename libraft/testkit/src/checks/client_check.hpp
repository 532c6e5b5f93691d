// ClientCheck: checks the results that clients receive. Each reply contains the index at which the operation took
// effect. This makes it cheap to check linearizability.
//
//   iR1  an operation takes effect after all operations that completed before it began, and a read sees no future state
//   iR2  a reply equals the reply of the model at the same index
//   iX1  each operation completes exactly once with a meaningful result, and no two writes share an index
//   iX2  a command is committed at most as often as it was sent; the copies of a submitted one count once
//   iX3  a command that was refused for certain is not committed
//   iX4  a successful write is committed with its own command
//   iX5  clients are redirected only to the leader
//   iD5  a successful write is durable on a quorum
#pragma once

#include "checks/ledger.hpp"
#include "checks/model.hpp"

#include <cstdint>
#include <deque>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <vector>

namespace libraft::testkit {

class ClientCheck final : public Check {
 public:
  /// If `model` is null, replies are only compared between nodes.
  ClientCheck(Ledger& ledger, Model* model) : Check(ledger), model_(model) {}

  void on_stepped(NodeId node, const Core& core) override;
  void on_batch(NodeId node, const ApplyBatch& batch) override;
  void on_applied(NodeId node, LogId id, const Bytes& command, const Bytes& reply) override;
  void on_invoked(const Operation& operation) override;
  void on_ended(const Operation& operation, const Outcome& outcome) override;

  /// The command was sent before the run, and may be committed.
  void expect_command(const Bytes& command) { ++uses_[content_hash(command.view())].possible; }
  /// Call this at the end of a run. Checks the remaining reads.
  void finish();

  /// The number of operations that have not completed.
  [[nodiscard]] std::size_t open() const { return open_.size(); }
  [[nodiscard]] std::uint64_t writes_done() const { return writes_done_; }
  [[nodiscard]] std::uint64_t reads_done() const { return reads_done_; }

 private:
  struct Open {
    std::uint64_t id = 0;
    Operation::Kind kind = Operation::Kind::write;
    bool is_linearizable = false;
    LogIndex floor;  ///< the greatest index of all operations that completed before it began
    std::uint64_t command = 0;
    TimePoint since;
    std::uint64_t begun = 0;   ///< value of moments_ at the beginning
    bool has_session = false;  ///< its repeats share its entry
    bool is_repeat = false;
  };
  /// Counts for one command: the operations that may have committed it, and its committed entries.
  struct Uses {
    std::uint32_t possible = 0;
    std::uint32_t refused = 0;
    std::uint32_t committed = 0;
    std::uint32_t under_way = 0;  ///< operations in flight
    std::uint64_t ended = 0;      ///< value of moments_ at the end of the last one; zero: none ended
  };
  struct Command {
    LogId id;
    Bytes bytes;
    std::uint32_t rises_to = 0;  ///< not zero: no command, but the entry that raises the state machine version
  };
  struct Read {
    LogIndex index;
    NodeId node;
    std::string query;
    Bytes answer;
  };

  void judge_hint(NodeId node, const Core& core);
  void judge_write(const Open& open, NodeId node, const Applied& applied);
  void judge_read(const Operation& operation, const Applied& applied);
  /// Checks the index of a read or read_index. Returns false if there is no state to compare.
  [[nodiscard]] bool judge_read_index(const Open& open, NodeId node, LogIndex index);
  /// Returns whether one of the entries up to `upto` is a write that overlapped with the read.
  [[nodiscard]] bool saw_overlapping_write(const Open& read, LogIndex upto) const;
  void take_failure(const Open& open, NodeId node, std::error_code error);
  void judge_uses(const Uses& uses, NodeId node);
  void catch_up();
  void feed_model(LogIndex upto);
  void ask_model(const Read& read);
  [[nodiscard]] LogIndex horizon() const;

  Model* model_;
  std::vector<Open> open_;
  std::uint64_t last_id_ = 0;
  std::uint64_t moments_ = 0;                     // counts the beginnings and ends of operations
  LogIndex floor_;                                // the greatest index of a completed operation
  std::unordered_map<std::uint64_t, Uses> uses_;  // by the hash of the command; never iterated
  LogIndex counted_;                              // committed entries up to here are in uses_
  std::unordered_set<std::uint64_t> submitted_;   // the requests among them; never iterated
  std::vector<bool> acknowledged_;                // by index, from the first known one
  std::deque<Command> commands_;                  // applied by a node, but not by the model yet
  LogIndex queued_;                               // the index of the last command that was added to commands_
  std::uint32_t queued_version_ = 0;              // of the state machine, at queued_
  std::vector<Read> reads_;                       // to be compared with the model, ascending by index
  std::vector<Read> old_reads_;  // of states that the model has passed; one replay at the end serves all
  std::uint64_t writes_done_ = 0;
  std::uint64_t reads_done_ = 0;
};

}  // namespace libraft::testkit
