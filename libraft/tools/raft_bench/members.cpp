#include "members.hpp"

#include "counting_files.hpp"
#include "link.hpp"
#include "processes.hpp"
#include "sized_state.hpp"
#ifdef LIBRAFT_HAS_TLS
#include "certificate.hpp"
#endif

#include <libraft/storage/memory_storage.hpp>
#include <libraft/storage/wal_storage.hpp>
#include <libraft/transport/tcp_transport.hpp>
#ifdef LIBRAFT_HAS_READABLE
#include <libraft/storage/json_storage.hpp>
#include <libraft/transport/http_transport.hpp>
#endif

#include <fmt/format.h>

#include <chrono>
#include <cstdint>
#include <limits>
#include <system_error>
#include <utility>

namespace libraft::bench {

Members::Members(const Settings& settings, Board& board) : settings_(settings), board_(board) {
  for (const std::uint16_t port : free_ports(settings.nodes + (settings.transfer ? 1 : 0))) {
    peers_.push_back({{peers_.size() + 1}, fmt::format("127.0.0.1:{}", port)});
  }
#ifdef LIBRAFT_HAS_TLS
  if (settings.tls) tls_ = make_certificate(settings.folder, peers_);
#endif
}

Running Members::start(std::size_t number) const {
  const Peer& self = peers_[number];
  Running running;
  running.files = counting_files(board_.meters[number].syncs);
  Components components;
  components.storage = storage(self, *running.files);
  components.transport = transport(self);
  if (settings_.round_trip_ms > 0 || settings_.link_mbit) {
    const std::chrono::duration<double, std::milli> delay(settings_.round_trip_ms / 2);
    components.transport = behind_links(std::move(components.transport), std::chrono::duration_cast<Duration>(delay),
                                        board_.link_bytes_per_second);
  }
  components.state_machine = sized_state(settings_.state_mib);
  running.node = RaftNode::create(options(number), std::move(components)).value();
  if (const auto error = running.node->start()) {
    const auto failure = running.node->status().failure;
    throw std::system_error(error, failure ? failure->reason : "a node did not start");
  }
  // Nothing is held until a reader of its feed begins.
  if (settings_.reads_feed) static_cast<void>(running.node->hold_log({std::numeric_limits<std::uint64_t>::max()}));
  return running;
}

NodeOptions Members::options(std::size_t number) const {
  NodeOptions options;
  options.cluster = {1};
  options.id = peers_[number].id;
  if (number < settings_.nodes) {
    options.bootstrap.emplace().voters.assign(peers_.begin(),
                                              peers_.begin() + static_cast<std::ptrdiff_t>(settings_.nodes));
  }
  if (settings_.reads_feed) options.core.held_bytes_max = 1024 * kMebibyte;
  if (!settings_.has_default_snapshots()) {
    options.core.snapshot_after_entries = settings_.snapshot_entries.value_or(0);
    options.core.snapshot_after_bytes = 0;
    options.core.snapshot_growth_factor = 1;  // the least
  }
  return options;
}

std::unique_ptr<Storage> Members::storage(const Peer& self, FileSystem& files) const {
  if (settings_.storage == "memory") return memory_storage();
  const std::string folder = fmt::format("{}/node-{}", settings_.folder, self.id.value);
#ifdef LIBRAFT_HAS_READABLE
  if (settings_.storage == "json") return json_storage(folder, {.files = &files});
#endif
  return wal_storage(folder, {.files = &files});
}

std::unique_ptr<Transport> Members::transport(const Peer& self) const {
  if (settings_.transport == "local") return network_.endpoint(self.id);
#ifdef LIBRAFT_HAS_READABLE
  if (settings_.transport == "http") return http_transport({.listen = self.address});
#endif
  return tcp_transport({.listen = self.address, .tls = tls_});
}

}  // namespace libraft::bench
