// OrderWorkload: an ordered client sends bursts of commands and queries to one node. Now and then it is closed, and a
// new one begins. If the network repeats messages, the first command of a closed client arrives once more.
#pragma once

#include "checks/checked_client.hpp"
#include "run/clients.hpp"
#include "run/workloads/workload.hpp"

#include <cstdint>
#include <optional>
#include <utility>

namespace libraft::testkit {

class OrderWorkload final : public Workload {
 public:
  OrderWorkload(Parts parts, Clients& clients) : Workload(std::move(parts), Purpose::order), clients_(clients) {}

  void begin() override;
  void on_delivered(const Message& message) override;

 private:
  /// Returns false if there is no client now.
  [[nodiscard]] bool renew_client();
  void close_client();
  void send(std::uint64_t count);

  Clients& clients_;
  std::optional<CheckedClient> client_;
  NodeId node_;
  std::uint64_t life_ = 0;                // of that node
  std::optional<Message> first_command_;  // of a client, on its way to the leader
};

}  // namespace libraft::testkit
