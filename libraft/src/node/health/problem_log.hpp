// ProblemLog: logs each problem once, and its end.
#pragma once

#include "node/reporter.hpp"

#include <libraft/problem.hpp>

#include <algorithm>
#include <utility>
#include <vector>

namespace libraft::node {

class ProblemLog {
 public:
  /// A problem that is not critical must last for a while, because a change of all members passes through some.
  void update(TimePoint now, NodeId self, std::vector<Problem> present, Reporter& reporter) {
    constexpr Duration kPatience = std::chrono::seconds(5);
    std::vector<Noted> before = std::exchange(noted_, {});
    for (Problem& problem : present) {
      const auto& [name, severity, advice] = guide_to(problem.kind);
      const auto known = std::ranges::find_if(before, [&problem](const Noted& old) {
        return old.problem.member == problem.member && old.problem.cause == problem.cause;
      });
      TimePoint log_at = known != before.end() ? known->log_at : severity == Severity::critical ? now : now + kPatience;
      if (known != before.end()) before.erase(known);
      if (now >= log_at) {
        reporter.log(severity == Severity::notice ? LogLevel::info : LogLevel::warning, "{} {}{}. {}",
                     problem.member == self ? "this node" : fmt::format("node {}", problem.member.value), problem.cause,
                     problem.detail.empty() ? "" : ": " + problem.detail, advice);
        log_at = kNever;
      }
      noted_.push_back({std::move(problem), log_at});
    }
    for (const Noted& ended : before) {
      if (ended.log_at == kNever)
        reporter.log(LogLevel::info, "a problem is over: {}", guide_to(ended.problem.kind).name);
    }
  }

 private:
  struct Noted {
    Problem problem;
    TimePoint log_at;  ///< kNever once it is logged
  };
  std::vector<Noted> noted_;
};

}  // namespace libraft::node
