#include "host/cluster/assessment.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

namespace libraft::hosting {
namespace {

using placement::Choice;
using routing::kPlacementGroup;

/// Longer than an election.
constexpr int kQuorumTimeouts = 3;
/// A request names at most this many groups, and otherwise asks for all.
constexpr std::size_t kNamedGroupsMax = 1000;

class Assessor {
 public:
  Assessor(HostCluster& cluster, Inquiry inquiry)
      : cluster_(cluster),
        process_(cluster.local().process),
        self_(cluster.local().setup.id),
        inquiry_(std::move(inquiry)),
        timeout_(cluster.placer().timeout()),
        begun_at_(process_.now()) {}

  Task<Assessment> run() {
    if (cluster_.placer().is_removed())
      co_return Assessment{failed(errc::invalid_argument, "the cluster has removed this host")};
    if (cluster_.placer().is_stopped()) co_return Assessment{check_strangers()};
    cluster_.channel().connect();
    const TimePoint deadline = node::deadline_after(begun_at_, inquiry_.options.timeout);
    while (true) {
      if (const Expected<> read = co_await read_map(); !read) co_return Assessment{read};
      co_await ask_hosts();
      Assessment found = conclude();
      const TimePoint now = process_.now();
      const bool is_clear = !waits_for_elections(found, now) && (!waits_for_replicas(found) || now >= deadline);
      if (is_clear) co_return with_failure(std::move(found));
      co_await task::pause_for(timeout_ / 4);
    }
  }

 private:
  /// The map comes first. So if another recovery is decided meanwhile, that of this assessment replaces nothing.
  Task<Expected<>> read_map() {
    map_.reset();
    if (cluster_.local().is_closed()) co_return stop_failure();
    const std::optional<Status> own = cluster_.placer().status_of(kPlacementGroup);
    if (!own || !own->leader) co_return {};
    const placement::Operation refresh = placement::Refresh();
    Expected<> done = co_await cluster_.run(refresh, 2 * timeout_);
    if (done) map_ = cluster_.placer().map().copy();
    co_return !done && done.error().error != errc::timeout ? done : Expected<>();
  }

  Task<task::Done> ask_hosts() {
    hosts_ = cluster_.channel().hosts();
    hosts_[self_] = true;
    replicas_.clear();
    seen_by_others_.clear();
    std::map<NodeId, GroupId> open;  // the first group of the next part
    for (const auto& [host, is_reachable] : hosts_) open[host] = {};
    std::map<NodeId, std::vector<host_rpc::Surveyed>> parts;
    const std::vector<GroupId>& named = inquiry_.options.groups;
    while (!open.empty()) {
      std::map<NodeId, HostCluster::Exchange> exchanges;
      for (const auto& [host, first] : std::exchange(open, {})) {
        HostCluster::Exchange& exchange = exchanges.try_emplace(host, cluster_).first->second;
        exchange.send(host, host_rpc::SurveyWanted{exchange.id, first,
                                                   named.size() <= kNamedGroupsMax ? named : std::vector<GroupId>()});
      }
      const TimePoint end = process_.now() + 2 * timeout_;  // the reads of a host take up to one
      for (std::pair<const NodeId, HostCluster::Exchange>& each : exchanges) {
        const NodeId host = each.first;
        const Duration patience = hosts_.at(host) ? end - process_.now() : Duration::zero();
        const Answer answer = co_await each.second.answer.within(patience);
        const auto* const survey = answer ? std::get_if<host_rpc::Survey>(&*answer) : nullptr;
        if (survey == nullptr) continue;
        seen_by_others_.insert(survey->reachable.begin(), survey->reachable.end());
        parts[host].insert(parts[host].end(), survey->replicas.begin(), survey->replicas.end());
        if (survey->next != GroupId{}) open[host] = survey->next;
        if (survey->next == GroupId{}) replicas_[host] = std::move(parts[host]);
      }
    }
    for (const auto& [host, is_reachable] : cluster_.channel().hosts()) hosts_[host] = is_reachable;
    co_return task::Done();
  }

