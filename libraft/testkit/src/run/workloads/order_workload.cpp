#include "run/workloads/order_workload.hpp"

#include "simulation/node_access.hpp"

#include <chrono>
#include <functional>

namespace libraft::testkit {

void OrderWorkload::begin() {
  after(std::chrono::milliseconds(500) + 4 * latency_of(run_.settings), [this] {
    begin();
    send(random_.log_between(2, 16));
  });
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
  if (is_alive) client_->close();
  client_.reset();
  node_ = any_node();
  if (!run_.cluster.is_up(node_)) return false;
  if (simulation().status(node_).versions.cluster < kOrderClusterVersion && random_.chance(800000)) return false;
  life_ = run_.cluster.lives(node_);
  client_.emplace(node_of(simulation(), node_).sequencer(run_.settings.clients.timeout),
                  std::bind_front(run_.find, "iU9"));
  return true;
}

}  // namespace libraft::testkit
