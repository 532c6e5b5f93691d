// GroupCommit: turns the waiting requests of all groups into one write with one sync.
#pragma once

#include <libraft/identity.hpp>
#include <libraft/storage.hpp>

#include <cstdint>
#include <string_view>
#include <vector>

#include "base/exception_text.hpp"
#include "storage/shared/cleaner.hpp"
#include "storage/shared/journal.hpp"

namespace libraft::storage::shared {

/// A call that needs the writer. A group has at most one request at a time, apart from `tend`.
struct Request {
  enum class Kind { write, memo, format, rebuild, removal, tend };

  Kind kind = Kind::tend;
  GroupId group = {};
  WriteBatch batch = {};  ///< for a rebuild: the entries that need a new place; they may have gaps
  LogIndex covered = {};  ///< for a write: the last entry of the newest snapshot
  std::string_view memo = {};
  const GroupState* state = nullptr;  ///< for a format or a rebuild
  WriteListener* listener = nullptr;  ///< null if a thread waits for the request

  Expected<> result = {};
  bool is_done = false;  ///< only without a listener
};

/// Invariant: the records of a turn are made from the durable index. The copies of the cleaner come first, so that the
/// requests apply on top of them.
///
/// Threads: one at a time.
class GroupCommit {
 public:
  GroupCommit(Journal& journal, Cleaner& cleaner, Faults& faults, const SharedLogOptions& options)
      : journal_(journal), cleaner_(cleaner), faults_(faults), memo_keeps_suspicion_(options.memo_keeps_suspicion) {}

  /// Carries out the first request of `waiting` and those that fit beside it, and moves them to the empty `done`. Also
  /// does a step of the chores.
  void turn(std::vector<Request*>& waiting, std::vector<Request*>& done) noexcept;
  /// Returns true if a turn without requests would bring the deletion of a segment nearer.
  [[nodiscard]] bool has_chores() const;
  [[nodiscard]] bool superblock_is_behind() const {
    return journal_.is_resumed() && journal_.superblock_is_behind() && !faults_.has_failed();
  }
  /// Records the end of an idle log.
  void settle() noexcept;
  /// Runs `work`, which returns an error that is final for the log, and gives that error to `requests` too. The writer
  /// has no caller to whom it could pass an exception, so that is such an error.
  template <class Work>
  void fail_log_unless(Work work, const std::vector<Request*>& requests = {}) noexcept {
    try {
      if (const Expected<> result = work(); !result.has_value()) fail(result.error(), requests);
    } catch (...) {
      fail({errc::io_error, base::exception_text("the shared log failed with an exception: ")}, requests);
    }
  }

 private:
  [[nodiscard]] static std::uint64_t select(std::vector<Request*>& waiting, std::vector<Request*>& taken);
  [[nodiscard]] Expected<> carry_out(const std::vector<Request*>& requests, std::uint64_t bytes);
  [[nodiscard]] Expected<> write_what_fits(const std::vector<Request*>& requests, const Expected<>& no_space);
  [[nodiscard]] Expected<> tend();
  void fail(const Failure& failure, const std::vector<Request*>& requests);
  void add(Request& request);
  void add_write(Request& request, const Group& group);

  Journal& journal_;
  Cleaner& cleaner_;
  Faults& faults_;
  const bool memo_keeps_suspicion_;
  Draft draft_;
  bool needs_superblock_ =
      false;  // the draft contains a vote or removes entries, which counts only with its superblock
  bool wants_superblock_ = false;     // the superblock may wait for free space
  bool is_superblock_stuck_ = false;  // it has found no space; tend() tries again
  bool has_new_state_ = false;        // a format or a memo since the last tend(); a busy log must record those too
  Place tended_;                      // the end of the log at the last tend()
};

}  // namespace libraft::storage::shared
