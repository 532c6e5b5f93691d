// The conformance suite for transports. It checks every rule in transport.hpp.
#pragma once

#include <libraft/export.hpp>
#include <libraft/testkit/conformance.hpp>
#include <libraft/transport.hpp>

#include <chrono>
#include <functional>
#include <memory>
#include <vector>

namespace libraft::testkit {

/// @addtogroup test_your_service
/// @{

/// Describes the transport under test to run_transport_conformance().
struct TransportConformanceSetup {
  /// Three nodes with their addresses. Each check starts them again at the same addresses.
  std::vector<Peer> members = {};
  /// Creates a new transport for the node `self`. `members` includes `self`.
  ///
  /// The suite starts only one transport of a node at a time, except in one check that starts a second one. The second
  /// one may work or return an error.
  std::function<std::unique_ptr<Transport>(NodeId self, const std::vector<Peer>& members)> endpoint = {};
  /// Makes progress, for a transport without threads of its own. The suite calls it while it waits. May be empty.
  std::function<void()> pump = {};
  /// How long the suite waits for each expected message. A correct transport rarely needs this time.
  std::chrono::milliseconds deadline{5000};
};

/// Checks whether a transport follows the rules of libraft::Transport. Returns true if all checks pass.
///
/// ```cpp
/// TransportConformanceSetup setup;
/// setup.members = {{NodeId{1}, "127.0.0.1:7001"}, {NodeId{2}, "127.0.0.1:7002"}, {NodeId{3}, "127.0.0.1:7003"}};
/// setup.endpoint = [](NodeId self, const std::vector<Peer>& members) { return make_my_transport(self, members); };
/// run_transport_conformance(setup, report);
/// ```
///
/// The suite plays three nodes that send requests and answer each one once. It accepts transports that send single
/// messages as well as transports that return a reply as the response to its request, such as HTTP. Because a transport
/// may lose messages, the suite retries before it reports an error.
///
/// @warning If the transport blocks in `send` or `stop`, the suite does not return. Run it with a timeout.
LIBRAFT_EXPORT bool run_transport_conformance(const TransportConformanceSetup& setup, const ConformanceReport& report);

/// @}

}  // namespace libraft::testkit
