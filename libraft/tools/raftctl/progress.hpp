// Long work: shows how far it is, and waits for as long as it advances.
#pragma once

#include "cluster.hpp"

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

namespace raftctl {

/// An element of the member `progress` of a page, or work of this program in the same form.
struct Work {
  std::string kind;
  std::string title;  ///< differs for each work
  std::string unit;
  std::uint64_t done = 0;
  std::uint64_t total = 0;  ///< zero if unknown
  std::string node = {};    ///< the member that waits for it
  std::string group = {};

  /// Returns true for a snapshot or a backup that has nothing to do with a change of the cluster.
  [[nodiscard]] bool is_routine() const { return (kind == "snapshot" || kind == "backup") && node.empty(); }
};
using Works = std::vector<Work>;

/// Adds those of a page that `works` lacks.
void add_works(Works& works, const json::Value& page);
/// Returns the snapshot that a node saves, from its status.
[[nodiscard]] Works saving_in(const json::Value& status);
/// Returns a line for each, and writes them as the member `progress`.
[[nodiscard]] std::string report_works(const Works& works, json::Writer& out);

/// From now on, show_progress() writes JSON.
void show_progress_as_json();
/// Draws a bar if the standard error is a terminal, and otherwise writes a line now and then. Main thread only.
void show_progress(const Works& works);

/// The timeout of the cluster, which begins anew whenever some work advances.
class Watch {
 public:
  using Look = std::function<Works(const Cluster&)>;

  /// `look` finds the work. Without it, call note().
  explicit Watch(const Cluster& cluster, Look look = {}) : cluster_(cluster), look_(std::move(look)) {}

  /// Shows the work, and compares it with the last look.
  void note(const Works& works);
  void renew() { deadline_ = Clock::now() + cluster_.timeout(); }
  /// Looks if it is time for that. Returns false if nothing has advanced for the whole timeout.
  [[nodiscard]] bool is_advancing();
  /// Waits a moment, and returns is_advancing().
  [[nodiscard]] bool pause();

 private:
  using Clock = std::chrono::steady_clock;

  const Cluster cluster_;
  const Look look_;
  Clock::time_point deadline_ = cluster_.deadline();
  Clock::time_point look_at_;
  std::map<std::string, std::uint64_t> marks_;  // by title: what the next look must beat
};

}  // namespace raftctl
