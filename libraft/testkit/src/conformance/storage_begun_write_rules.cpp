// Rules for begin_write() and begin_write_memo(). A storage that declines them must have done nothing.
#include <libraft/error.hpp>

#include <chrono>
#include <deque>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "conformance/storage_trial.hpp"
#include "platform/condition.hpp"

namespace libraft::testkit {
namespace {

/// Carries out commands with the functions that do not block, and watches their listeners.
class BegunWrites {
 public:
  explicit BegunWrites(StorageTrial& trial) : trial_(trial) {}
  BegunWrites(const BegunWrites&) = delete;
  BegunWrites& operator=(const BegunWrites&) = delete;
  ~BegunWrites() { trial_.storage.reset(); }  // a faulty storage may still know a listener

  /// Returns the result, or nullopt if the storage has declined.
  std::optional<std::error_code> attempt(const StorageCommand& command) {
    constexpr std::chrono::seconds kPatience(60);
    Call& call = calls_.emplace_back(*this, command);
    Storage& storage = *trial_.storage;
    // The batch is a temporary, because only its entries stay valid.
    const bool is_begun = call.command.memo ? storage.begin_write_memo(*call.command.memo, call)
                                            : storage.begin_write(call.command.batch(), call);
    std::unique_lock lock(mutex_);
    call.expected = is_begun ? 1 : 0;
    if (!is_begun) return std::nullopt;
    require(answered_.timed_wait(lock, kPatience, [&call] { return call.answers > 0; }),
            "The listener of a begun write was not called.");
    require(!call.was_reentered, "The listener was called inside the call that began the write.");
    return call.result;
  }

  /// Like StorageTrial::run. If the storage declines, it must be unchanged and accept the blocking call.
  void run(const StorageCommand& command, const std::string& what) {
    if (const auto result = attempt(command)) {
      require_success(*result, what);
      trial_.model.apply(command);
    } else {
      trial_.verify_open("after " + what + " was declined");
      trial_.run(command, what + ", after it was declined");
    }
    trial_.verify_open("after " + what);
  }

  void require_one_answer_each() {
    trial_.storage.reset();
    const std::lock_guard lock(mutex_);
    for (const Call& call : calls_) {
      require(call.answers == call.expected, "A listener should be called " + std::to_string(call.expected) +
                                                 " times, but was called " + std::to_string(call.answers) + " times.");
    }
  }

 private:
  struct Call final : WriteListener {
    Call(BegunWrites& of, StorageCommand what) : owner(of), command(std::move(what)) {}

    void on_written(std::error_code error) noexcept override {
      const std::lock_guard lock(owner.mutex_);
      was_reentered = was_reentered || (expected < 0 && std::this_thread::get_id() == caller);
      result = error;
      ++answers;
      owner.answered_.notify_all();
    }

    BegunWrites& owner;
    const StorageCommand command;
    const std::thread::id caller = std::this_thread::get_id();
    int expected = -1;  ///< the number of answers; negative until the call has returned
    int answers = 0;
    bool was_reentered = false;
    std::error_code result;
  };

  StorageTrial& trial_;
  std::mutex mutex_;  // guards the members of the calls
  platform::Condition answered_;
  std::deque<Call> calls_;
};

void a_begun_write_is_a_write(StorageTrial& t) {
  BegunWrites writes(t);
  writes.run(Do().hard_state(1, NodeId{3}), "beginning a vote");
  writes.run(Do().entries(1, 9, 1), "beginning an append");
  writes.run(Do(), "beginning an empty batch");
  t.append(10, 11, 1);
  t.run(Do().snapshot(6, 1, "at 6"), "publishing a snapshot at 6");
  writes.run(Do().hard_state(2, std::nullopt).truncate(8).start(6, 1).entries(8, 9, 2),
             "beginning a batch of all parts");
  t.verify("after begun writes");
  writes.require_one_answer_each();
}

void a_begun_memo_is_a_memo(StorageTrial& t) {
  BegunWrites writes(t);
  if (t.storage->write_memo("") == std::errc::not_supported) {
    if (const auto result = writes.attempt(Do().memo("unsupported")))
      require_error(*result, std::make_error_code(std::errc::not_supported), "A begun memo, like write_memo(),");
  } else {
    writes.run(Do().memo(std::string(16u << 10, '\xff')), "beginning the largest memo");
    t.reopen("after a begun memo");
    writes.run(Do().entries(1, 2, 1), "beginning an append after a memo");
    writes.run(Do().memo("short"), "beginning a short memo");
  }
  t.verify("after begun memos");
  writes.require_one_answer_each();
}

void a_begun_write_is_durable(StorageTrial& t) {
  if (!t.medium.cut_power || !t.medium.restore_power) return;
  BegunWrites writes(t);
  writes.run(Do().entries(1, 4, 1), "beginning an append");
  t.verify_after_crash(0, "after a begun append");
  writes.run(Do().hard_state(2, NodeId{1}).truncate(3), "beginning a vote and a truncation");
  t.verify_after_crash(0, "after a begun vote");
  if (t.storage->write_memo("") == std::errc::not_supported) return;
  writes.run(Do().memo("durable"), "beginning a memo");
  t.verify_after_crash(0, "after a begun memo");
}

void a_begun_write_reports_a_full_medium(StorageTrial& t) {
  if (!t.medium.set_full) return;
  BegunWrites writes(t);
  t.append(1, 5, 1);
  const StorageCommand append = Do().entry(sample_entry(6, 1, std::string(300'000, 'b')));
  t.medium.set_full(true);
  if (const auto result = writes.attempt(append))
    require_error(*result, errc::no_space, "A begun write on a full medium");
  t.verify_open("after a begun write found no space");
  t.medium.set_full(false);
  writes.run(append, "beginning the batch again with enough space");
  t.verify("after the batch was written");
  writes.require_one_answer_each();
}

}  // namespace

std::vector<StorageRule> storage_begun_write_rules() {
  return {
      {"begin_write() declines, or writes the batch and then calls its listener once", a_begun_write_is_a_write},
      {"begin_write_memo() declines, or stores the node metadata and then calls its listener once",
       a_begun_memo_is_a_memo},
      {"a begun write is durable when its listener is called", a_begun_write_is_durable},
      {"a begun write that returned no_space has no effect and can be retried", a_begun_write_reports_a_full_medium},
  };
}

}  // namespace libraft::testkit
