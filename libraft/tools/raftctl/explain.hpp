// The problems that the members report, as `explain`, `status` and `groups` print them.
#pragma once

#include "survey.hpp"

#include <string>
#include <vector>

namespace raftctl {

struct Findings {
  std::string text;                        ///< lines
  std::vector<json::Value> problems = {};  ///< those that the text has
  bool is_wrong = false;                   ///< false if there are only notices
};

/// Returns the line for an element of `problems`. `is_running` says that the member with that problem has answered.
[[nodiscard]] std::string line_of_problem(const json::Value& problem, bool is_running);
/// Returns the problems of all nodes, and then how the cluster stands. `query` is added to that of /explain.
[[nodiscard]] Findings explanation_of(const Cluster& cluster, const Survey& found, const std::string& query = {});
/// Writes the member `problems`.
void write_problems(json::Writer& out, const std::vector<json::Value>& problems);

}  // namespace raftctl
