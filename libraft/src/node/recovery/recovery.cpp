#include "node/recovery/recovery.hpp"

#include "base/exception_text.hpp"
#include "base/index_bump.hpp"
#include "node/event_sink.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

namespace libraft::node {

void Recovery::start() {
  if (!retry_.is_waiting()) turn_to_storage();
}

void Recovery::cancel() {
  stop_.request();
  on_permits_changed();
  on_time(kNever);
}

void Recovery::on_time(TimePoint now) {
  if (!retry_.take_due(now)) return;
  is_repeated_ = true;
  if (stop_.requested()) {
    step_ = Step::cancelled;
    runtime_.submit(Lane::apply, *this);
  } else if (step_ == Step::state_machine) {
    turn_to_state_machine();
  } else if (step_ == Step::late_salvage) {
    runtime_.submit(Lane::storage, *this);
  } else {
    turn_to_storage();
  }
}

void Recovery::on_permits_changed() {
  if (restore_permit_.is_waiting()) turn_to_state_machine();
}

void Recovery::run() noexcept {
  try {
    if (step_ == Step::preparation) {
      prepare();
    } else if (step_ == Step::storage) {
      open_storage();
    } else if (step_ == Step::memo) {
      end(storage_.write_memo(next_metadata_bytes_));
    } else if (step_ == Step::state_machine && is_bumping_) {
      bump(base::pending_bump(recovered_.state)->index);
    } else if (step_ == Step::state_machine) {
      is_half_restored_ ? restore_again() : restore_state_machine();
    } else if (step_ == Step::cancelled) {
      failure_ = Failure{errc::cancelled, "the node was stopped while it waited for space or for a permit"};
    } else {
      snapshot_.reset();
      storage_.close();
      salvage_storage();
    }
  } catch (...) {
    fail_by_exception(base::exception_text());
  }
}

bool Recovery::begin(WriteListener& listener) noexcept {
  try {
    return storage_.begin_write_memo(next_metadata_bytes_, listener);
  } catch (...) {
    return false;  // the blocking call reports a storage that is broken
  }
}

void Recovery::end(std::error_code error) noexcept {
  try {
    // A shared log may have found damage since it opened. The running node repairs that.
    const bool is_repairable = error == errc::corrupt_data && storage_.can_salvage();
    if (!error) {
      recovered_.metadata = *std::move(next_metadata_);
    } else if (is_revealed(Kind::rolled_back) ||
               (error != std::errc::not_supported && error != errc::no_space && !is_repairable)) {
      fail(error, "the storage could not write");
    }
  } catch (...) {
    failure_ = failure_by_exception();
  }
  next_metadata_.reset();
}

void Recovery::fail_by_exception(std::string_view what) {
  const bool is_storage = step_ != Step::state_machine && step_ != Step::preparation;
  if (!is_storage && stop_.requested()) return fail(errc::cancelled, what);  // a read of the snapshot has failed
  failure_ = Failure{is_storage ? errc::io_error : errc::state_machine_failed,
                     fmt::format("the {} threw an exception while the node started: {}",
                                 is_storage ? "storage" : "state machine", what)};
}

void Recovery::done() noexcept {
  Listener& listener = listener_;  // which may destroy this object
  try {
    end_step();
  } catch (...) {
    listener.on_not_recovered(failure_by_exception());
  }
}

void Recovery::end_step() {
  restore_permit_.release();
  if (failure_ && failure_->error == errc::no_space) {
    wait_for_space();
  } else if (failure_) {
    snapshot_.reset();
    listener_.on_not_recovered(*std::move(failure_));
  } else if (step_ == Step::preparation) {
    step_ = Step::storage;
    runtime_.submit(Lane::storage, *this);
  } else if (salvage_ != nullptr) {
    if (!plan_.follows_repair) note_space();  // otherwise the repair may find none again
    listener_.on_salvaged(*salvage_, recovered_);
  } else if (next_metadata_) {
    step_ = Step::memo;
    plan_.lane->write(*this);
  } else if (step_ == Step::storage || step_ == Step::memo) {
    note_space();
    turn_to_state_machine();
  } else if (is_snapshot_damaged_) {
    step_ = Step::late_salvage;
    runtime_.submit(Lane::storage, *this);
  } else {
    note_space();
    listener_.on_recovered(std::move(recovered_));
  }
}

void Recovery::wait_for_space() {
  const TimePoint now = runtime_.now();
  const std::string problem = std::move(failure_->reason);
  const Duration extra = step_ == Step::state_machine ? now - submitted_at_ : Duration::zero();
  failure_ =
      is_half_restored_ ? retry_.on_restore_without_space(submitted_at_, now) : retry_.on_no_space(problem, now, extra);
  if (!failure_) return stop_.requested() ? on_time(kNever) : listener_.on_space_wait_changed();
  snapshot_.reset();
  listener_.on_not_recovered(*std::move(failure_));
}

void Recovery::note_space() {
  if (!retry_.is_waiting()) return;
  retry_.on_space();
  listener_.on_space_wait_changed();
}

void Recovery::turn_to_storage() {
  step_ = may_be_lazy() || is_repeated_ ? Step::preparation : Step::storage;
  runtime_.submit(step_ == Step::preparation ? Lane::apply : Lane::storage, *this);
}

void Recovery::turn_to_state_machine() {
  const auto& snapshot = recovered_.state.snapshot;
  const bool may_restore = snapshot && (plan_.held == nullptr || plan_.held->meta.last.index < snapshot->last.index);
  step_ = Step::state_machine;
  if (may_restore && (is_repeated_ || !plan_.is_admitted) && !restore_permit_.acquire()) {
    // The node does not vote meanwhile, so it goes before the followers that wait.
    if (!stop_.requested()) return restore_permit_.set_urgent(true);
    restore_permit_.release();
    step_ = Step::cancelled;
  }
  submitted_at_ = runtime_.now();
  runtime_.submit(Lane::apply, *this);
}

void Recovery::prepare() {
  recovered_ = Recovered();
  if (may_be_lazy()) recovered_.is_unverified = machine_.durable_index().has_value();
  // The last attempt may have used the task up, and the state may be the only intact copy.
  HeldState* const held = is_repeated_ ? plan_.held : nullptr;
  if (held != nullptr && !held->task && held->meta.last != LogId{}) held->task = machine_.begin_snapshot();
}

void Recovery::fail(std::error_code error, std::string_view what) {
  const std::string detail = step_ != Step::state_machine ? storage_.error_detail() : std::string();
  failure_ = Failure{error, detail.empty() ? std::string(what) : fmt::format("{}: {}", what, detail)};
}

}  // namespace libraft::node
