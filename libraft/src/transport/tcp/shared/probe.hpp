// Probe: connects to an address in order to learn who answers there.
#pragma once

#include "base/expected.hpp"
#include "transport/tcp/link.hpp"

#include <libraft/error.hpp>

#include <functional>
#include <memory>
#include <utility>

namespace libraft::transport {

/// Reports the result of its first attempt; see ShardedTcp::probe. Use it on the executor only.
class Probe final : public Link::Listener {
 public:
  using Done = std::function<void(Expected<>)>;

  Probe(Shared& shared, const Peer& peer, Done done)
      : done_(std::move(done)),
        name_(shared, [this](bool has_changed) { link_->on_looked_up(has_changed); }),
        link_(std::make_shared<Link>(shared, *this, name_, peer, Link::Use::urgent)) {
    link_->start();
  }
  ~Probe() { link_->stop(); }
  Probe(const Probe&) = delete;
  Probe& operator=(const Probe&) = delete;

  [[nodiscard]] bool has_ended() const { return !done_; }

 private:
  void on_link_open() override { end({}); }
  void on_link_failed(const Problem& problem) override {
    end(failed(problem.is_stranger ? errc::identity_mismatch : errc::timeout, problem.is_refusal ? problem.text : ""));
  }
  void end(Expected<> outcome) {
    if (const Done done = std::exchange(done_, nullptr)) done(std::move(outcome));
  }

  Done done_;
  NameLookup name_;
  const std::shared_ptr<Link> link_;
};

}  // namespace libraft::transport
