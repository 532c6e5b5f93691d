#include "transport/tcp/shared/switchboard.hpp"

#include "base/peer_address.hpp"

#include <algorithm>
#include <chrono>

namespace libraft::transport {
namespace {

/// Silence is counted in keepalives and not by the clock. So a process that was paused itself does not blame its peers.
constexpr int kSilentKeepalivesMax = 6;

Destination* find_destination(const std::vector<Destination*>& destinations, NodeId peer) {
  const auto found = std::find_if(destinations.begin(), destinations.end(),
                                  [peer](const Destination* each) { return each->id() == peer; });
  return found == destinations.end() ? nullptr : *found;
}

}  // namespace

Switchboard::Switchboard(Shared& shared, GroupTable& groups, std::size_t queue_bytes_max, Siblings siblings)
    : shared_(shared),
      groups_(groups),
      queue_bytes_max_(queue_bytes_max),
      siblings_(std::move(siblings)),
      forwarded_(siblings_.port.count),
      frames_(shared.options.message_bytes_max),
      port_(
          shared,
          [this](NodeId visitor) {
            hurry(visitor);
            siblings_.on_visit(visitor);
          },
          siblings_.port),
      next_keepalive_(shared.executor) {
  shared.multiplexer = this;
}

void Switchboard::close() {
  is_closed_ = true;
  next_keepalive_.cancel();
  destinations_.clear();
  probes_.clear();
  port_.close();
  unflushed_.clear();
}

// Groups.

void Switchboard::start_group(const std::shared_ptr<GroupGate>& gate) {
  groups_.add(gate);
  announce({Notice::Kind::runs, gate->group()});
}

void Switchboard::stop_group(GroupId id) {
  set_peers(id, {});
  groups_.remove(id);
  announce({Notice::Kind::absent, id});
}

void Switchboard::hurry(NodeId peer) {
  for (Destination* destination : destinations_of(peer)) destination->links().hurry();
}

void Switchboard::announce(const Notice& notice) {
  for (const auto& [key, line] : lines_) {
    if (line.is_subscribed) use(*line.connection).outlet.notify(notice);
  }
}

void Switchboard::set_peers(GroupId id, std::span<const Peer> peers) {
  GroupTable::Group* const group = groups_.find(id);
  if (group == nullptr) return;
  may_have_unused_ = true;
  std::vector<Destination*> named;
  named.reserve(peers.size());
  for (const Peer& peer : peers) {
    if (find_destination(named, peer.id) != nullptr) continue;
    Destination* const destination = named.emplace_back(&destination_for(peer));
    if (find_destination(group->destinations, peer.id) != destination) destination->add(group->gate);
  }
  for (Destination* old : group->destinations) {
    if (find_destination(named, old->id()) != old) old->remove(id);
  }
  group->destinations = std::move(named);
}

Destination& Switchboard::destination_for(const Peer& peer) {
  const auto notify = [this](Connection& connection, const Notice& notice) { use(connection).outlet.notify(notice); };
  Place place(peer.id, base::without_name(peer.address));
  return destinations_.try_emplace(std::move(place), shared_, peer, notify).first->second;
}

std::vector<Destination*> Switchboard::destinations_of(NodeId peer) {
  std::vector<Destination*> found;
  for (auto at = destinations_.lower_bound({peer, {}}); at != destinations_.end() && at->first.first == peer; ++at) {
    found.push_back(&at->second);
  }
  return found;
}

// Messages.

void Switchboard::send(std::span<const Message> messages) {
  while (!messages.empty()) {
    const GroupId id = messages.front().route.group;
    std::size_t count = 1;
    while (count < messages.size() && messages[count].route.group == id) ++count;
    if (const GroupTable::Group* group = groups_.find(id)) send_of_group(*group, messages.first(count));
    messages = messages.subspan(count);
  }
}

void Switchboard::send_of_group(const GroupTable::Group& group, std::span<const Message> messages) {
  std::map<NodeId, bool> is_saturated;  // for each peer that has lost a message
  for (const Message& message : messages) {
    Connection* const connection = connection_for(group, message);
    if (connection == nullptr) continue;
    const std::string_view small = frames_.write_if_small(message);
    const std::span<const Bytes> pieces = small.empty() ? frames_.write(message) : std::span<const Bytes>();
    if (small.empty() && pieces.empty()) {
      is_saturated.try_emplace(message.route.to, false);
      continue;
    }
    Outlet& outlet = use(*connection).outlet;
    if (!(small.empty() ? outlet.send(message.route.group, pieces) : outlet.send(message.route.group, small))) {
      is_saturated[message.route.to] = true;
    }
    if (!outlet.has_full_write()) continue;
    outlet.feed();
    connection->flush();
  }
  frames_.forget();  // after each group, because the writer searches all that it remembers
  for (const auto& [peer, is_full] : is_saturated) {
    // In this order, because a leader takes any other event as the end of a saturation.
    group.gate->report(peer, PeerEvent::dropped);
    if (is_full) group.gate->report(peer, PeerEvent::saturated);
  }
}

/// Returns null if there is none, or if another shard sends the message. A reply goes to the shard that has the
/// connection of its request. If that has ended, it returns to the shard of its group.
Connection* Switchboard::connection_for(const GroupTable::Group& group, const Message& message) {
  const std::size_t own = siblings_.port.number;
  Destination* const destination = find_destination(group.destinations, message.route.to);
  PeerLinks* const links = destination == nullptr ? nullptr : &destination->links();
  if (group.gate->shard() != own) {
    Connection* const asked = port_.connection_for(message, nullptr);
    if (asked == nullptr) forwarded_[group.gate->shard()].emplace_back(message).route.exchange = 0;
    return asked;
  }
  const std::size_t shard = port_.shard_for(message, links);
  if (shard == own) return port_.connection_for(message, links);
  forwarded_[shard].push_back(message);
  return nullptr;
}

void Switchboard::finish_batch() {
  for (std::size_t shard = 0; shard < forwarded_.size(); ++shard) {
    if (!forwarded_[shard].empty()) siblings_.forward(shard, forwarded_[shard]);
    forwarded_[shard].clear();
  }
  flush();  // first, because a group may send its last messages just before it stops
  if (!std::exchange(may_have_unused_, false)) return;
  std::erase_if(destinations_, [](const auto& item) { return item.second.is_unused(); });
}

// Connections.

Switchboard::Line& Switchboard::use(Connection& connection) {
  Line& line = lines_.try_emplace(&connection, connection, groups_, queue_bytes_max_).first->second;
  if (!std::exchange(line.is_unflushed, true)) unflushed_.push_back(line.connection);
  return line;
}

void Switchboard::flush() {
  while (!unflushed_.empty()) {
    const std::shared_ptr<Connection> connection = std::move(unflushed_.back());
    unflushed_.pop_back();
    const auto found = lines_.find(connection.get());
    if (found == lines_.end()) continue;
    found->second.is_unflushed = false;
    found->second.outlet.feed();
    connection->flush();
  }
}

void Switchboard::on_open(Connection& connection) {
  if (connection.is_open()) use(connection);
  flush();
}

void Switchboard::on_writing(Connection& connection) {
  if (const auto found = lines_.find(&connection); found != lines_.end()) found->second.outlet.feed();
}

/// Reports no `dropped`. Requests are lost only with a link, and `unreachable` says that.
void Switchboard::on_close(Connection& connection) {
  auto closed = lines_.extract(&connection);
  if (closed) closed.mapped().outlet.clear();
}

void Switchboard::on_notices(Connection& connection, const Notices& notices) {
  Destination* origin = nullptr;
  for (Destination* each : destinations_of(connection.peer())) {
    if (&each->links().urgent() == &connection) origin = each;
  }
  const std::string problem = read_notices(notices, [&](const Notice& notice) {
    if (notice.kind == Notice::Kind::ask) {
      Line& line = use(connection);
      line.is_subscribed = true;
      const bool runs = groups_.find(notice.group) != nullptr;
      line.outlet.notify({runs ? Notice::Kind::runs : Notice::Kind::absent, notice.group});
    } else if (origin != nullptr) {
      origin->on_notice(notice);
    }
  });
  if (!problem.empty()) connection.end({problem, true});
  flush();
}

// Keepalives. The system answers the probes of TCP even if a process hangs, so the processes must speak themselves.

void Switchboard::schedule_keepalive() {
  const Duration interval = shared_.options.silence_max / kSilentKeepalivesMax;
  next_keepalive_.expires_after(std::max<Duration>(interval, std::chrono::milliseconds(1)));
  next_keepalive_.async_wait([this, in_use = shared_.in_use](std::error_code) {
    if (is_closed_) return;
    schedule_keepalive();
    shared_.guard([this] { send_keepalives(); });
  });
}

void Switchboard::send_keepalives() {
  probes_.remove_if([](const Probe& probe) { return probe.has_ended(); });
  for (auto& [place, destination] : destinations_) destination.on_keepalive();
  publish_outages();
  std::vector<std::pair<std::shared_ptr<Connection>, Problem>> ending;
  for (auto& [key, line] : lines_) {
    Connection& connection = *line.connection;
    if (!connection.is_open()) continue;
    line.keepalives_silent = connection.take_sign_of_life() ? 0 : line.keepalives_silent + 1;
    line.keepalives_open = std::min(line.keepalives_open + 1, Destination::kLastingKeepalives);
    if (line.keepalives_silent >= kSilentKeepalivesMax) {
      ending.emplace_back(line.connection, Problem{"it has been silent for `silence_max`"});
    } else if (line.outlet.has_lost_notices()) {
      // After the next connection, all groups are asked again.
      ending.emplace_back(line.connection, Problem{"it does not read the control frames fast enough", true});
    } else {
      // A peer that has just connected may have just started. This node is about to connect to it.
      const bool is_cut_off = line.keepalives_open == Destination::kLastingKeepalives &&
                              siblings_.outages.is_cut_off_from(connection.peer());
      use(connection).outlet.notify({is_cut_off ? Notice::Kind::cut_off : Notice::Kind::alive});
    }
  }
  for (const auto& [connection, problem] : ending) connection->end(problem);
  flush();
}

void Switchboard::publish_outages() {
  Outages::Report report;
  for (const auto& [place, destination] : destinations_) {
    bool& stays_down = report.try_emplace(place.first, true).first->second;
    stays_down = stays_down && destination.stays_down();
  }
  siblings_.outages.publish(siblings_.port.number, std::move(report));
}

}  // namespace libraft::transport
