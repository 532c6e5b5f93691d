#include "backup_source.hpp"

#include "host/cluster/backup_set.hpp"
#include "output.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace raftctl {

BackupSource::BackupSource(const Cluster& cluster, Node node, bool is_local)
    : cluster_(cluster), is_local_(is_local), is_set_(false), makers_{std::move(node)} {}

BackupSource::BackupSource(const Cluster& cluster, const std::vector<HostView>& endpoints, bool is_local)
    : cluster_(cluster), is_local_(is_local), is_set_(true) {
  find_groups(endpoints);
  if (left_.empty()) throw Failure(kNotDone, "The hosts have no groups.");
}

BackupSource::BackupSource(const Cluster& cluster, const HostView& host, const std::string& replica)
    : cluster_(cluster),
      is_local_(true),
      is_set_(false),
      makers_{Node{host.url, host.summary, {}}},
      download_(std::in_place, cluster, host, replica) {}

void BackupSource::find_groups(const std::vector<HostView>& endpoints) {
  const Hosts hosts = find_hosts(cluster_, endpoints, 0);
  write_text(stderr, remarks_on_strangers(hosts));
  std::map<std::uint64_t, std::uint64_t> applied_max;
  bool is_placed = false;
  const HostView* silent = hosts.unknown.empty() ? nullptr : &hosts.unknown.front();
  for (const HostView& host : hosts.present) {
    // The replica of a contradicted host may lead, and yet lack acknowledged writes.
    if (!host.answers() || (host.is_contradicted() && !is_local_)) {
      silent = &host;
      continue;
    }
    host_urls_.push_back(host.url);
    const auto take = [&](const json::Value& replica) {
      std::vector<std::string>& urls = left_[number_in(replica, "group")];
      std::uint64_t& most = applied_max[number_in(replica, "group")];
      const std::uint64_t applied = number_in(replica, "lastApplied");
      const bool is_best = is_local_ ? applied > most : text_in(replica, "state") == "leader";
      most = std::max(most, applied);
      urls.insert(is_best ? urls.begin() : urls.end(), host.url);
    };
    list_replicas(cluster_, host, take);
    const json::Value placement = placement_of(cluster_, host.url);
    is_placed = is_placed || !list_in(placement, "hosts").empty();
    for (const libraft::GroupId group : groups_in(placement, "running")) left_.try_emplace(group.value);
  }
  if (silent == nullptr || is_placed) return;
  write_text(stderr,
             fmt::format("Warning: Host {} {}. If it has groups that no other host has, the backup lacks them.\n",
                         silent->id, silent->answers() ? "is left out" : "does not answer"));
}

bool BackupSource::is_complete() const {
  return download_ && download_->is_complete() && left_.empty();
}

std::string BackupSource::next_piece() {
  if (!is_set_ && !download_) download_.emplace(cluster_, makers_.front(), is_local_);
  if (download_ && !download_->is_complete()) {
    std::string piece = download_->next_piece();
    Works works{download_->work()};
    const std::size_t done = makers_.size() - (download_->is_complete() ? 0 : 1);
    if (is_set_)
      works.insert(works.begin(), {"backup", "Backup of all groups", "groups", done, makers_.size() + left_.size()});
    show_progress(works);
    return piece;
  }
  if (!is_set_) throw Failure(kNotDone, makers_.front().url + " has sent an empty backup.");
  const std::size_t count = makers_.size() + left_.size();
  std::string head = makers_.empty() ? libraft::hosting::head_of_set(count) : "";
  begin_group();
  head += libraft::hosting::head_of_part(download_->size());
  begin_ = std::exchange(end_, end_ + head.size() + download_->size());
  return head;
}

std::optional<std::uint64_t> BackupSource::repeat_group() {
  constexpr int kRepeatsMax = 7;  // a rolling restart strikes each replica once
  // Without a quorum, the next copy could be older than the one that was chosen.
  if (!is_set_ || is_local_ || ++repeats_ > kRepeatsMax) return std::nullopt;
  write_text(stderr, fmt::format("Host {} has broken off, so group {} begins anew.\n", makers_.back().name(), group_));
  std::erase(urls_, makers_.back().url);
  download_.reset();
  makers_.pop_back();
  left_[group_] = urls_;
  return end_ = begin_;
}

void BackupSource::begin_group() {
  auto [group, urls] = *left_.begin();
  for (const std::string& url : host_urls_) {
    if (std::find(urls.begin(), urls.end(), url) == urls.end()) urls.push_back(url);
  }
  std::string problem = "None of its hosts answers.";
  const Cluster patient = cluster_.renewed();
  do {
    for (const std::string& url : urls) {
      const Cluster hosts = cluster_.for_group(group, {url});
      std::string ignored;
      std::optional<Node> node = hosts.look_at(url, ignored);
      if (!node) continue;
      try {
        download_.emplace(hosts, *node, is_local_);
      } catch (const Unavailable& failure) {
        problem = failure.what();
        continue;
      }
      makers_.push_back(*std::move(node));
      if (std::exchange(group_, group) != group) repeats_ = 0;
      urls_ = urls;
      left_.erase(left_.begin());
      return;
    }
  } while (patient.pause());
  throw Failure(kNotDone, fmt::format("Group {} cannot be saved. {}", group, problem));
}

}  // namespace raftctl
