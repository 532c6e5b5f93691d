#include "run/clients.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>
#include <libraft/options.hpp>
#include <libraft/status.hpp>

#include <algorithm>
#include <utility>

namespace libraft::testkit {

using std::chrono::milliseconds;

Clients::Clients(Cluster& cluster, std::vector<Watcher*> watchers)
    : Part(cluster), watchers_(std::move(watchers)), preferred_(cluster.ids()) {
  for (std::uint64_t id = 1; id <= load_.count; ++id) {
    clients_.push_back({id, stream(settings_.seed, Purpose::client, id), {}, {}, {}, {}, {}, false});
    if (service_.client) clients_.back().own = service_.client(id);
  }
}

void Clients::begin() {
  is_stopped_ = false;
  for (std::size_t i = 0; i < clients_.size(); ++i) {
    Client& client = clients_[i];
    client.target = anybody(client.random);
    client.due = agenda_.now() + client.random.between(Duration(1), load_.interval);
    agenda_.at(client.due, [this, i] { invoke(i); });
  }
}

// A client that is late starts its next operation at once.
void Clients::next(std::size_t index) {
  Client& client = clients_[index];
  const TimePoint soonest = std::max(client.not_before, agenda_.now() + milliseconds(1));
  agenda_.at(std::max(client.due, soonest), [this, index] { invoke(index); });
}

void Clients::invoke(std::size_t index) {
  if (is_stopped_) return;
  Client& client = clients_[index];
  if (client.random.chance(load_.wrong_node_ppm)) client.target = anybody(client.random);
  if (!cluster_.is_up(client.target)) {  // connection refused
    client.target = anybody(client.random);
    agenda_.in(client.random.between(milliseconds(5), load_.retry_max), [this, index] { invoke(index); });
    return;
  }
  const Operation operation = draw(client);
  client.waits_for = operation.id;
  requests_[operation.id] = {index, operation, agenda_.now()};
  for (Watcher* watcher : watchers_) watcher->on_invoked(operation);
  agenda_.in(load_.patience, [this, index, id = operation.id] {
    if (clients_[index].waits_for == id) give_up(index, id);
  });
  send(operation);
}

Operation Clients::add_ordered(NodeId at, Random& random) {
  Operation operation;
  operation.id = ++operations_;
  operation.client = load_.count + 1;
  operation.at = at;
  if (auto query = next_query(service_, nullptr, random, 150000)) {
    operation.kind = Operation::Kind::read;
    operation.query = *std::move(query);
    operation.is_linearizable = !random.chance(load_.local_ppm);
  } else {
    operation.command = service_.command(random, operation.id);
    operation.is_submitted = true;
  }
  requests_[operation.id] = {0, operation, agenda_.now()};  // no client waits for it
  for (Watcher* watcher : watchers_) watcher->on_invoked(operation);
  return operation;
}

Operation Clients::draw(Client& client) {
  Operation operation = client.unsettled ? *client.to_repeat : Operation{};
  operation.id = ++operations_;
  operation.client = client.id;
  operation.at = client.target;
  if (client.unsettled) {
    operation.is_repeat = true;
    return operation;
  }
  const bool may_read = !writes_after_;
  if (auto query = may_read ? next_query(service_, client.own.get(), client.random, load_.reads_ppm) : std::nullopt) {
    operation.kind = Operation::Kind::read;
    operation.query = *std::move(query);
    operation.is_linearizable = !client.random.chance(load_.local_ppm);
  } else if (may_read && client.random.chance(load_.index_ppm)) {
    operation.kind = Operation::Kind::read_index;
    operation.is_linearizable = true;
  } else if (client.own) {
    // A repeat takes the place of a new command, and the client must not draw a command that is never sent.
    draw_submission(client, operation);
    if (operation.is_repeat) return operation;
    operation.command = client.own->command(client.random, operation.id);
    if (!operation.session.empty()) client.to_repeat = operation;
    return operation;
  } else if (client.again && client.random.chance(load_.again_ppm)) {
    operation.command = *std::exchange(client.again, std::nullopt);
  } else {
    operation.command = service_.command(client.random, operation.id);
  }
  if (operation.kind == Operation::Kind::write) draw_submission(client, operation);
  if (operation.is_linearizable && client.random.chance(load_.spread_ppm)) {
    const NodeId other = anybody(client.random);
    if (cluster_.is_up(other)) operation.at = other;
  }
  return operation;
}

void Clients::draw_submission(Client& client, Operation& operation) {
  Random& random = client.random;
  if (!service_.uses_submit || load_.submit_ppm == 0 || !random.chance(load_.submit_ppm)) return;
  const NodeId node = anybody(random);
  if (!cluster_.is_up(node)) return;
  const bool can_succeed = simulation_.status(node).leader.has_value();
  if (must_progress_ ? !can_succeed || load_.has_few_sessions : !can_succeed && random.chance(800000)) return;
  operation.at = node;
  operation.is_submitted = true;
  if (!random.chance(load_.session_ppm)) return;
  if (client.to_repeat && !writes_after_ && random.chance(400000)) {
    const std::uint64_t id = operation.id;
    operation = *client.to_repeat;
    operation.id = id;
    operation.at = node;
    operation.is_repeat = true;
    return;
  }
  if (random.chance(load_.has_few_sessions ? 200000 : 10000)) {
    ++client.generation;
    client.sequence = 0;
  }
  operation.session = fmt::format("{}.{}", client.id, client.generation);
  operation.sequence = ++client.sequence;
  if (random.chance(500000)) operation.since = acknowledged_;
  client.to_repeat = operation;
}

void Clients::send(const Operation& operation) {
  const auto done = [this, id = operation.id](std::error_code error, Applied applied) {
    on_answer(id, error, std::move(applied));
  };
  if (operation.is_submitted) {
    SubmitOptions options;
    options.timeout = load_.timeout;
    options.client = operation.session;
    options.sequence = operation.sequence;
    options.since = operation.since;
    return simulation_.submit(operation.at, operation.command, std::move(options), done);
  }
  if (operation.kind == Operation::Kind::write) {
    ProposeOptions options;
    options.timeout = load_.timeout;
    return simulation_.propose(operation.at, operation.command, std::move(options), done);
  }
  ReadOptions options;
  options.timeout = load_.timeout;
  options.consistency = operation.is_linearizable ? Consistency::linearizable : Consistency::local;
  if (operation.kind == Operation::Kind::read) return simulation_.query(operation.at, operation.query, options, done);
  simulation_.read_index(operation.at, options, [done](std::error_code error, LogIndex index) {
    Applied applied;
    applied.index = index;
    done(error, std::move(applied));
  });
}

void Clients::on_answer(std::uint64_t id, std::error_code error, Applied applied) {
  const auto found = requests_.find(id);
  if (found == requests_.end())
    return fail("iX1", fmt::format("operation {} completed twice, or after its node had crashed", id));
  const Request request = std::move(found->second);
  requests_.erase(found);
  if (!error && writes_after_ && id > *writes_after_) writes_after_.reset();
  if (!error) acknowledged_ = std::max(acknowledged_, applied.index);
  if (error == errc::session_expired && !load_.has_few_sessions)
    fail("iX1", fmt::format("the session of operation {} has expired, although the table has room", id));
  const Outcome outcome{error, std::move(applied)};
  misuse_.check(request.operation, error);
  if (!error && !is_stopped_ && !must_progress_) misuse_.follow(request.operation, outcome.applied.index);
  for (Watcher* watcher : watchers_) watcher->on_ended(request.operation, outcome);
  if (clients_[request.client].waits_for != id) return;
  tell(request.client, request.operation, outcome);
  go_on(request.client, request.operation, error);
}

void Clients::give_up(std::size_t index, std::uint64_t id) {
  const Operation operation = requests_.at(id).operation;
  for (Watcher* watcher : watchers_) watcher->on_given_up(operation);
  tell(index, operation, {errc::timeout, {}});
  go_on(index, operation, errc::timeout);
}

void Clients::tell(std::size_t index, const Operation& operation, const Outcome& outcome) {
  constexpr int kRepeatsMax = 3;
  Client& client = clients_[index];
  if (!client.own || operation.kind == Operation::Kind::read_index) return;
  if (operation.is_repeat && !client.unsettled) return;  // the client has had its result
  std::error_code error = outcome.error;
  if (error && !operation.session.empty()) {
    // The refusal of a repeat says nothing about the first attempt.
    if (client.unsettled && error == condition::retry_safe) error = client.unsettled;
    const bool is_final = error == errc::session_expired || error == errc::reply_expired;
    if (error == condition::retry_safe) {
      client.to_repeat.reset();  // a repeat would execute what the client takes for refused
    } else if (!is_final && !must_progress_ && client.repeats++ < kRepeatsMax) {
      client.unsettled = error;
      return;
    }
  }
  client.unsettled = {};
  client.repeats = 0;
  const bool is_query = operation.kind == Operation::Kind::read;
  ClientResult result{is_query ? Bytes(operation.query) : operation.command,
                      is_query,
                      !is_query || operation.is_linearizable,
                      operation.is_submitted,
                      error,
                      outcome.applied};
  // Not inside of the node, which must not see an exception of the client.
  agenda_.in({}, [this, index, id = operation.id, result = std::move(result)] {
    const std::string sentence = clients_[index].own->on_result(result);
    if (!sentence.empty()) fail("iR4", fmt::format("client {}, operation {}: {}", clients_[index].id, id, sentence));
  });
}

void Clients::go_on(std::size_t index, const Operation& operation, std::error_code error) {
  Client& client = clients_[index];
  client.waits_for.reset();
  if (!error) {
    ++completed_;
    client.has_progressed = true;
    client.due += load_.interval;
  } else {
    if (operation.kind == Operation::Kind::write) client.again = operation.command;
    if (operation.at == client.target) follow_hint(client, error);
    client.not_before = agenda_.now() + client.random.between(milliseconds(5), load_.retry_max);
    if (!load_.keeps_pace) client.due = std::max(client.due, client.not_before);
  }
  next(index);
}

void Clients::follow_hint(Client& client, std::error_code error) {
  const NodeId asked = client.target;
  client.target = anybody(client.random);
  if (error != condition::redirect || !cluster_.is_up(asked)) return;
  if (const auto leader = simulation_.status(asked).leader) client.target = *leader;
}

void Clients::on_crash(NodeId node) {
  std::vector<std::uint64_t> lost;
  for (const auto& [id, request] : requests_) {
    if (request.operation.at == node) lost.push_back(id);
  }
  for (const std::uint64_t id : lost) on_answer(id, errc::interrupted, {});
}

TimePoint Clients::oldest_at(const std::set<NodeId>& nodes) const {
  for (const auto& [id, request] : requests_) {
    if (nodes.contains(request.operation.at)) return request.begun;
  }
  return kNever;
}

std::string Clients::oldest_request() const {
  if (requests_.empty()) return "none";
  const auto& [id, request] = *requests_.begin();
  return fmt::format("operation {} of client {} at node {}, begun at {:.6f} s", id, request.operation.client,
                     request.operation.at.value, static_cast<double>((request.begun - TimePoint{}).count()) / 1e9);
}

bool Clients::have_all_progressed() const {
  const auto has_progressed = [](const Client& client) { return client.has_progressed; };
  return !writes_after_ && std::all_of(clients_.begin(), clients_.end(), has_progressed);
}

void Clients::forget_progress() {
  writes_after_ = operations_;
  for (Client& client : clients_) client.has_progressed = false;
}

}  // namespace libraft::testkit
