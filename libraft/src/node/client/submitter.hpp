// Submitter: brings submitted commands to the leader, again and again, until this node has applied them (§6.2, §6.3).
#pragma once

#include "node/client/deadlines.hpp"
#include "node/client/requests.hpp"
#include "node/event_sink.hpp"
#include "node/notes.hpp"
#include "node/reporter.hpp"
#include "node/request.hpp"
#include "node/sender.hpp"
#include "node/state/session_machine.hpp"

#include <libraft/core.hpp>
#include <libraft/options.hpp>
#include <libraft/runtime.hpp>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <optional>
#include <system_error>
#include <vector>

namespace libraft::node {

/// Protocol lane only. A copy in the log does no harm, because the SessionMachine executes only the first one.
///
/// The leader only confirms that it has appended a batch. Results come from the state machine of this node, so a read
/// here sees the write. A confirmed batch is sent again if the leader changes, or if a snapshot replaces its entries.
///
/// A call is held back until this node knows that its `since` is committed. So each copy lies behind that index, which
/// the SessionTable relies on. A read index (§6.4) tells a `since` that cannot be true from one that this node lacks.
///
/// Invariant: each open call with a ticket below `next_` is held back or belongs to a batch.
class Submitter {
 public:
  struct Parts {
    const Core& core;
    const CoreStatus& status;
    EventSink& events;
    Sender& sender;
    Requests& requests;
    Reporter& reporter;
    Runtime& runtime;
  };

  /// `origin` is a random number that no other core has used.
  Submitter(const NodeOptions& options, NodeId self, std::uint64_t origin, const Parts& parts)
      : options_(options), self_(self), origin_(origin), parts_(parts), last_batch_(origin >> 1) {}

  void take(SubmitRequest&& request);
  /// Sends what waits. Call it in each round.
  void flush();
  void on_answer(NodeId from, const ForwardResult& answer);
  void on_settled(std::vector<Settled>& results);
  /// All calls are sent again.
  void start_over();

  /// Appends the commands of another node, and answers it.
  void serve(const Routing& route, const Forwarded& forwarded);

  void on_time(TimePoint now);
  [[nodiscard]] TimePoint next_deadline() const;
  [[nodiscard]] std::size_t size() const { return open_; }
  /// Ends all calls: with errc::interrupted if they may have had an effect, otherwise with `harmless`.
  void end_all(std::error_code harmless);

 private:
  struct Call {
    SubmitRequest request;     ///< from the first batch on, its command has the envelope; `done` is empty at the end
    std::size_t bytes = 0;     ///< its share of `bytes_`
    std::uint64_t batch = 0;   ///< zero while it waits to be sent
    std::uint32_t copies = 0;  ///< that may be in a log
    bool is_wrapped = false;
    std::uint64_t number = 0;  ///< its Stamp::ticket
    bool is_held = false;      ///< it is in `held_`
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
  /// Releases or refuses the held calls, or asks for a read index.
  void review_held();
  /// The read began after the calls with a ticket below `end_of_tickets`.
  void on_read_index(std::uint64_t end_of_tickets, std::error_code error, LogIndex index);
  [[nodiscard]] std::vector<Bytes> gather(Batch& batch);
  void wrap(const std::vector<std::uint64_t>& tickets, std::size_t bytes);
  void on_appended(std::uint64_t number, std::error_code error, bool is_certain);
  void end(std::uint64_t ticket, std::error_code error, Applied result = {});
  [[nodiscard]] std::error_code reason_of_delay() const;

  const NodeOptions& options_;
  const NodeId self_;
  const std::uint64_t origin_;
  const Parts parts_;

  std::deque<Call> calls_;   // by ticket; the first one is open
  std::uint64_t first_ = 1;  // the ticket of the first call
  std::uint64_t next_ = 1;
  // The calls without a client have numbers of their own, because their session must have few gaps.
  std::deque<std::uint64_t> unnamed_;  // their tickets, by number; the first one is open
  std::uint64_t first_unnamed_ = 1;
  std::size_t open_ = 0;
  std::size_t bytes_ = 0;
  Deadlines<std::uint64_t> deadlines_;

  std::vector<std::uint64_t> held_;         // tickets; some may have ended
  bool is_reading_ = false;                 // a read index for them is on its way
  std::optional<TimePoint> read_again_at_;  // the next one waits until then

  std::optional<NodeId> leader_;  // that the batches went to,
  Term term_;                     // in this term
  std::list<Batch> unanswered_;
  std::uint64_t last_batch_;
  unsigned silences_ = 0;  // batches in a row without an answer
  std::optional<TimePoint> paused_until_;
  std::error_code last_refusal_;
};

}  // namespace libraft::node
