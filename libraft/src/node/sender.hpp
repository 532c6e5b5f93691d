// Sender: persist, then promise. Holds each message until the write that it rests on is durable.
#pragma once

#include <libraft/configuration.hpp>
#include <libraft/core.hpp>
#include <libraft/status.hpp>
#include <libraft/transport.hpp>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

namespace libraft::node {

/// Invariant: messages in `ready_` rest on durable writes only; each message in `held_` waits for a write. Both keep
/// the order of submission.
class Sender {
 public:
  /// Gets the messages just before they leave, and may change them.
  using Route = std::function<void(std::vector<Message>&)>;

  Sender(Transport& transport, const Identity& self, Metrics& metrics, Route route = {})
      : transport_(transport),
        self_(self),
        metrics_(metrics),
        route_(std::move(route)),
        transport_version_(transport.newest_cluster_version()) {}

  /// Gives the transport the members, without this node.
  void set_peers(const Configuration& members);

  /// Lets messages use the kinds and fields of this committed version, as far as the transport carries them.
  void set_cluster_version(std::uint32_t version) { cluster_version_ = std::min(version, transport_version_); }

  void submit(Outgoing outgoing);
  void on_persisted(PersistId upto);
  /// Drops held messages of terms before `term`, and returns their number. Call it before a write that begins `term`:
  /// these messages promise something about a log that the new term may change.
  std::size_t drop_older_than(Term term);

  /// Passes the messages that are ready to the transport, in one call.
  void flush();

  [[nodiscard]] std::size_t held() const { return held_.size(); }

  /// If the disk stalls and this many messages wait, further ones are dropped. Raft repeats what still matters.
  static constexpr std::size_t kHeldMax = 65536;

 private:
  void make_ready(Message&& message);

  Transport& transport_;
  const Identity self_;
  Metrics& metrics_;
  const Route route_;
  const std::uint32_t transport_version_;
  std::uint32_t cluster_version_ = kOldestClusterVersion;
  PersistId persisted_;
  std::vector<Outgoing> held_;
  std::vector<Message> ready_;
};

}  // namespace libraft::node
