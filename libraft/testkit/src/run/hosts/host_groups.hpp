// HostGroups: the further groups on the hosts of a run, their faults, and the checks of the shared logs.
//
//   iG1  a log has no data of a group that was removed from it, or never created there
//   iG2  garbage that outweighs all live records makes a log delete all older files
//   iG3  a log is salvaged only after damage to a segment, never because of a crash
#pragma once

#include "run/agenda.hpp"
#include "run/hosts/guest_group.hpp"
#include "run/hosts/host_budgets.hpp"
#include "run/plan.hpp"

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace libraft::testkit {

class HostGroups final : private Watcher {
 public:
  HostGroups(const Service& service, const Settings& settings, GuestGroup::Hosts hosts);

  /// Creates the first groups. From now on, each host starts its groups soon after its own start.
  void begin();
  /// Causes a fault that needs hosts. Returns false if it did not strike.
  bool strike(const FaultEvent& event);

  /// Returns the groups that a fault of the disk of `host` strikes.
  [[nodiscard]] std::vector<Tenant> tenants_of(NodeId host) const;

  /// Adds garbage to the log of `host`, and returns true once all files from before the first call are deleted (iG2).
  bool judge_renewal(NodeId host, bool is_late);
  void demand(const GuestGroup::Demand& demand);
  [[nodiscard]] bool have_recovered() const;
  [[nodiscard]] HostBudgets& budgets() { return budgets_; }
  /// Call it at the end of a run.
  void finish();

  /// Returns a group whose checks have found a violation, or null.
  [[nodiscard]] const GuestGroup* violator() const;
  /// Adds the completed requests and the marks.
  void count(std::uint64_t& requests, std::map<std::string, std::uint64_t>& marks);

 private:
  struct Renewal {
    std::uint64_t newest = 0;     ///< the last file that must go
    std::uint64_t called_in = 0;  ///< the life of the host in which the garbage is written
    bool is_written = false;
  };

  void create();
  void tend_regularly();
  void add_ballast();
  void judge_groups(NodeId host);
  void on_started(NodeId host, std::uint64_t life) override;

  const Service& service_;
  const Settings& settings_;
  const GuestGroup::Hosts hosts_;
  Agenda agenda_;
  HostBudgets budgets_{hosts_.first, settings_, hosts_.find};
  std::vector<std::unique_ptr<GuestGroup>> groups_;  // by id, from 2 on; removed ones stay
  std::optional<Renewal> renewal_;
  std::uint64_t files_deleted_ = 0;  // before the renewal
};

}  // namespace libraft::testkit
