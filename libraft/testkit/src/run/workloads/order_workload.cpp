// OrderWorkload: an ordered client sends bursts of commands and queries to one node. Now and then it is closed, and a
// new one begins. If the network repeats messages, the first command of a closed client arrives once more.
#include "checks/checked_client.hpp"
#include "codec/rpc_codec.hpp"
#include "protocol/envelope.hpp"
#include "run/clients.hpp"
#include "run/workloads/workload.hpp"
#include "simulation/node_access.hpp"
#include "simulation/simulated_network.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <variant>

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

class OrderWorkload final : public Workload {
 public:
  OrderWorkload(Cluster& cluster, Clients& clients) : Workload(cluster, Purpose::order), clients_(clients) {}

  void begin() override {
    after(std::chrono::milliseconds(500) + 4 * latency_of(settings_), [this] {
      begin();
      send(random_.log_between(2, 16));
    });
  }

  void on_delivered(const Message& message) override {
    if (first_command_ || message.route.from != node_ || message.note.empty()) return;
    if (!settings_.has(Fault::duplication)) return;
    if (forwards_first_command(codec::unpack(message).rpc)) first_command_ = message;
  }

 private:
  /// Returns false if there is no client now.
  [[nodiscard]] bool renew_client() {
    const bool is_alive = client_ && cluster_.is_up(node_) && cluster_.lives(node_) == life_;
    if (is_alive && !random_.chance(client_->has_failed() ? 500000 : 60000)) return true;
    if (is_alive) close_client();
    client_.reset();
    first_command_.reset();
    node_ = any_node(random_);
    if (!cluster_.is_up(node_)) return false;
    life_ = cluster_.lives(node_);
    client_.emplace(node_of(simulation_, node_).ordered_client(settings_.clients.timeout),
                    [this](std::string sentence) { fail("iU9", std::move(sentence)); });
    return true;
  }

  /// Only the first command can begin a session again, because each later one waits for its predecessor. By chance
  /// alone, a copy seldom stays in the network until the session is released.
  void close_client() {
    client_->close();
    if (!first_command_) return;
    after(std::chrono::milliseconds(500) + 4 * latency_of(settings_),
          [this, message = *first_command_] { network_of(simulation_).duplicate(message); });
  }

  /// The short pauses put the calls into different messages, which can overtake each other.
  void send(std::uint64_t count) {
    if (count == 0 || !renew_client() || !client_ || client_->open() >= 32) return;
    const Operation operation = clients_.add_ordered(node_, random_);
    client_->send(operation, std::bind_front(&Clients::on_answer, &clients_, operation.id));
    after(random_.log_between(std::chrono::microseconds(10), std::chrono::milliseconds(20)),
          [this, count] { send(count - 1); });
  }

  Clients& clients_;
  std::optional<CheckedClient> client_;
  NodeId node_;
  std::uint64_t life_ = 0;                // of that node
  std::optional<Message> first_command_;  // of a client, on its way to the leader
};

}  // namespace

std::unique_ptr<Workload> order_workload(Cluster& cluster, Clients& clients) {
  return std::make_unique<OrderWorkload>(cluster, clients);
}

}  // namespace libraft::testkit
