#include "node/client/sequencer.hpp"

#include "node/client/repeats.hpp"

#include <algorithm>
#include <chrono>
#include <exception>
#include <utility>

namespace libraft::node {
namespace {

/// After a longer pause, the session may have expired. A newer `since` then proves that a command is new.
constexpr Duration kCommitAgeMax = std::chrono::seconds(10);
/// The pause after a refusal doubles, so that thousands of waiting clients add little to an overload.
constexpr Duration kFirstPause = std::chrono::milliseconds(5);
constexpr unsigned kPauseDoublingsMax = 6;
/// No call has this number.
constexpr std::uint64_t kNumberOfPause = 0;

bool is_linearizable(const ReadOptions& options) {
  return options.consistency == Consistency::linearizable && options.max_age == Duration::zero();
}

}  // namespace

/// Unlike a plain completion, it also has a result if an exception destroys its request.
class Sequencer::Attempt final : public detail::CompletionOperation<std::error_code, Applied> {
 public:
  Attempt(std::shared_ptr<Sequencer> owner, std::uint64_t number) : owner_(std::move(owner)), number_(number) {}

  void complete(std::error_code error, Applied result) override {
    const std::unique_ptr<Attempt> self(this);
    owner_->on_result(number_, error, std::move(result));
  }
  void destroy() noexcept override {
    const std::unique_ptr<Attempt> self(this);
    if (std::uncaught_exceptions() != 0) owner_->on_result(number_, errc::interrupted, {});
  }

