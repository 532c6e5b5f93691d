// Discovery: finds the placement to which this host belongs. It greets the other hosts, and tells the Life of this host
// what they answer.
//
// The placement group begins with the first operation on any host. Its Hello makes the other hosts start their nodes,
// also one that is new or has lost its disk. Until then, a host has no such node, and sends nothing.
#pragma once

#include "placement/context.hpp"
#include "placement/life.hpp"

#include <libraft/export.hpp>

#include <atomic>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

namespace libraft::placement {

/// Any thread may call stage() and strangers().
class LIBRAFT_EXPORT Discovery {
 public:
  using Message = std::variant<host_rpc::Hello, host_rpc::Standing, host_rpc::Address>;
  struct Met {
    NodeId host;
    Incarnation placement;
    Reaction reaction = Reaction::refuse;
    bool is_listed = false;  ///< by the placement of this host
    TimePoint until;         ///< it counts as gone afterwards
  };

  explicit Discovery(const Context& context) : context_(context) {}

  void take(const Routing& route, bool is_request, const Message& message);
  void take(const routing::Hosts& hosts);
  /// A user calls the placement, and may ask for a step. Returns false if the host has taken that one already.
  [[nodiscard]] bool on_asked(const LifeStep* step);

  /// `recovery` is the step that a user has asked for.
  [[nodiscard]] std::optional<LifeStep> next_step(std::optional<LifeStep> recovery);
  void begin_round(std::optional<LifeStep> step);
  void end_step(const LifeStep& step, bool has_succeeded);
  /// The node has read the map.
  void on_read();
  /// Adds a command for each address that a host without one has told.
  void add_addresses(const ClusterMap& map, std::vector<Command>& commands);

  [[nodiscard]] Life::Stage stage() const { return stage_; }
  [[nodiscard]] bool serves() const { return life_.serves(); }
  [[nodiscard]] NodeOptions own_options() const;
  [[nodiscard]] const routing::Hosts& hosts() const { return hosts_; }
  [[nodiscard]] std::set<NodeId> unreachable() const;
  /// Returns the strangers that are there, ascending, but one that has stopped this host first.
  [[nodiscard]] std::vector<Met> strangers() const;
  /// Says why a read of the map has failed.
  [[nodiscard]] std::string obstacle(std::error_code error) const;
  /// Says why this host no longer serves.
  [[nodiscard]] Failure refusal() const;

 private:
  void publish();
  void greet();
  [[nodiscard]] host_rpc::Hello hello_for(NodeId host, const std::optional<Status>& own) const;
  [[nodiscard]] std::optional<host_rpc::Standing> standing_for(NodeId host) const;
  void on_message(const Routing& route, bool is_request, const host_rpc::Hello& hello);
  void on_message(const Routing& route, bool is_request, const host_rpc::Standing& other);
  void on_message(const Routing& route, bool is_request, const host_rpc::Address& told);
  void note_stranger(Met met);

  const Context& context_;
  Life life_{context_.setup.start};
  std::atomic<Life::Stage> stage_{life_.stage()};
  std::optional<LifeStep> step_;  // under way
  bool has_read_ = false;         // the map of its present placement
  routing::Hosts hosts_;
  TimePoint greet_at_ = TimePoint::min();
  NodeId greeted_ = context_.self;           // the last one in turn; otherwise, all would greet the same ones at once
  TimePoint open_at_ = TimePoint::min();     // a node that has failed starts again no earlier
  std::map<NodeId, std::string> addresses_;  // see add_addresses()
  mutable std::mutex strangers_mutex_;
  std::map<NodeId, Met> strangers_;  // by strangers_mutex_
};

}  // namespace libraft::placement
