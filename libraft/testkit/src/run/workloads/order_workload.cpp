#include "run/workloads/order_workload.hpp"

#include "codec/rpc_codec.hpp"
#include "protocol/envelope.hpp"
#include "simulation/node_access.hpp"
#include "simulation/simulated_network.hpp"

#include <algorithm>
#include <chrono>
#include <functional>
#include <variant>
#include <vector>

namespace libraft::testkit {
namespace {

bool forwards_first_command(const rpc::Rpc& rpc) {
  const auto is_first = [](const Bytes& entry) {
    const std::optional<protocol::Envelope> envelope = protocol::open_envelope(entry);
    return envelope && envelope->is_ordered() && envelope->stamp.sequence == 1;
  };
  const auto* const forwarded = std::get_if<rpc::Forwarded>(&rpc.body);
  return forwarded != nullptr && std::any_of(forwarded->entries.begin(), forwarded->entries.end(), is_first);
}

}  // namespace

void OrderWorkload::begin() {
  after(std::chrono::milliseconds(500) + 4 * latency_of(run_.settings), [this] {
    begin();
    send(random_.log_between(2, 16));
  });
}

void OrderWorkload::on_delivered(const Message& message) {
  if (first_command_ || message.route.from != node_ || message.note.empty()) return;
  if (!run_.settings.faults.contains(Fault::duplication)) return;
  if (forwards_first_command(codec::unpack(message).rpc)) first_command_ = message;
}

/// The short pauses put the calls into different messages, which can overtake each other.
void OrderWorkload::send(std::uint64_t count) {
  if (count == 0 || !renew_client() || !client_ || client_->open() >= 32) return;
  const Operation operation = clients_.add_ordered(node_, random_);
  client_->send(operation, std::bind_front(&Clients::on_answer, &clients_, operation.id));
  after(random_.log_between(std::chrono::microseconds(10), std::chrono::milliseconds(20)),
        [this, count] { send(count - 1); });
}

bool OrderWorkload::renew_client() {
  const bool is_alive = client_ && run_.cluster.is_up(node_) && run_.cluster.lives(node_) == life_;
  if (is_alive && !random_.chance(client_->has_failed() ? 500000 : 60000)) return true;
  if (is_alive) close_client();
  client_.reset();
  first_command_.reset();
  node_ = any_node();
  if (!run_.cluster.is_up(node_)) return false;
  life_ = run_.cluster.lives(node_);
  client_.emplace(node_of(simulation(), node_).ordered_client(run_.settings.clients.timeout),
                  std::bind_front(run_.find, "iU9"));
  return true;
}

/// Only the first command can begin a session again, because each later one waits for its predecessor. By chance alone,
/// a copy seldom stays in the network until the session is released.
void OrderWorkload::close_client() {
  client_->close();
  if (!first_command_) return;
  after(std::chrono::milliseconds(500) + 4 * latency_of(run_.settings),
        [this, message = *first_command_] { network_of(simulation()).duplicate(message); });
}

}  // namespace libraft::testkit
