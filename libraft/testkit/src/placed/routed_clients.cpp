#include "placed/routed_clients.hpp"
#include "run/cluster.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <chrono>
#include <functional>
#include <string>
#include <vector>

namespace libraft::testkit::placed {
namespace {

constexpr std::uint64_t kClientsOfGroup = 4;
constexpr std::uint32_t kReadsPpm = 250'000;

}  // namespace

RoutedClients::RoutedClients(Fleet& fleet)
    : fleet_(fleet),
      service_(fleet.stage.service),
      random_(fleet.stage.seed, static_cast<std::uint64_t>(Draws::clients)),
      order_random_(fleet.stage.seed, static_cast<std::uint64_t>(Draws::order)),
      ordered_group_{!service_.client && order_random_.below(3) == 0 ? order_random_.between(1, 3) : 0} {
  for (GroupId group{1}; group.value <= kGroups; ++group.value) {
    for (std::uint64_t id = 1; id <= kClientsOfGroup; ++id)
      clients_.emplace(std::pair(false, group), Client{service_.client ? service_.client(id) : nullptr});
    if (!fleet.neighbours.empty())
      clients_.emplace(std::pair(true, group), Client{service_.client ? service_.client(1) : nullptr});
  }
}

RoutedClients::Client* RoutedClients::idle_client(const SimulatedHost& through, GroupId group) {
  for (auto [client, last] = clients_.equal_range({is_neighbour(through.id()), group}); client != last; ++client) {
    if (!client->second.waits) return &client->second;
  }
  return nullptr;
}

void RoutedClients::send(SimulatedHost& through, GroupId group) {
  Client* const client = idle_client(through, group);
  if (client != nullptr && through.cluster() != nullptr) begin(through, group, *client, true);
}

void RoutedClients::send_in_order() {
  if (ordered_group_ == GroupId{} || order_random_.below(4) != 0) return;
  std::optional<CheckedClient>& client = ordered_.ordered;
  const bool is_alive = client && ordered_at_->cluster() != nullptr && ordered_at_->lives() == ordered_life_;
  if (!is_alive || client->has_failed() || order_random_.below(16) == 0) {
    if (is_alive) client->close();
    client.reset();
    ordered_at_ = &fleet_.host({order_random_.between(1, kHosts)});
    ordered_life_ = ordered_at_->lives();
    if (ordered_at_->cluster() == nullptr) return;
    routing::Router& router = ordered_at_->cluster()->router_of(ordered_group_);
    client.emplace(router.ordered_client(ordered_group_, std::chrono::seconds(3)), [this](std::string sentence) {
      // A client cannot know that its group has gone back.
      if (fleet_.site.watch(ordered_group_).has_one_history()) fleet_.stage.fail("iU9", std::move(sentence));
    });
  }
  for (std::uint64_t left = order_random_.between(1, 4); left > 0 && client && client->open() < 16; --left)
    begin(*ordered_at_, ordered_group_, ordered_, true);
}

std::optional<std::uint64_t> RoutedClients::write(SimulatedHost& through, GroupId group) {
  tend();
  if (!fleet_.run_until([&] { return idle_client(through, group) != nullptr; }, kPatience) ||
      through.cluster() == nullptr)
    return std::nullopt;
  const std::uint64_t number = fleet_.site.ledger.next_write();
  const std::uint64_t id = begin(through, group, *idle_client(through, group), false);
  fleet_.run_until([&] { return !requests_.contains(id) || !through.is_up(); }, kPatience);
  return last_acknowledged_ == id ? std::optional(number) : std::nullopt;
}

std::uint64_t RoutedClients::begin(SimulatedHost& through, GroupId group, Client& client, bool may_read) {
  const std::uint64_t id = ++operations_;
  Request& request = requests_[id] = {group, &client, &through, through.lives(), {}, {}};
  Operation& operation = request.operation;
  operation.id = operation.client = id;
  operation.at = through.id();
  client.waits = client.own != nullptr;
  const std::optional<std::string> query =
      may_read ? next_query(service_, client.own.get(), random_, kReadsPpm) : std::nullopt;
  if (query) {
    operation.kind = Operation::Kind::read;
    operation.is_linearizable = !client.ordered || !service_.key_value || order_random_.below(2) == 0;
    request.given = Bytes(operation.query = *query);
  } else {
    request.write = fleet_.site.ledger.begin(group, {through.id(), through.placement()});
    request.given = next_command(service_, client.own.get(), random_, id);
    operation.command = tagged_command(request.write, request.given);
  }
  if (!is_neighbour(through.id())) fleet_.site.watch(group).on_invoked(operation);
  if (client.ordered) {
    client.ordered->send(operation, std::bind_front(&RoutedClients::end, this, id));
    return id;
  }
  auto done = detail::make_completion<std::error_code, Applied>(
      [this, id](std::error_code error, const Applied& applied) { end(id, error, applied); });
  routing::Router& router = through.cluster()->router_of(group);
  query ? router.query(group, *query, {}, std::move(done))
        : router.submit(group, operation.command, {}, std::move(done));
  return id;
}

void RoutedClients::end(std::uint64_t id, std::error_code error, const Applied& applied) {
  const auto ended = requests_.extract(id);
  if (ended.empty()) return fleet_.stage.fail("iX1", fmt::format("operation {} completes twice", id));
  const Request& request = ended.mapped();
  if (fleet_.stage.on_line)
    fleet_.stage.trace(fmt::format("request {} for group {} on host {}: {}", request.write, request.group.value,
                                   request.operation.at.value,
                                   error ? error.message() : fmt::format("entry {}", applied.index.value)));
  completed_ += error ? 0u : 1u;
  if (!error) last_acknowledged_ = id;
  if (request.write != 0) fleet_.site.ledger.end(request.write, error, applied.index, request.host->placement());
  GroupWatch& watch = fleet_.site.watch(request.group);
  const bool is_watched = !is_neighbour(request.host->id());
  if (error == errc::session_expired && is_watched && watch.has_one_history())
    fleet_.stage.fail("iU10", fmt::format("operation {} has lost its session, although its host runs", id));
  // That is how a router refuses a group that no host has.
  const testkit::Outcome outcome{error == errc::invalid_argument ? errc::no_leader : error, applied};
  if (is_watched) watch.on_ended(request.operation, outcome);
  if (!std::exchange(request.client->waits, false)) return;
  const bool is_write = request.write != 0;
  const std::string objection =
      request.client->own->on_result({request.given, !is_write, true, is_write, outcome.error, applied});
  // A client cannot know that its group has gone back.
  if (!objection.empty() && is_watched && watch.has_one_history())
    fleet_.stage.fail("iR4", fmt::format("group {}: {}", request.group.value, objection));
}

void RoutedClients::tend() {
  std::vector<std::uint64_t> orphans;
  for (const auto& [id, request] : requests_) {
    if (!request.host->is_up() || request.host->lives() != request.life) orphans.push_back(id);
  }
  for (const std::uint64_t id : orphans) end(id, errc::interrupted, {});
}

}  // namespace libraft::testkit::placed
