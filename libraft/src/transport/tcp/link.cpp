#include "transport/tcp/link.hpp"
#include "base/peer_address.hpp"

#include <libraft/problem.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <system_error>
#include <utility>

namespace libraft::transport {
namespace {

constexpr std::chrono::milliseconds kFirstPause{20};
/// The attempts then cost almost nothing, and a peer that returns is found soon.
constexpr std::chrono::seconds kPauseMax{1};

}  // namespace

Link::Link(Shared& shared, Listener& listener, NameLookup& name, Peer peer, Use use)
    : in_use_(shared.in_use),
      shared_(shared),
      listener_(listener),
      name_(name),
      peer_(std::move(peer)),
      use_(use),
      timer_(shared.executor),
      random_(static_cast<std::minstd_rand::result_type>(shared.self.incarnation.value ^ peer_.id.value)) {}

void Link::start() {
  connection_ = std::make_shared<Connection>(shared_, *this, peer_.id);
  dial();
}

void Link::hurry() {
  if (phase_ == Phase::pausing) dial();
}

void Link::on_looked_up(bool has_changed) {
  if (phase_ == Phase::looking_up) return connect_by_name();
  if (has_changed && phase_ != Phase::idle) dial();
}

void Link::stop() {
  end_attempt();
  connection_->close();
}

void Link::end_attempt() {
  ++attempt_;
  phase_ = Phase::idle;
  timer_.cancel();
  if (race_) std::exchange(race_, nullptr)->cancel();
}

void Link::dial() try {
  end_attempt();
  const std::uint64_t attempt = attempt_;
  const auto address = split_address(base::without_name(peer_.address));
  if (!address) {
    return connection_->end({"its address must be a host and a port, such as 10.0.0.2:7000", true});
  }
  timer_.expires_after(shared_.options.silence_max);
  timer_.async_wait([self = shared_from_this(), attempt](std::error_code error) {
    if (error || attempt != self->attempt_) return;
    if (self->phase_ != Phase::looking_up) return self->connection_->end({"it does not answer"});
    self->connection_->end({"the look-up of its name is slow, and goes on. Check the name servers", true});
  });
  std::error_code is_name;
  const auto ip = asio::ip::make_address(address->host, is_name);
  if (!is_name) return connect({{ip, address->port}});
  name_.refresh(*address);
  connect_by_name();
} catch (...) {
  connection_->end({base::exception_text("an exception was thrown: "), true});
}

/// The addresses of an earlier look-up serve while the name servers are slow or down.
void Link::connect_by_name() {
  if (!name_.endpoints().empty()) return connect(name_.endpoints());
  if (!name_.is_running()) return connection_->end({"its name cannot be looked up: " + name_.problem(), true});
  phase_ = Phase::looking_up;
}

void Link::connect(std::vector<Tcp::endpoint> endpoints) {
  std::erase_if(endpoints, [this](const Tcp::endpoint& endpoint) { return !shared_.allows(endpoint.address()); });
  if (endpoints.empty()) {
    return connection_->end(
        {"messages to another machine need TLS. Set `tls`, or `allow_insecure` if the network is trusted", true});
  }
  if (!shared_.loopback.empty() && !platform::is_loopback(endpoints.front().address())) {
    const auto cause = fmt::format("listens where no other machine reaches it: {} resolves to the loopback address {}",
                                   shared_.options.listen, shared_.loopback);
    if (shared_.link_errors->set(shared_.self.node, Failure{errc::invalid_options, cause}))
      shared_.sink.log(LogLevel::warning,
                       fmt::format("this node {}. {}", cause, guide_to(ProblemKind::loopback).advice));
  }
  phase_ = Phase::connecting;
  race_ = std::make_shared<ConnectRace>(shared_.executor, in_use_, std::move(endpoints));
  race_->start([self = shared_from_this()](std::error_code error, Tcp::socket socket) {
    if (error) return self->connection_->end({error.message()});
    self->end_attempt();
    // The acknowledgements of entries arrive while the leader syncs them too. Waking a thread for them would take
    // longer than the rest of that sync.
    self->connection_->start(std::move(socket), self->use_ == Use::urgent);
  });
}

void Link::on_open(Connection&) {
  opened_ = std::chrono::steady_clock::now();
  listener_.on_link_open();
}

void Link::on_end(Connection& connection, const Problem& problem) {
  end_attempt();
  const std::uint64_t attempt = attempt_;
  const bool has_lasted = connection.was_open() && std::chrono::steady_clock::now() - opened_ >= kLasting;
  if (has_lasted) failures_ = 0;
  connection_ = std::make_shared<Connection>(shared_, *this, peer_.id);
  phase_ = Phase::pausing;
  timer_.expires_after(next_pause());
  timer_.async_wait([self = shared_from_this(), attempt](std::error_code error) {
    if (!error && attempt == self->attempt_) self->dial();
  });
  listener_.on_link_failed(problem);
}

/// Doubles the pause after each failure. The random part keeps nodes from dialling in step.
std::chrono::nanoseconds Link::next_pause() {
  constexpr int kDoublingsMax = 16;
  const Duration whole = std::min<Duration>(kFirstPause * (1 << std::min(failures_, kDoublingsMax)), kPauseMax);
  ++failures_;
  return whole / 2 + whole / 2 * static_cast<int>(random_() % 1024) / 1024;
}

}  // namespace libraft::transport
