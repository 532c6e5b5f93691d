#include "http_transport/http_transport.hpp"
#include "support/catch.hpp"
#include "support/raw_client.hpp"
#include "support/slow_build.hpp"

#include <libraft/testkit/transport_conformance.hpp>
#include <libraft/transport/http_transport.hpp>

#include <map>
#include <memory>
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
  // A sanitizer needs seconds for the JSON of the largest message.
  libraft::http::PeerTimeouts timeouts;
  if (libraft::test::kIsSlowBuild) setup.deadline = timeouts.bulk *= 4;
  setup.endpoint = [&addresses, timeouts](NodeId self, const std::vector<Peer>&) {
    return std::make_unique<libraft::http::HttpTransport>(libraft::HttpOptions{.listen = addresses.at(self)}, timeouts);
  };
  libraft::testkit::run_transport_conformance(setup, [](const libraft::testkit::ConformanceCheck& check) {
    INFO(check.name << ": " << check.detail);
    CHECK(check.passed);
  });
}

}  // namespace
