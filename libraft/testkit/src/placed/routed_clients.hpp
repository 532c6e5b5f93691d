// RoutedClients: send the commands and queries of a service to the routers of the hosts.
#pragma once

#include "checks/checked_client.hpp"
#include "placed/fleet.hpp"

#include <libraft/export.hpp>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <system_error>
#include <utility>

namespace libraft::testkit::placed {

class LIBRAFT_EXPORT RoutedClients {
 public:
  explicit RoutedClients(Fleet& fleet);

  /// Begins a request, unless the host has no router, or each ServiceClient of the group waits for a result.
  void send(SimulatedHost& through, GroupId group);
  /// Writes, and waits for the result. Returns the number of the write, or nullopt if it is not acknowledged.
  std::optional<std::uint64_t> write(SimulatedHost& through, GroupId group);
  /// In some runs, sometimes begins a few requests of an ordered client.
  void send_in_order();
  /// Ends the requests of hosts that have crashed.
  void tend();

  [[nodiscard]] std::uint64_t completed() const { return completed_; }

 private:
  struct Client {
    std::unique_ptr<ServiceClient> own;  ///< null: the functions of the Service draw the requests
    bool waits = false;
    std::optional<CheckedClient> ordered = {};
  };
  struct Request {
    GroupId group;
    Client* client = nullptr;
    const SimulatedHost* host = nullptr;
    std::uint64_t life = 0;  ///< of that host
    Operation operation;
    Bytes given;              ///< the command or query of the service
    std::uint64_t write = 0;  ///< zero for a query
  };

  [[nodiscard]] Client* idle_client(const SimulatedHost& through, GroupId group);
  /// Returns the id of the operation.
  std::uint64_t begin(SimulatedHost& through, GroupId group, Client& client, bool may_read);
  void end(std::uint64_t id, std::error_code error, const Applied& applied);

  Fleet& fleet_;
  const Service& service_;
  Random random_;
  Random order_random_;
  const GroupId ordered_group_;  // zero: this run has no ordered client
  Client ordered_;
  SimulatedHost* ordered_at_ = nullptr;
  std::uint64_t ordered_life_ = 0;                           // of that host
  std::multimap<std::pair<bool, GroupId>, Client> clients_;  // a second cluster has its own
  std::map<std::uint64_t, Request> requests_;                // by operation
  std::uint64_t operations_ = 0;
  std::uint64_t completed_ = 0;
  std::uint64_t last_acknowledged_ = 0;  // an operation
};

}  // namespace libraft::testkit::placed
