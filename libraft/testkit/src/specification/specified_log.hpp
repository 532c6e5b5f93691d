// SpecifiedLog and SpecifiedDisk: the terms of a log, and how much of it is on disk. Both belong to Specification.
#pragma once

#include <libraft/core.hpp>
#include <libraft/storage.hpp>
#include <libraft/types.hpp>

#include <algorithm>
#include <deque>
#include <optional>

namespace libraft::testkit {

/// The term of each entry after the start.
class SpecifiedLog {
 public:
  explicit SpecifiedLog(const RecoveredState& recovered) : start_(recovered.start), last_(recovered.start) {
    for (const LogId& end : recovered.term_runs)
      while (last_.index < end.index) append(end.term);
  }

  [[nodiscard]] LogId start() const { return start_; }
  [[nodiscard]] LogId last() const { return last_; }
  /// Returns the term of an entry or of the start.
  [[nodiscard]] std::optional<Term> term_at(LogIndex index) const {
    if (index < start_.index || index > last_.index) return std::nullopt;
    return index == start_.index ? start_.term : terms_[index.value - start_.index.value - 1];
  }
  [[nodiscard]] bool has(LogId id) const { return term_at(id.index) == id.term; }

  void append(Term term) {
    terms_.push_back(term);
    last_ = {next(last_.index), term};
  }
  /// Drops entry `from`, which is after the start, and all later ones.
  void cut(LogIndex from) {
    while (last_.index >= from) {
      terms_.pop_back();
      last_ = {previous(last_.index), terms_.empty() ? start_.term : terms_.back()};
    }
  }
  /// Starts after `start`. Later entries stay only if the log has `start`.
  void begin_after(LogId start) {
    if (has(start)) {
      while (start_.index < start.index) {
        terms_.pop_front();
        start_.index = next(start_.index);
      }
    } else {
      terms_.clear();
      last_ = start;
    }
    start_ = start;
  }

 private:
  LogId start_;
  LogId last_;
  std::deque<Term> terms_;
};

/// The state of the disk after the finished writes, and the writes in flight. Writes complete in order. So after a
/// write, the log is on disk up to the end that it had when the write was handed out, except for entries that were
/// removed since.
class SpecifiedDisk {
 public:
  explicit SpecifiedDisk(const RecoveredState& recovered)
      : durable_(recovered.last.index),
        snapshot_(recovered.snapshot ? recovered.snapshot->last : LogId{}),
        newest_snapshot_(snapshot_),
        start_(recovered.start),
        newest_start_(recovered.start) {}

  [[nodiscard]] LogIndex durable() const { return durable_; }         ///< the last entry on disk that the log still has
  [[nodiscard]] PersistId newest() const { return newest_; }          ///< the newest write handed out
  [[nodiscard]] PersistId of_term() const { return of_term_; }        ///< the newest write with a term or vote
  [[nodiscard]] LogId snapshot() const { return snapshot_; }          ///< the newest snapshot on disk
  [[nodiscard]] LogId start() const { return start_; }                ///< the start of the log on disk
  [[nodiscard]] LogId newest_start() const { return newest_start_; }  ///< the start after all writes in flight
  [[nodiscard]] LogId newest_snapshot() const { return newest_snapshot_; }  ///< the newest snapshot, also in flight
  [[nodiscard]] bool is_done(PersistId write) const { return write <= done_; }
  /// The first write that makes the log durable up to `index`; zero: none is needed.
  [[nodiscard]] PersistId write_of(LogIndex index) const {
    if (index <= durable_) return {};
    for (const Write& write : writes_) {
      if (write.end >= index) return write.id;
    }
    return next_id();
  }
  [[nodiscard]] PersistId next_id() const { return {newest_.value + 1}; }

  void cut(LogIndex from) {
    durable_ = std::min(durable_, previous(from));
    for (Write& write : writes_) write.end = std::min(write.end, previous(from));
  }
  void hand_out(const PersistBatch& batch, LogIndex end) {
    newest_ = batch.id;
    if (batch.hard_state) of_term_ = batch.id;
    if (batch.publish) newest_snapshot_ = batch.publish->last;
    if (batch.new_start) newest_start_ = *batch.new_start;
    writes_.push_back({batch.id, end, newest_snapshot_, newest_start_});
  }
  void on_persisted(PersistId upto) {
    for (; !writes_.empty() && writes_.front().id <= upto; writes_.pop_front()) {
      done_ = writes_.front().id;
      durable_ = std::max(durable_, writes_.front().end);
      snapshot_ = writes_.front().snapshot;
      start_ = writes_.front().start;
    }
  }

 private:
  struct Write {
    PersistId id;
    LogIndex end;    ///< the last entry on disk after this write
    LogId snapshot;  ///< the newest snapshot after this write
    LogId start;     ///< the start of the log after this write
  };

  std::deque<Write> writes_;  ///< in flight, oldest first
  LogIndex durable_;
  LogId snapshot_;
  LogId newest_snapshot_;
  LogId start_;
  LogId newest_start_;
  PersistId newest_;
  PersistId done_;
  PersistId of_term_;
};

}  // namespace libraft::testkit
