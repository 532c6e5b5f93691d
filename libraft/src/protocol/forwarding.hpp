// Forwarding: brings submitted commands to the leader, again and again, until this node has applied them (§6.2, §6.3).
#pragma once

#include "base/deadlines.hpp"
#include "base/memory/queue.hpp"
#include "protocol/context.hpp"
#include "protocol/input.hpp"
#include "protocol/sessions/owner.hpp"

#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

namespace libraft::protocol {

/// A copy in the log does no harm, because the sessions let only the first one through.
///
/// The leader only confirms that it has appended a batch. Results come from the state machine of this node, so a read
/// here sees the write. A confirmed batch is sent again if the leader changes, or if a snapshot replaces its entries.
/// If an answer is late, an empty batch polls the leader. Only a batch that this one overtakes is sent again.
///
/// A call is held back until this node knows that its `since` is committed. So each copy lies behind that index, which
/// the sessions rely on. A read index (§6.4) tells a `since` that cannot be true from one that this node lacks.
///
/// A replica keeps each reply until the caller has it. So calls wait here while those in batches are expected to need a
/// quarter of the memory for replies, or half of CoreOptions::uncommitted_bytes_max.
///
/// Invariant: each open call with a ticket below `next_` is held back or belongs to a batch.
class Forwarding {
 public:
  /// `origin` is a random number that no other core has used.
  Forwarding(std::uint64_t origin, const std::optional<SessionName>& name)
      : origin_(origin), id_(name ? id_of(*name) : std::string()), last_batch_(origin >> 1) {}

  void take(const Context& context, Submitted&& submitted);
  void take(const Context& context, const BatchAppended& appended);
  void take(const Context& context, const CommitRead& read);
  void take(const Context& context, CommandsSettled&& settled);
  /// All calls are sent again: at once, unless another restore has just caused that.
  void take(const Context& context, const StateRestored&);
  void on_rpc(const Context& context, const rpc::Rpc& rpc);
  /// Sends what waits.
  void flush(const Context& context);
  void on_time(const Context& context);
  [[nodiscard]] TimePoint next_deadline() const;
  [[nodiscard]] bool is_idle() const { return open_ == 0; }

  /// Returns true if a log may have the command of this open call.
  [[nodiscard]] bool may_be_appended(std::uint64_t ticket) const;

 private:
  struct Call {
    Submission submission;     ///< from the first batch on, its command has the envelope
    std::size_t bytes = 0;     ///< with the envelope, at most
    std::uint64_t number = 0;  ///< its Stamp::ticket
    bool is_held = false;      ///< it is in `held_`
    bool is_open = true;
    bool is_wrapped = false;
    std::uint32_t copies = 0;  ///< that may be in a log
    std::uint64_t batch = 0;   ///< zero while it waits to be sent
  };
  /// A batch that the leader has not answered.
  struct Batch {
    std::uint64_t number = 0;
    std::uint64_t first = 0;  ///< its calls are among the tickets from `first` to before `end`
    std::uint64_t end = 0;
    TimePoint overdue_at;
  };

  [[nodiscard]] std::uint64_t end_ticket() const { return first_ + calls_.size(); }
  /// Returns null if the call has ended.
  [[nodiscard]] Call* find(std::uint64_t ticket);
  /// Releases the held calls, or asks for a read index.
  void review_held(const Context& context);
  void read_commit(const Context& context);
  /// After a start, the own commit index can be too old to prove that the session of this core is new.
  [[nodiscard]] bool may_begin_session(const Context& context);
  [[nodiscard]] std::vector<Bytes> gather(const Context& context, Batch& batch);
  void wrap(const Context& context, const std::vector<std::uint64_t>& tickets, std::size_t bytes);
  void leave_batch(Call& call);
  [[nodiscard]] TimePoint answer_due_at(const Context& context) const;
  void start_over();
  void repeat_lost(const Context& context);
  void repeat_after_restore(const Context& context, unsigned doublings);
  void on_appended(const Context& context, std::uint64_t number, std::error_code error, bool is_certain);
  void end(const Context& context, std::uint64_t ticket, std::error_code error);
  void forget(std::uint64_t ticket);
  [[nodiscard]] std::error_code reason_of_delay(const Context& context) const;

  /// Before the size of any reply is known.
  static constexpr std::size_t kFirstWindow = 64;

  std::uint64_t origin_;
  std::string id_;           // of the session of the calls without a client
  base::Queue<Call> calls_;  // by ticket; the first one is open
  std::uint64_t first_ = 1;  // the ticket of the first call
  std::uint64_t next_ = 1;
  // The calls without a client have numbers of their own, because their session must have few gaps.
  base::Queue<std::uint64_t> unnamed_;  // their tickets, by number; the first one is open
  std::uint64_t first_unnamed_ = 1;
  std::size_t open_ = 0;
  base::Deadlines<std::uint64_t> deadlines_;

  std::size_t batched_ = 0;  // the open calls that belong to a batch
  std::size_t batched_bytes_ = 0;
  std::size_t window_ = kFirstWindow;         // limits their number
  std::optional<std::size_t> replies_bytes_;  // a moving sum over about the last 16 replies

  std::vector<std::uint64_t> held_;          // tickets; some may have ended
  std::optional<LogIndex> recent_commit_;    // the commit index of the cluster, at some time after the start
  std::optional<std::uint64_t> read_after_;  // a read index is on its way for the tickets below this one
  unsigned late_reads_ = 0;                  // in a row
  std::optional<TimePoint> read_again_at_;   // the next one waits until then

  std::optional<NodeId> leader_;  // that the batches went to,
  Term term_;                     // in this term
  std::list<Batch> unanswered_;
  std::uint64_t last_batch_;
  std::optional<std::uint64_t> poll_;  // the number of an empty batch without an answer
  unsigned silences_ = 0;              // polls since the last answer to a batch of calls
  std::optional<TimePoint> paused_until_;
  std::error_code last_refusal_;

  TimePoint restores_wait_until_ = TimePoint::min();  // restores before then share one repetition
  unsigned restore_doublings_ = 0;
  bool is_repetition_due_ = false;
};

}  // namespace libraft::protocol
