#include "support/catch.hpp"
#include "support/raw_client.hpp"

#include <libraft/testkit/transport_conformance.hpp>
#include <libraft/transport/http_transport.hpp>

#include <map>
#include <string>
#include <vector>

namespace {

using libraft::NodeId;
using libraft::Peer;
using libraft::readable::test::own_address;

constexpr std::uint16_t kFirstPort = 7100;

TEST_CASE("HttpTransport passes the conformance suite of transports") {
  libraft::testkit::TransportConformanceSetup setup;
  std::map<NodeId, std::string> addresses;
  for (std::uint16_t i = 0; i < 3; ++i) {
    const NodeId id{i + 1u};
    addresses[id] = own_address() + ":" + std::to_string(kFirstPort + i);
    setup.members.push_back({id, addresses[id]});
  }
  setup.endpoint = [&addresses](NodeId self, const std::vector<Peer>&) {
    return libraft::http_transport({.listen = addresses.at(self)});
  };
  libraft::testkit::run_transport_conformance(setup, [](const libraft::testkit::ConformanceCheck& check) {
    INFO(check.name << ": " << check.detail);
    CHECK(check.passed);
  });
}

}  // namespace
