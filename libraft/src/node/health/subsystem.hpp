// HealthSubsystem: watches the lanes, the volume, the peers and the members, and maintains the storage.
#pragma once

#include "node/health/health_watch.hpp"
#include "node/health/maintenance.hpp"
#include "node/health/peer_watch.hpp"
#include "node/health/problem_log.hpp"
#include "node/health/round_trips.hpp"
#include "node/subsystem.hpp"

#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace libraft::node {

class HealthSubsystem : public Subsystem {
 public:
  explicit HealthSubsystem(const Services& node);

  void begin();
  void on_step(Step& step);
  void on_action(protocol::Action& action) {
    if (auto* metadata = std::get_if<protocol::StoreMetadata>(&action)) maintenance_.store(std::move(metadata->bytes));
    if (const auto* met = std::get_if<protocol::StrangerMet>(&action)) on_stranger(*met);
    if (std::holds_alternative<protocol::OptionsReported>(action)) watch_options(node_.core.progress());
  }
  void on_notice(Notice& notice);
  void on_time(TimePoint now);

  [[nodiscard]] TimePoint next_deadline() const;
  void describe(RoundStatus& status) const;
  /// Fills in what changes only with messages, members or the time.
  void describe_peers(RoundStatus& status) const;
  void prefetch() const {
    peers_.prefetch();
    round_trips_.prefetch();
    if (share_) platform::prefetch_whole(*share_);
  }
  void close();

 private:
  [[nodiscard]] bool leaves_upkeep_to_others(const PersistBatch& batch, TimePoint now);
  void watch_space(const Step& step);
  void watch_peers(const Step& step);
  void report_lost_peers(TimePoint now);
  void watch_members();
  void log_problems(TimePoint now, std::vector<PeerProgress> followers);
  void on_stranger(const protocol::StrangerMet& met);
  void watch_options(const std::vector<PeerProgress>& followers);
  void on_measured(std::optional<std::uint64_t> free_bytes);
  [[nodiscard]] bool on_appended(std::uint64_t bytes);
  [[nodiscard]] SpaceUsage usage() const;
  /// Acts on the room that the SpaceWatch has now.
  void follow_room(const SpaceUsage& usage);
  void update_health();

  HealthWatch health_;
  std::unique_ptr<SharedSpace::Share> share_ =
      share_of_space(node_.budget, node_.options.group);  // null outside a host
  Maintenance maintenance_;
  PeerWatch peers_;
  RoundTrips round_trips_;
  ProblemLog log_;
  std::optional<Versions> versions_;  // as the log last named them
  std::vector<OptionDifference> option_differences_;
  std::map<NodeId, Failure> link_errors_;
  std::optional<LogId> members_at_;  // the entry with the members that were reported last
  std::string founding_risk_;
  std::optional<NodeId> stranger_;
  TimePoint stranger_until_;   // it counts as gone afterwards
  bool is_replacing_ = false;  // see is_replacing()
  bool has_transport_ = false;
  std::optional<std::chrono::system_clock::time_point> certificate_expiry_;
};

}  // namespace libraft::node
