// Reduces a history that is not linearizable to a few operations that prove it, and describes them.
//
// An operation is released by removing its restrictions: a read is deleted, and a write may happen at any time or
// never. If the history is still not linearizable, the remaining operations are a proof on their own.
#include "linearizability/linearizability_register.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace libraft::testkit {
namespace {

using Kind = HistoryOperation::Kind;
using Outcome = HistoryOperation::Outcome;

/// Returns the history as it was known at `time`. Writes that were in flight then have an unknown outcome.
RegisterHistory until(const RegisterHistory& history, std::int64_t time) {
  RegisterHistory known;
  for (RegisterOperation operation : history) {
    if (operation.start > time) continue;
    if (operation.finish > time) {
      if (!operation.is_write) continue;
      operation.is_optional = true;
      operation.finish = kNeverEnds;
    }
    known.push_back(operation);
  }
  return known;
}

bool is_free(const RegisterOperation& operation) {
  return operation.is_optional && operation.start == kBeforeAll;
}

/// Releases `count` of the operations that are not released yet, beginning with number `first`.
RegisterHistory release(const RegisterHistory& history, std::size_t first, std::size_t count) {
  RegisterHistory rest;
  std::size_t seen = 0;
  for (RegisterOperation operation : history) {
    const bool is_chosen = !is_free(operation) && seen >= first && seen < first + count;
    if (!is_free(operation)) ++seen;
    if (is_chosen && !operation.is_write) continue;
    if (is_chosen) {
      operation.is_optional = true;
      operation.start = kBeforeAll;
      operation.finish = kNeverEnds;
    }
    rest.push_back(operation);
  }
  return rest;
}

/// A reduction may take this many times the steps of a check.
constexpr std::uint64_t kChecks = 8;

class Reduction {
 public:
  Reduction(RegisterHistory history, const LinearizabilityOptions& options)
      : history_(std::move(history)), use_zones_(options.use_zones), steps_left_(kChecks * options.search_steps_max) {}

  RegisterHistory run() {
    cut_the_end();
    for (std::size_t count = std::max<std::size_t>(constrained(history_) / 2, 1);; count /= 2) {
      while (release_in_groups(count) && count == 1) {
      }
      if (count == 1) break;
    }
    std::erase_if(history_, is_free);
    std::stable_sort(history_.begin(), history_.end(), [](const RegisterOperation& a, const RegisterOperation& b) {
      return a.start != b.start ? a.start < b.start : a.finish < b.finish;
    });
    return history_;
  }

 private:
  bool is_violation(const RegisterHistory& history) {
    return judge_register(history, use_zones_, steps_left_).verdict == Linearizability::violated;
  }

  static std::size_t constrained(const RegisterHistory& history) {
    return static_cast<std::size_t>(
        std::count_if(history.begin(), history.end(), [](const auto& operation) { return !is_free(operation); }));
  }

  /// Finds the first moment of the violation by bisection.
  void cut_the_end() {
    std::vector<std::int64_t> ends;
    for (const RegisterOperation& operation : history_) {
      if (operation.finish != kNeverEnds) ends.push_back(operation.finish);
    }
    std::sort(ends.begin(), ends.end());
    const auto first = std::partition_point(ends.begin(), ends.end(),
                                            [&](std::int64_t end) { return !is_violation(until(history_, end)); });
    if (first != ends.end()) history_ = until(history_, *first);
  }

  bool release_in_groups(std::size_t count) {
    bool is_smaller = false;
    for (std::size_t first = 0; first < constrained(history_);) {
      RegisterHistory rest = release(history_, first, count);
      if (is_violation(rest)) {
        history_ = std::move(rest);
        is_smaller = true;
      } else {
        first += count;
      }
    }
    return is_smaller;
  }

