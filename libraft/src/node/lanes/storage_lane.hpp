// StorageLane: keeps the calls of the storage in order, although some of them end without a thread that waits.
#pragma once

#include "base/runtime.hpp"
#include "platform/compiler.hpp"

#include <libraft/export.hpp>
#include <libraft/storage.hpp>

#include <condition_variable>
#include <cstdint>
#include <list>
#include <mutex>
#include <system_error>

namespace libraft::node {

/// A job of the storage lane that the storage may do without blocking. Either run() is called, or begin() returns true
/// and end() follows. Then done() is called.
struct WriteJob : Job {
  /// On the protocol lane. Returns false if the storage has only the blocking call.
  [[nodiscard]] virtual bool begin(WriteListener& listener) noexcept = 0;
  /// On the protocol lane, with the result of the write.
  virtual void end(std::error_code error) noexcept = 0;

 protected:
  ~WriteJob() = default;
};

/// The runtime as the parts of a node see it. A write that has begun occupies the storage lane like a running job.
///
/// Invariant: while such a write runs, the runtime has no job of the storage lane.
class StorageLane final : public Runtime, private WriteListener, private Job {
 public:
  explicit StorageLane(Runtime& runtime) : runtime_(runtime) {}

  [[nodiscard]] TimePoint now() const noexcept override { return runtime_.now(); }
  [[nodiscard]] TimePoint boot_time() const noexcept override { return runtime_.boot_time(); }
  [[nodiscard]] WallTime wall_time() const noexcept override { return runtime_.wall_time(); }
  void post(Job& job) override { runtime_.post(job); }
  void submit(Lane lane, Job& job) override;
  void arm(TimePoint deadline, Job& job) override { runtime_.arm(deadline, job); }

  /// Submits `job` to the storage lane.
  void write(WriteJob& job) { add(job, &job); }
  /// Blocks until the storage has ended its write. For a node whose protocol lane has ended for good.
  void wait_for_write();
  void prefetch() const {
    if (!started_.empty()) platform::prefetch_whole(started_.front());
    if (!unused_.empty()) platform::prefetch_whole(unused_.front());
  }

 private:
  /// The place of a job in the lane.
  struct Turn final : Job {
    explicit Turn(StorageLane& owner) : lane(owner) {}
    void run() noexcept override { job->run(); }
    void done() noexcept override { lane.end_first_turn(); }

    StorageLane& lane;
    Job* job = nullptr;
    WriteJob* write = nullptr;  ///< the same job, if it is a write
  };

  void add(Job& job, WriteJob* write);
  void advance();
  [[nodiscard]] bool begin(WriteJob& job);
  LIBRAFT_EXPORT void end_first_turn();
  void on_written(std::error_code error) noexcept override;
  void run() noexcept override;

  Runtime& runtime_;

  // Protocol lane only. Turns move from one list to the next.
  std::list<Turn> waiting_;
  std::list<Turn> started_;
  std::list<Turn> unused_;
  bool is_writing_ = false;
  std::uint64_t writes_begun_ = 0;

  // By mutex_.
  std::mutex mutex_;
  std::condition_variable written_;
  std::uint64_t writes_ended_ = 0;
  std::error_code result_;
};

}  // namespace libraft::node
