// Submissions: brings the commands of a node to the log, again and again, until it has applied them (§6.2, §6.3).
#pragma once

#include "base/memory/queue.hpp"
#include "node/calls/calls.hpp"
#include "node/client/requests.hpp"
#include "node/subsystem.hpp"
#include "protocol/envelope.hpp"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

namespace libraft::node {

/// A leader gives its batches to the Requests, and any other node forwards them. A copy in the log does no harm,
/// because the sessions let only the first one through. Protocol lane only.
///
/// The leader only confirms that it has appended a batch. Results come from the state machine of this node, so a read
/// here sees the write. A confirmed batch is sent again if the leader changes, or if a snapshot replaces its entries.
/// If an answer is late, an empty batch polls the leader. Only a batch that this one overtakes is sent again.
///
/// A command is held back until this node knows that its `since` is committed. So each copy lies behind that index,
/// which the sessions rely on. A read index (§6.4) tells a `since` that cannot be true from one that this node lacks.
///
/// A replica keeps each reply until the caller has it. So commands wait here while those in batches are expected to
/// need a quarter of the memory for replies, or half of CoreOptions::uncommitted_bytes_max.
///
/// Invariant: each open command with a ticket below `next_` is held back or belongs to a batch.
class Submissions {
 public:
  Submissions(const Services& node, Requests& requests);

  /// Tells the Calls what is committed. Call it before take() and send().
  void follow_core(TimePoint now);
  void take(Calls::Open& command);
  /// Sends what waits. Returns one batch at a time if another node leads.
  [[nodiscard]] std::optional<protocol::Input> send(TimePoint now);

  void on_answer(const protocol::BatchAnswered& answer);
  void on_settled(CommandsSettled& settled);
  /// All commands are sent again: at once, unless another restore has just caused that.
  void on_restored();
  void on_time(TimePoint now);
  /// The core has ended. So do the attempts: with errc::interrupted if they may have had an effect.
  void end_all(std::error_code harmless);

  [[nodiscard]] TimePoint next_deadline() const;
  [[nodiscard]] bool has_commands() const { return !tickets_.empty(); }
  [[nodiscard]] bool is_idle() const { return tickets_.empty() && way_.unanswered.empty() && !read_.is_answered; }
  /// Returns true if send() has something new to look at, although no step has happened.
  [[nodiscard]] bool has_news() const { return read_.is_answered; }

 private:
  /// Before the size of any reply is known.
  static constexpr std::size_t kFirstWindow = 64;

  struct Ticket {
    std::uint64_t call = 0;
    std::size_t bytes = 0;    ///< with the envelope, at most
    bool is_held = false;     ///< it is in `held_`
    std::uint64_t batch = 0;  ///< zero while it waits to be sent
  };
  struct Batch {
    std::uint64_t number = 0;
    std::uint64_t first = 0;  ///< its commands are among the tickets from `first` to before `end`
    std::uint64_t end = 0;
    TimePoint overdue_at;
  };
  /// The way to the leader of one term.
  struct Way {
    std::vector<Batch> unanswered;
    std::optional<std::uint64_t> poll;  ///< the number of an empty batch without an answer
    unsigned silences = 0;              ///< polls since the last answer to a batch of commands
    TimePoint paused_until = kNever;    ///< kNever unless the leader has just refused one
    std::error_code refusal = errc::overloaded;
  };
  /// The read index that tells what is committed.
  struct Read {
    bool is_open = false;
    bool is_answered = false;     ///< since follow_core()
    unsigned timeouts = 0;        ///< in a row
    TimePoint again_at = kNever;  ///< kNever unless one has just failed
  };
  struct Restores {
    TimePoint wait_until = TimePoint::min();  ///< those before then share one repetition
    unsigned doublings = 0;
    bool is_repetition_due = false;
  };

  [[nodiscard]] std::uint64_t end_ticket() const { return first_ + tickets_.size(); }
  [[nodiscard]] Ticket& at(std::uint64_t ticket) { return tickets_[static_cast<std::size_t>(ticket - first_)]; }
  /// Returns null if the attempt with this ticket has ended.
  [[nodiscard]] Calls::Open* find(std::uint64_t ticket);
  void review_held(TimePoint now);
  void read_commit(TimePoint now);
  void on_commit_read(std::uint64_t end_of_tickets, std::error_code error, LogIndex index);
  [[nodiscard]] std::vector<Bytes> gather(Batch& batch, TimePoint now);
  [[nodiscard]] protocol::Stamp stamp_of(const Calls::Open& command) const;
  void leave_batch(std::uint64_t ticket);
  void start_over();
  void repeat_after_restore(TimePoint now, unsigned doublings);
  void on_appended(std::uint64_t number, std::error_code error, bool is_certain);
  [[nodiscard]] TimePoint patience_ends_at(TimePoint now, unsigned doublings) const;
  [[nodiscard]] std::error_code reason_of_delay() const;

  const Services& node_;
  Calls& calls_;
  Requests& requests_;
  std::size_t sessions_max_ = node_.options.sessions_max;  // or fewer, if the budget of the host is short
  const std::string id_;                                   // of the session of the commands without a client
  base::Queue<Ticket> tickets_;                            // see protocol::Stamp::ticket
  std::uint64_t first_ = 1;                                // the number of the first one
  std::uint64_t next_ = 1;

  std::size_t batched_ = 0;  // the tickets that belong to a batch
  std::size_t batched_bytes_ = 0;
  std::size_t window_ = kFirstWindow;         // limits their number
  std::optional<std::size_t> replies_bytes_;  // a moving sum over about the last 16 replies

  std::vector<std::uint64_t> held_;          // tickets; some may have ended
  TimePoint current_at_ = TimePoint::min();  // the commit index of this node was that of the cluster then
  Read read_;

  std::optional<NodeId> leader_;  // that the batches went to,
  Term term_;                     // in this term
  Way way_;
  std::uint64_t last_batch_;
  Restores restores_;
};

}  // namespace libraft::node