  RegisterHistory history_;
  bool use_zones_;
  std::uint64_t steps_left_;
};

std::string in_quotes(const std::optional<std::string>& value) {
  return fmt::format("\"{}\"", value.value_or(""));
}

std::string describe(const HistoryOperation& operation) {
  std::string text = operation.client.empty() ? "a client" : operation.client;
  if (operation.kind == Kind::put) text += " put " + in_quotes(operation.value);
  if (operation.kind == Kind::erase) text += " deleted it";
  if (operation.kind == Kind::get) text += operation.value ? " read " + in_quotes(operation.value) : " found nothing";
  text += " (#" + std::to_string(operation.id) + ", " + std::to_string(operation.invoked) + " to ";
  return text + (operation.outcome == Outcome::unknown ? "an unknown end)" : std::to_string(operation.responded) + ")");
}

/// The writes of a value that a read saw, as positions in the history.
struct Origin {
  std::optional<std::size_t> failed;
  std::optional<std::size_t> earliest;  ///< the earliest write that may have taken effect
};

Origin origin_of(std::span<const HistoryOperation> whole, const std::vector<std::size_t>& part,
                 const std::string& value) {
  Origin origin;
  for (const std::size_t position : part) {
    const HistoryOperation& operation = whole[position];
    if (operation.kind != Kind::put || operation.value != value) continue;
    if (operation.outcome == Outcome::failed) {
      origin.failed = position;
    } else if (!origin.earliest || operation.invoked < whole[*origin.earliest].invoked) {
      origin.earliest = position;
    }
  }
  return origin;
}

/// Explains a read whose value was not written before the read ended.
ViolationStory explain_read_from_nowhere(std::span<const HistoryOperation> whole, const Origin& origin,
                                         std::size_t read) {
  const std::string seen = describe(whole[read]);
  if (origin.earliest) {
    return {"read from the future: " + seen + "; only then " + describe(whole[*origin.earliest]) + ".",
            {read, *origin.earliest}};
  }
  if (origin.failed) {
    return {"read of a failed write: " + describe(whole[*origin.failed]) + ", which was refused; " + seen + ".",
            {*origin.failed, read}};
  }
  return {"value from nowhere: " + seen + ", which no client wrote.", {read}};
}

/// Names the kind of the violation, or returns an empty string if it has no name.
std::string name_of(const RegisterHistory& violation) {
  const RegisterOperation& last = *std::max_element(violation.begin(), violation.end(),
                                                    [](const auto& a, const auto& b) { return a.start < b.start; });
  if (last.is_write) return {};
  const bool was_deleted = std::any_of(violation.begin(), violation.end(), [](const RegisterOperation& operation) {
    return operation.is_write && operation.value == kAbsent;
  });
  if (last.value == kAbsent && !was_deleted) return "lost write";
  const bool was_seen = std::any_of(violation.begin(), violation.end(), [&](const RegisterOperation& operation) {
    return !operation.is_write && operation.value != last.value && operation.finish < last.start;
  });
  return was_seen ? "seen and then unseen" : "stale read";
}

/// A bound for the operations in an explanation.
constexpr std::size_t kDescribedMax = 12;

std::string describe_in_order(std::span<const HistoryOperation> whole, const RegisterHistory& violation) {
  std::string text;
  std::int64_t ended = kBeforeAll;
  std::size_t described = 0;
  for (const RegisterOperation& operation : violation) {
    if (++described > kDescribedMax)
      return text + "; and " + std::to_string(violation.size() - kDescribedMax) + " more operations";
    if (!text.empty()) text += operation.start > ended ? "; then " : "; meanwhile ";
    text += describe(whole[operation.position]);
    ended = std::max(ended, whole[operation.position].outcome == Outcome::unknown ? kNeverEnds : operation.finish);
  }
  return text;
}

}  // namespace

RegisterHistory smallest_violation(const RegisterHistory& history, const LinearizabilityOptions& options) {
  return Reduction(history, options).run();
}

ViolationStory explain_violation(std::span<const HistoryOperation> whole, const std::vector<std::size_t>& part,
                                 const RegisterHistory& violation) {
  const std::string key = "Key " + in_quotes(whole[part.front()].key) + ": ";
  ViolationStory story;
  for (const RegisterOperation& operation : violation) {
    story.offending.push_back(operation.position);
    const HistoryOperation& read = whole[operation.position];
    if (operation.is_write || !read.value) continue;
    const Origin origin = origin_of(whole, part, *read.value);
    if (origin.earliest && whole[*origin.earliest].invoked <= read.responded) continue;
    story = explain_read_from_nowhere(whole, origin, operation.position);
    story.sentence = key + story.sentence;
    return story;
  }
  const std::string name = name_of(violation);
  story.sentence =
      key + (name.empty() ? "no order explains this" : name) + ": " + describe_in_order(whole, violation) + ".";
  return story;
}

}  // namespace libraft::testkit