  [[nodiscard]] Assessment conclude() {
    Assessment found;
    std::set<NodeId> alive = seen_by_others_;
    alive.insert(inquiry_.options.alive.begin(), inquiry_.options.alive.end());
    for (const auto& [host, is_reachable] : hosts_) {
      if (is_reachable) alive.insert(host);
      if (!replicas_.contains(host) && !alive.contains(host)) found.lost.push_back(host);
    }
    for (const NodeId host : alive) {
      if (!replicas_.contains(host) && !is_removed(host)) found.silent.push_back(host);
    }
    found.has_placement = cluster_.placer().is_in_use();
    for (const auto& [host, replicas] : replicas_) {
      found.answering.push_back(host);
      found.has_placement = found.has_placement || (!replicas.empty() && replicas.front().group == kPlacementGroup);
    }
    found.choices =
        placement::choose_survivors({replicas_, map_.get(), inquiry_.options.groups, inquiry_.only_survivor}, healthy_);
    return found;
  }

  /// A removal is final, so an old map proves it too. That matters for a host that only others still reach.
  [[nodiscard]] bool is_removed(NodeId host) const {
    const auto has_removed = [host](const placement::ClusterMap& map) {
      return map.find(host) != nullptr && map.find(host)->state == placement::HostEntry::State::removed;
    };
    return map_ ? has_removed(*map_) : !hosts_.contains(host) && cluster_.placer().map().read(has_removed);
  }

  [[nodiscard]] bool waits_for_elections(const Assessment& found, TimePoint now) const {
    return std::any_of(found.choices.begin(), found.choices.end(), [&](const Choice& choice) {
      const Duration timeout = std::max(timeout_, choice.election_timeout);
      return !inquiry_.known.contains(choice.group) && now - begun_at_ < kQuorumTimeouts * timeout &&
             (choice.kind != Choice::Kind::no_data || !found.silent.empty() || inquiry_.known.empty());
    });
  }

  [[nodiscard]] bool waits_for_replicas(const Assessment& found) const {
    if (found.choices.empty()) return false;
    const auto is_near = [this](NodeId host) { return hosts_.contains(host) && hosts_.at(host); };
    const auto is_open = [](const Choice& each) {
      return each.kind == Choice::Kind::leader || each.kind == Choice::Kind::starting;
    };
    const bool needs_answers = found.has_placement || inquiry_.only_survivor == NodeId{};
    return (needs_answers && std::any_of(found.silent.begin(), found.silent.end(), is_near)) || lacks_map(found) ||
           std::any_of(found.choices.begin(), found.choices.end(), is_open);
  }

  /// Returns true if the placement has a quorum that this host cannot use.
  [[nodiscard]] bool lacks_map(const Assessment& found) const {
    return found.has_placement && !map_ && found.choices.front().group != kPlacementGroup;
  }

  /// A stranger in the place of a member may be the cluster that the operator wants to keep.
  [[nodiscard]] Expected<> check_strangers() const {
    for (const placement::Placer::Met& met : cluster_.placer().strangers()) {
      if (met.is_listed || met.reaction == placement::Reaction::stop)
        return failed(errc::invalid_argument, placement::advice_on_stranger(met.host, met.reaction));
    }
    return {};
  }

  [[nodiscard]] Assessment with_failure(Assessment found) const {
    if (found.choices.empty()) return found;
    if (const Expected<> checked = check_strangers(); !checked) {
      found.outcome = checked;
    } else if (!found.silent.empty() && (found.has_placement || inquiry_.only_survivor == NodeId{})) {
      found.outcome = failed(
          errc::no_majority,
          fmt::format("host {} runs, but does not answer host {}, so its replicas are unknown. Repair the link, or ask "
                      "another host. If it is lost for good, stop it",
                      found.silent.front().value, self_.value));
    } else if (lacks_map(found)) {
      found.outcome =
          failed(errc::no_majority,
                 fmt::format("host {} does not reach the leader of the placement. Ask another host", self_.value));
    }
    return found;
  }

  HostCluster& cluster_;
  Process& process_;
  const NodeId self_;
  const Inquiry inquiry_;
  const Duration timeout_;
  const TimePoint begun_at_;
  std::set<GroupId> healthy_;  // these have shown a quorum in any pass

  // Of the present pass.
  std::shared_ptr<const placement::ClusterMap> map_;
  routing::Hosts hosts_;
  std::set<NodeId> seen_by_others_;
  std::map<NodeId, std::vector<host_rpc::Surveyed>> replicas_;
};

}  // namespace

Task<Assessment> assess(HostCluster& cluster, Inquiry inquiry) {
  Assessor assessor(cluster, std::move(inquiry));
  Assessment found = co_await assessor.run();
  co_return found;
}

}  // namespace libraft::hosting
