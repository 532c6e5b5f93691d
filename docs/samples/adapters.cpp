// The samples in the pages on storages, transports and TLS.
#include <libraft/codec.hpp>
#include <libraft/libraft.hpp>
#include <libraft/storage/wal_storage.hpp>
#include <libraft/testkit/storage_conformance.hpp>
#include <libraft/testkit/transport_conformance.hpp>
#include <libraft/transport/local_transport.hpp>
#include <libraft/transport/shared_tcp.hpp>
#include <libraft/transport/tcp_transport.hpp>

#include <cstdlib>
#include <iostream>
#include <memory>
#include <stdexcept>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

namespace {

using libraft::NodeId;
using libraft::Peer;
using libraft::testkit::ConformanceCheck;

[[maybe_unused]] void tune_the_storage(libraft::NodeSetup& setup) {
  // sample: wal options
  setup.make_storage = [] { return libraft::wal_storage("/var/lib/orders/raft", {.segment_bytes = 4u << 20}); };
  // end of sample
}

[[maybe_unused]] void tune_tcp(libraft::NodeSetup& setup, const libraft::TlsFiles& tls) {
  // sample: tcp options
  setup.make_transport = [tls] {
    return libraft::tcp_transport({.listen = "10.0.0.1:7000", .tls = tls, .greeting = "https://10.0.0.1:8080"});
  };
  // end of sample
}

[[maybe_unused]] void use_shared_tcp(libraft::Components& components, libraft::ClusterId cluster, NodeId self,
                                     const libraft::TlsFiles& tls, const std::shared_ptr<libraft::Logger>& logger) {
  // sample: shared tcp
  const auto endpoint = libraft::shared_tcp({.listen = "10.0.0.1:7000", .tls = tls});
  if (endpoint->start(cluster, self, logger)) throw std::runtime_error(endpoint->error_detail());
  components.transport = endpoint->transport();  // for each group
  // end of sample
}

[[maybe_unused]] void use_tls(libraft::NodeSetup& setup) {
  // sample: tls
  libraft::TlsFiles tls;
  tls.certificate = "/etc/orders/1.pem";
  tls.key = "/etc/orders/1.key";
  tls.ca = "/etc/orders/ca.pem";
  setup.tls = tls;
  // end of sample
}

// Stand for the storage and the transport of a reader.
std::unique_ptr<libraft::Storage> make_my_storage(libraft::FileSystem& files) {
  return libraft::wal_storage("data", {.files = &files, .segment_bytes = 4096});  // the simulated disk is small
}
std::unique_ptr<libraft::Transport> make_my_transport(NodeId self, const std::vector<Peer>& members) {
  return libraft::tcp_transport({.listen = members[self.value - 1].address});
}

bool has_failed = false;
// sample: report
void report(const ConformanceCheck& check) {
  std::cout << (check.passed ? "pass " : "FAIL ") << check.name << ' ' << check.detail << '\n';
  if (!check.passed) has_failed = true;
}
// end of sample

void test_the_storage() {
  // sample: storage conformance
  libraft::testkit::run_file_storage_conformance([](libraft::FileSystem& files) { return make_my_storage(files); },
                                                 report);
  // end of sample
}

void test_the_transport() {
  // sample: transport conformance
  libraft::testkit::TransportConformanceSetup setup;
  setup.members = {{{1}, "127.0.0.1:7101"}, {{2}, "127.0.0.1:7102"}, {{3}, "127.0.0.1:7103"}};
  setup.endpoint = [](NodeId self, const std::vector<Peer>& members) { return make_my_transport(self, members); };
  libraft::testkit::run_transport_conformance(setup, report);
  // end of sample
}

// sample: codec
std::string frame_of(const libraft::Message& message) {
  std::string frame;
  libraft::encode(message, frame);  // appends to the frame
  return frame;
}

libraft::Result<libraft::Message> message_in(std::string frame) {
  std::string reason;
  auto message = libraft::decode_message(libraft::Bytes(std::move(frame)), {}, &reason);
  if (!message) std::cerr << "the peer sent an invalid message: " << reason << '\n';
  return message;
}
// end of sample

void cut_a_node_off() {
  libraft::LocalNetwork network;
  auto first = network.endpoint({1});
  auto second = network.endpoint({2});

  network.disconnect(libraft::NodeId{1});  // loses all messages from and to node 1
}

}  // namespace

int main() {
  test_the_storage();
  test_the_transport();
  cut_a_node_off();
  const auto copy = message_in(frame_of(libraft::Message{}));
  const bool is_refused = !message_in("no message");
  return !has_failed && copy && is_refused ? EXIT_SUCCESS : EXIT_FAILURE;
}
