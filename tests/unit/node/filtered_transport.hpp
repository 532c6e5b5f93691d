// A transport that loses the messages that a test chooses.
#pragma once

#include "codec/rpc_codec.hpp"
#include "node_world.hpp"

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

namespace libraft::test {

class FilteredTransport final : public Transport {
 public:
  /// Gets a message, and the address at which the sender looks for its receiver.
  using Passes = std::function<bool(const Message&, const std::string&)>;

  FilteredTransport(std::unique_ptr<Transport> inner, Passes passes)
      : inner_(std::move(inner)), passes_(std::move(passes)) {}

  [[nodiscard]] TransportLimits limits() const override { return inner_->limits(); }
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kNewestClusterVersion; }
  std::error_code start(const Identity& self, MessageSink& sink) override { return inner_->start(self, sink); }
  void stop() noexcept override { inner_->stop(); }
  void set_peers(std::span<const Peer> peers) override {
    addresses_.clear();
    for (const Peer& peer : peers) addresses_[peer.id] = peer.address;
    inner_->set_peers(peers);
  }
  void send(std::span<Message> messages) override {
    for (Message& message : messages) {
      if (passes_(message, addresses_[message.route.to])) inner_->send({&message, 1});
    }
  }

 private:
  std::unique_ptr<Transport> inner_;
  Passes passes_;
  std::map<NodeId, std::string> addresses_;
};

/// Returns true if the message has an RPC of this kind.
template <class Kind>
bool carries(const Message& message) {
  return !message.note.empty() && std::holds_alternative<Kind>(codec::unpack(message).rpc.body);
}

/// Applies from the next start of the node on.
inline void filter_by_address(Member& member, FilteredTransport::Passes passes) {
  member.wrap_transport = [passes = std::move(passes)](std::unique_ptr<Transport> inner) {
    return std::make_unique<FilteredTransport>(std::move(inner), passes);
  };
}
inline void filter(Member& member, std::function<bool(const Message&)> passes) {
  filter_by_address(
      member, [passes = std::move(passes)](const Message& message, const std::string&) { return passes(message); });
}

}  // namespace libraft::test
