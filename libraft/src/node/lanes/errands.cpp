#include "node/lanes/errands.hpp"

#include "base/exception_text.hpp"

#include <libraft/error.hpp>

#include <string>

namespace libraft::node {

void Errands::close() {
  is_closed_ = true;
  waiting_.clear();
}

void Errands::add_write(StorageLane& lane, std::function<bool(WriteListener&)> begin,
                        std::function<std::error_code()> write, std::function<void(std::error_code)> then) {
  add_errand({[this, write = std::move(write)] { written_ = write(); },
              [this, then = std::move(then)] { then(written_); }, std::move(begin), &lane});
}

void Errands::add_errand(Errand errand) {
  if (is_closed_) return;
  waiting_.push_back(std::move(errand));
  start();
}

void Errands::start() {
  if (current_ || waiting_.empty()) return;
  current_.emplace(std::move(waiting_.front()));
  waiting_.pop_front();
  current_->lane != nullptr ? current_->lane->write(*this) : runtime_.submit(lane_, *this);
}

template <class Part>
void Errands::attempt(const Part& part) noexcept {
  try {
    part();
  } catch (...) {
    thrown_.emplace(
        Failure{errc::io_error, base::exception_text("an exception was thrown while the storage was used: ")});
  }
}

void Errands::run() noexcept {
  if (!thrown_) attempt(current_->work);
}

bool Errands::begin(WriteListener& listener) noexcept {
  bool has_begun = false;
  attempt([&] { has_begun = current_->begin(listener); });
  return has_begun;
}

void Errands::done() noexcept {
  // The errand stays the current one, so that the next cannot begin before the result of this one is used.
  if (!is_closed_ && !thrown_) attempt(current_->then);
  current_.reset();
  if (is_closed_) return;
  if (!thrown_) return start();
  close();
  on_thrown_(std::move(*thrown_));
}

}  // namespace libraft::node
