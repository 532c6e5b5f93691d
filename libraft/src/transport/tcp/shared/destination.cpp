#include "transport/tcp/shared/destination.hpp"

#include <fmt/format.h>

#include <utility>

namespace libraft::transport {

Destination::Destination(Shared& shared, const Peer& peer, Notify notify)
    : shared_(shared),
      id_(peer.id),
      notify_(std::move(notify)),
      links_(shared, peer, [this](PeerEvent event) { on_links_changed(event == PeerEvent::reachable); }) {}

void Destination::add(const std::shared_ptr<GroupGate>& gate) {
  Watcher& watcher = watchers_[gate->group()] = {gate};
  if (are_links_open_ == true) notify_(links_.urgent(), {Notice::Kind::ask, gate->group()});
  update(watcher);
}

void Destination::on_links_changed(bool are_open) {
  are_links_open_ = are_open;
  keepalives_down_ = 0;
  is_cut_off_ = false;
  for (auto& [group, watcher] : watchers_) {
    watcher.runs_there.reset();  // the peer may have restarted
    if (are_open) notify_(links_.urgent(), {Notice::Kind::ask, group});
    update(watcher);
  }
}

void Destination::on_notice(const Notice& notice) {
  if (notice.kind == Notice::Kind::alive || notice.kind == Notice::Kind::cut_off) {
    return set_cut_off(notice.kind == Notice::Kind::cut_off);
  }
  const auto found = watchers_.find(notice.group);
  if (found == watchers_.end()) return;
  found->second.runs_there = notice.kind == Notice::Kind::runs;
  update(found->second);
}

/// A leader that is cut off cannot wake its followers, and only they can replace it.
void Destination::set_cut_off(bool is_cut_off) {
  if (std::exchange(is_cut_off_, is_cut_off) == is_cut_off) return;
  for (auto& [group, watcher] : watchers_) update(watcher);
  if (is_cut_off) {
    shared_.sink.log(LogLevel::warning,
                     fmt::format("node {} answers, but cannot connect to this node. Its log says why", id_.value));
  } else {
    shared_.sink.log(LogLevel::info, fmt::format("node {} can connect to this node again", id_.value));
  }
}

void Destination::on_keepalive() {
  if (are_links_open_ == false && !stays_down()) ++keepalives_down_;
}

void Destination::update(Watcher& watcher) const {
  const bool is_lost = are_links_open_ == false || is_cut_off_ || watcher.runs_there == false;
  const bool is_found = !is_lost && are_links_open_ == true && watcher.runs_there == true;
  if (!is_lost && !is_found) return;
  if (std::exchange(watcher.is_reachable, is_found) == is_found) return;
  watcher.gate->report(id_, is_found ? PeerEvent::reachable : PeerEvent::unreachable);
}

}  // namespace libraft::transport
