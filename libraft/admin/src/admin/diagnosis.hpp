// Diagnosis: the problems of a node or a host, as the endpoints show them.
#pragma once

#include "admin/labels.hpp"

#include <libraft/group_host.hpp>
#include <libraft/http/json.hpp>
#include <libraft/problem.hpp>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::admin {

/// Where a kind of problem shows, besides the list itself. An empty text means nowhere.
struct Outlets {
  std::string_view alert;               ///< of a node; the name in alerts.yml, and the heading in on_call.md
  std::string_view alert_of_host = {};  ///< if it differs
  std::string_view check = {};          ///< of /readyz that fails on a node
  std::string_view check_of_host = {};  ///< of /readyz that fails on a host
  bool is_fatal = false;                ///< /livez fails too
};
[[nodiscard]] Outlets outlets_of(ProblemKind kind);

/// Invariant: the most serious problems come first.
class Diagnosis {
 public:
  Diagnosis(const Status& status, const Metrics& metrics, const Labels& labels);
  Diagnosis(NodeId host, const HostSummary& summary, const Labels& labels);

  [[nodiscard]] const std::vector<Problem>& problems() const { return problems_; }
  /// Returns true if this member itself has such a problem.
  [[nodiscard]] bool has(ProblemKind kind) const;
  /// Replaces the numbers of the members in a text of the library by their names.
  [[nodiscard]] std::string with_names(std::string text) const { return labels_.with_names(std::move(text), members_); }
  /// Returns a line for each problem, with its cause and the next step.
  [[nodiscard]] std::string lines() const;
  /// Writes the members `release`, `dataBytes`, `freeBytes` and `problems`.
  void write(http::json::Writer& out) const;

 private:
  [[nodiscard]] std::string cause_of(const Problem& problem) const;

  Labels labels_;
  NodeId self_;
  bool is_host_ = false;
  std::optional<DiskSpace> space_;
  std::vector<Peer> members_;
  std::vector<Problem> problems_;
};

/// Returns the release of this library, such as "0.14.0".
[[nodiscard]] std::string_view release();

}  // namespace libraft::admin
