// The product inside a running node of the explored cluster: the core, and the machines beside it.
#pragma once

#include "protocol/handshake.hpp"
#include "protocol/recovery/repair_source.hpp"

#include <libraft/core.hpp>

namespace libraft::testkit::explore {

class Machines {
 public:
  struct Call {
    const NodeOptions& options;
    TimePoint now;
    protocol::Output& out;
  };

  Machines(const NodeOptions& options, const CoreStart& start, protocol::Metadata metadata);

  /// Sends the first handshakes.
  void start(const Call& call);
  /// `effects` stay empty if the event does not reach the core.
  void step(const Call& call, const Event& event, Effects& effects);
  void on_supplied(const Call& call, const Routing& route, rpc::Body reply) const;

  [[nodiscard]] const Core& core() const { return core_; }
  [[nodiscard]] const Identity& identity() const { return identity_; }

 private:
  [[nodiscard]] protocol::Context context(const Call& call) const;
  /// Returns true if the message is for the core.
  bool receive(const Call& call, const Message& message);

  Identity identity_;
  Core core_;
  CoreStatus status_;
  protocol::Handshake handshake_;
  protocol::RepairSource source_;
};

}  // namespace libraft::testkit::explore
