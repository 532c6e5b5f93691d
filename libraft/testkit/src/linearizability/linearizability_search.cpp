// A depth-first search for an order of the operations, by Wing and Gong, with the memory of visited states by Lowe.
//
// A list has the calls and returns of all operations, ordered by time. Every operation that is called before the first
// return may come next. An operation that was placed is removed from the list. If the search reaches a return, it goes
// back to its last choice. A state is the set of placed operations and the value of the register. No state is visited
// twice.
//
// Three rules make the search faster:
//   - A read that fits is placed at once. It does not change the value, so this excludes no order.
//   - If several writes of the same value may come next, only the one that ends first is tried. They are
//   interchangeable.
//   - An optional write has no return, and the search ends when all other operations are placed.
#include "linearizability/linearizability_register.hpp"

#include <algorithm>
#include <string>
#include <unordered_set>

namespace libraft::testkit {
namespace {

constexpr std::size_t kHead = 0;

/// A call or a return in a list ordered by time. Operations are numbered in the order of their calls.
struct Moment {
  std::size_t operation = 0;
  bool is_call = false;
  std::size_t before = kHead;
  std::size_t after = kHead;  ///< kHead: the end
};

struct Placed {
  std::size_t operation = 0;
  std::uint32_t value_before = kAbsent;
  std::size_t last_before = 0;
  bool was_choice = false;
};

class Search {
 public:
  explicit Search(RegisterHistory history) : operations_(std::move(history)) {
    std::stable_sort(operations_.begin(), operations_.end(),
                     [](const RegisterOperation& a, const RegisterOperation& b) { return a.start < b.start; });
    make_list();
  }

  Linearizability run(std::uint64_t& steps_left) {
    std::size_t at = moments_[kHead].after;
    while (to_place_ > 0) {
      if (steps_left == 0) return Linearizability::undecided;
      const Moment& moment = moments_[at];
      if (!moment.is_call) {
        if (!go_back(at)) return Linearizability::violated;
      } else if (try_to_place(moment.operation, steps_left)) {
        at = moments_[kHead].after;
      } else {
        at = moment.after;
      }
    }
    return Linearizability::linearizable;
  }

 private:
  struct Event {
    std::int64_t time;
    bool is_return;
    std::size_t operation;
  };

  void make_list() {
    std::vector<Event> events;
    for (std::size_t i = 0; i < operations_.size(); ++i) {
      events.push_back({operations_[i].start, false, i});
      if (operations_[i].is_optional) continue;
      events.push_back({operations_[i].finish, true, i});
      ++to_place_;
    }
    // At the same time, calls come before returns, so that the operations are concurrent.
    std::stable_sort(events.begin(), events.end(), [](const Event& a, const Event& b) {
      return a.time != b.time ? a.time < b.time : a.is_return < b.is_return;
    });
    moments_.resize(1);
    call_of_.resize(operations_.size());
    return_of_.resize(operations_.size(), kHead);
    for (const Event& event : events) {
      const std::size_t here = moments_.size();
      moments_.push_back({event.operation, !event.is_return, here - 1, kHead});
      moments_[here - 1].after = here;
      (event.is_return ? return_of_ : call_of_)[event.operation] = here;
    }
  }

  bool try_to_place(std::size_t operation, std::uint64_t& steps_left) {
    const RegisterOperation& tried = operations_[operation];
    if (!tried.is_write) {
      if (tried.value != value_) return false;
      place(operation, false);
      return true;
    }
    if (has_better(operation)) return false;
    --steps_left;
    place(operation, true);
    if (seen_.insert(position_reached()).second) return true;
    take_back();
    return false;
  }

  /// Returns whether another write of the same value may come next and ends earlier.
  [[nodiscard]] bool has_better(std::size_t operation) const {
    const RegisterOperation& tried = operations_[operation];
    for (std::size_t at = moments_[kHead].after; moments_[at].is_call; at = moments_[at].after) {
      const RegisterOperation& other = operations_[moments_[at].operation];
      if (!other.is_write || other.value != tried.value) continue;
      if (other.finish < tried.finish) return true;
      if (other.finish == tried.finish && moments_[at].operation < operation) return true;
    }
    return false;
  }

  void place(std::size_t operation, bool is_choice) {
    placed_.push_back({operation, value_, last_, is_choice});
    value_ = operations_[operation].value;
    last_ = std::max(last_, operation + 1);
    unlink(call_of_[operation]);
    if (return_of_[operation] == kHead) return;
    unlink(return_of_[operation]);
    --to_place_;
  }

  void take_back() {
    const Placed placed = placed_.back();
    placed_.pop_back();
    value_ = placed.value_before;
    last_ = placed.last_before;
    if (return_of_[placed.operation] != kHead) {
      link(return_of_[placed.operation]);
      ++to_place_;
    }
    link(call_of_[placed.operation]);
  }

  /// Goes back to the last choice and continues after it. Returns false if there is none.
  bool go_back(std::size_t& at) {
    while (!placed_.empty()) {
      const Placed last = placed_.back();
      take_back();
      if (!last.was_choice) continue;
      at = moments_[call_of_[last.operation]].after;
      return true;
    }
    return false;
  }

  void unlink(std::size_t moment) {
    moments_[moments_[moment].before].after = moments_[moment].after;
    moments_[moments_[moment].after].before = moments_[moment].before;
  }
  void link(std::size_t moment) {
    moments_[moments_[moment].before].after = moment;
    moments_[moments_[moment].after].before = moment;
  }

  /// The value of the register and the set of placed operations: all up to the last one, except the listed ones.
  [[nodiscard]] std::string position_reached() const {
    std::string key;
    append(key, value_);
    append(key, last_);
    for (std::size_t at = moments_[kHead].after; at != kHead; at = moments_[at].after) {
      if (!moments_[at].is_call) continue;
      if (moments_[at].operation >= last_) break;
      append(key, moments_[at].operation);
    }
    return key;
  }
  static void append(std::string& key, std::uint64_t number) {
    for (int byte = 0; byte < 4; ++byte) key += static_cast<char>((number >> (8 * byte)) & 0xff);
  }

  RegisterHistory operations_;
  std::vector<Moment> moments_;         ///< the first one is the head of the list
  std::vector<std::size_t> call_of_;    ///< by operation
  std::vector<std::size_t> return_of_;  ///< by operation; kHead: it has none
  std::vector<Placed> placed_;
  std::uint32_t value_ = kAbsent;
  std::size_t last_ = 0;      ///< the last placed operation plus one
  std::size_t to_place_ = 0;  ///< operations that must still be placed
  std::unordered_set<std::string> seen_;
};

}  // namespace

Linearizability search_linearization(const RegisterHistory& history, std::uint64_t& steps_left) {
  return Search(history).run(steps_left);
}

}  // namespace libraft::testkit