 private:
  const std::shared_ptr<Sequencer> owner_;
  const std::uint64_t number_;
};

void Sequencer::submit(Bytes command, Completion<Applied> done) {
  add({std::move(command), std::nullopt, std::move(done)});
}

void Sequencer::query(std::string request, ReadOptions options, Completion<Applied> done) {
  if (options.timeout == ReadOptions().timeout) options.timeout = Duration::max();
  add({Bytes(std::move(request)), options, std::move(done)});
}

void Sequencer::close() {
  Lock lock(mutex_);
  is_closed_ = true;
  advance(lock);
}

bool Sequencer::has_ended() {
  const Lock lock(mutex_);
  return failed_at_.has_value();
}

void Sequencer::add(Call call) {
  Lock lock(mutex_);
  const bool is_full = !calls_.empty() && (calls_.size() >= kCallsMax || bytes_ + call.data.size() > kBytesMax);
  if (!std::exchange(is_busy_, true)) target_.busy.enter();
  const bool is_late = target_.busy.is_draining();
  if (is_full || is_late) call.data = {};
  ++(call.read ? queries_ : commands_);
  call.sequence = commands_;
  call.queries = queries_;
  call.deadline = deadline_after(target_.clock.now(), timeout_);
  bytes_ += call.data.size();
  calls_.push_back(std::move(call));
  if (is_full || is_late) end(first_ + calls_.size() - 1, is_late ? errc::stopped : errc::overloaded);
  advance(lock);
}

// Results.

void Sequencer::on_result(std::uint64_t number, std::error_code error, Applied result) {
  Lock lock(mutex_);
  if (number == kNumberOfPause) pause_ = Pause::none;
  if (number < first_) return advance(lock);
  Call& call = at(number);
  in_flight_bytes_ -= call.data.size();
  if (!error) pauses_ = 0;
  if (!error && !call.read) {
    commit_ = result.index;
    commit_at_ = target_.clock.now();
  }
  if (!error && call.state == Call::State::reading_commit) {
    call.state = Call::State::waiting;
  } else if (error == errc::out_of_order && !call.read) {
    call.may_run = true;
    repeat(number);
  } else if (error && is_transient(error) && target_.clock.now() + pause_length() < call.deadline) {
    call.error = error;
    repeat(number);
    if (pause_ == Pause::none) pause_ = Pause::due;
  } else {
    end(number, error, std::move(result));
  }
  advance(lock);
}

/// The later commands in flight have probably overtaken this one too, so all of them go again in order (go-back-N).
void Sequencer::repeat(std::uint64_t number) {
  at(number).state = Call::State::waiting;
  if (number < next_) overtaker_ = next_ = number;
}

void Sequencer::end(std::uint64_t number, std::error_code error, Applied result) {
  Call& call = at(number);
  call.state = Call::State::ended;
  // The refusal of one attempt says nothing about an earlier one.
  call.error = error && call.may_run && error != condition::outcome_unknown ? errc::interrupted : error;
  call.result = std::move(result);
  const bool is_final = call.read ? error == errc::stopped : error && error != errc::reply_expired;
  if (is_final) failed_at_ = std::min(number, failed_at_.value_or(number));
}

// Turns.

void Sequencer::advance(Lock& lock) {
  if (std::exchange(is_advancing_, true)) return;
  while (complete_oldest(lock) || send_next(lock) || tell_idle(lock) || leave(lock)) continue;
  is_advancing_ = false;
}

bool Sequencer::complete_oldest(Lock& lock) {
  if (calls_.empty() || (!is_rest_refused_ && calls_.front().state != Call::State::ended)) return false;
  if (!is_rest_refused_ && is_outdated(calls_.front())) {
    read_again();
    return true;
  }
  Call call = std::move(calls_.front());
  calls_.pop_front();
  next_ = std::max(next_, ++first_);
  bytes_ -= call.data.size();
  if (is_rest_refused_) call.error = errc::earlier_command_failed;
  if (!call.error) seen_ = call.result.index;
  if (!call.read || !call.error) may_be_behind_ = bool(call.error);
  if (!call.read) {
    kept_bytes_ += call.result.reply.size();
    is_rest_refused_ = call.error && call.error != condition::outcome_unknown;
  }
  lock.unlock();
  call.done(call.error, std::move(call.result));
  lock.lock();
  return true;
}

/// Queries in flight together may be answered in any order, and by any replica.
bool Sequencer::is_outdated(const Call& query) const {
  return query.read && !query.error &&
         (query.result.index < seen_ || (may_be_behind_ && !is_linearizable(*query.read)));
}

/// The answers behind the oldest one would be older than its next one.
void Sequencer::read_again() {
  for (std::uint64_t number = first_; number < first_ + calls_.size() && at(number).read; ++number) {
    Call& query = at(number);
    if (query.state != Call::State::ended || query.error) continue;
    query.read->consistency = Consistency::linearizable;
    query.read->max_age = {};
    query.state = Call::State::waiting;
  }
  next_ = first_;
}

bool Sequencer::tell_idle(Lock& lock) {
  if (!calls_.empty() || number_ == 0 || (!is_closed_ && kept_bytes_ < OwnSessions::kIdleBytesMin)) return false;
  const bool is_closed = is_closed_;
  const std::uint64_t sequence = commands_;
  has_told_idle_ = true;
  lock.unlock();
  is_closed ? sessions_->close(std::exchange(number_, 0))
            : sessions_->on_idle(OwnSessions::Kind::ordered, number_, sequence, std::exchange(kept_bytes_, 0));
  lock.lock();
  return true;
}

bool Sequencer::leave(Lock& lock) {
  if (!calls_.empty() || !std::exchange(is_busy_, false)) return false;
  lock.unlock();
  target_.busy.leave();
  lock.lock();
  return true;
}

Duration Sequencer::pause_length() const {
  return kFirstPause * (1 << std::min(pauses_, kPauseDoublingsMax));
}

void Sequencer::pause(Lock& lock) {
  Completion<Applied> done(new Attempt(shared_from_this(), kNumberOfPause));
  const Duration length = std::min(pause_length(), at(next_).deadline - target_.clock.now());
  ++pauses_;
  pause_ = Pause::running;
  lock.unlock();
  target_.pause(length, std::move(done));
  lock.lock();
}

bool Sequencer::send_next(Lock& lock) {
  if (next_ == first_ + calls_.size()) return false;
  Call& call = at(next_);
  if (call.state == Call::State::ended) {
    ++next_;
    return true;
  }
  if (call.state != Call::State::waiting || !is_turn_of(call)) return false;
  const TimePoint now = target_.clock.now();
  if (failed_at_ && *failed_at_ < next_) {
    end(next_, errc::earlier_command_failed);
  } else if (now >= call.deadline) {
    const std::error_code refusal = call.error ? call.error : call.read ? errc::not_caught_up : errc::overloaded;
    end(next_, call.may_run ? errc::timeout : refusal);
  } else if (pause_ == Pause::running) {
    return false;
  } else if (pause_ == Pause::due) {
    pause(lock);
  } else {
    if (call.read) call.deadline = std::min(call.deadline, deadline_after(now, call.read->timeout));
    if (!call.since && commit_at_ >= now - kCommitAgeMax) call.since = commit_;
    send(lock, call, call.deadline == kNever ? Duration::max() : call.deadline - now);
  }
  return true;
}

/// Queries are not in the log, so they and the commands wait for each other.
bool Sequencer::is_turn_of(const Call& call) const {
  if (next_ == first_) return true;
  const bool has_room = next_ - first_ < kInFlightMax && in_flight_bytes_ + call.data.size() <= kInFlightBytesMax;
  const Call& oldest = calls_.front();
  const bool are_all_alike =
      call.read ? oldest.read && oldest.sequence == call.sequence : !oldest.read && oldest.queries == call.queries;
  return has_room && are_all_alike && next_ != overtaker_;
}

void Sequencer::send(Lock& lock, Call& call, Duration timeout) {
  Completion<Applied> done(new Attempt(shared_from_this(), next_));
  const bool is_ready = call.read || call.since;
  const auto window = static_cast<std::uint32_t>(next_ - first_ + 1);
  call.state = is_ready ? Call::State::in_flight : Call::State::reading_commit;
  in_flight_bytes_ += call.data.size();
  if (is_ready) ++next_;
  lock.unlock();  // `call` stays in its place, and only its result changes it
  if (call.read) {
    ReadOptions options = *call.read;
    options.timeout = timeout;
    target_.query(std::string(call.data.view()), options, std::move(done));
  } else if (call.since) {
    if (number_ == 0) number_ = sessions_->open();
    if (id_.empty()) id_ = sessions_->id_of(number_);
    if (std::exchange(has_told_idle_, false)) sessions_->on_busy(OwnSessions::Kind::ordered, number_);
    kept_bytes_ = 0;
    SubmitOptions options;
    options.timeout = timeout;
    options.client = id_;
    options.sequence = call.sequence;
    options.since = *call.since;
    target_.submit(call.data, std::move(options), window, std::move(done));
  } else {
    target_.read_commit(timeout, std::move(done));
  }
  lock.lock();
}

}  // namespace libraft::node
