#include "transport/tcp/peer_links.hpp"

#include "base/peer_address.hpp"
#include "codec/previous_wire.hpp"

#include <fmt/format.h>

#include <utility>

namespace libraft::transport {
namespace {

bool is_large(const Message& message) {
  if (message.follows_entries) return true;
  const MessageBody& body = message.body;
  // The reply returns on the same connection, and the answer to an RPC may be large.
  if (has_large_note(message) || (!message.note.empty() && is_request(body) && codec::rpc_service_of(message)))
    return true;
  const auto* append = std::get_if<AppendEntries>(&body);
  return append == nullptr ? std::holds_alternative<InstallSnapshot>(body) : !append->entries.empty();
}

}  // namespace

PeerLinks::PeerLinks(Shared& shared, const Peer& peer, std::function<void(PeerEvent)> report)
    : shared_(shared),
      peer_(peer),
      report_(std::move(report)),
      name_(shared,
            [this](bool has_changed) {
              urgent_->on_looked_up(has_changed);
              bulk_->on_looked_up(has_changed);
            }),
      urgent_(std::make_shared<Link>(shared, *this, name_, peer, Link::Use::urgent)),
      bulk_(std::make_shared<Link>(shared, *this, name_, peer, Link::Use::bulk)) {
  urgent_->start();
  bulk_->start();
  shared_.visitors->note_member(peer_.id);
}

PeerLinks::~PeerLinks() {
  shared_.visitors->forget_member(peer_.id);
  shared_.link_errors->set(peer_.id, std::nullopt);
  urgent_->stop();
  bulk_->stop();
}

Connection& PeerLinks::connection_for(const Message& message) {
  return (is_large(message) ? bulk_ : urgent_)->connection();
}

void PeerLinks::hurry() {
  urgent_->hurry();
  bulk_->hurry();
}

void PeerLinks::on_link_open() {
  if (!urgent_->connection().is_open() || !bulk_->connection().is_open()) return;
  opened_ = std::chrono::steady_clock::now();
  shared_.link_errors->set(peer_.id, std::nullopt);
  if (std::exchange(is_reachable_, true) != true) report_(PeerEvent::reachable);
  if (outage_ && !std::exchange(outage_->is_over, true)) log(LogLevel::info, "can be reached now");
}

void PeerLinks::on_link_failed(const Problem& problem) {
  shared_.link_errors->set(peer_.id, Failure{problem.is_stranger ? errc::identity_mismatch : errc::io_error,
                                             fmt::format("{}: {}", base::without_name(peer_.address), problem.text)});
  if (std::exchange(is_reachable_, false) != false) report_(PeerEvent::unreachable);
  const bool has_lasted = std::chrono::steady_clock::now() - opened_ >= kLasting;
  if (outage_ && outage_->is_over && has_lasted) outage_.reset();
  const bool is_news = !outage_ || (problem.is_refusal && problem.text != outage_->refusal);
  if (!outage_) outage_.emplace();
  if (!is_news) return;
  if (problem.is_refusal) outage_->refusal = problem.text;
  // The node itself warns about members that do not answer.
  log(problem.is_refusal ? LogLevel::warning : LogLevel::info, "cannot be reached: " + problem.text);
}

void PeerLinks::log(LogLevel level, const std::string& what) const {
  shared_.sink.log(level, fmt::format("node {} at {} {}", peer_.id.value, peer_.address, what));
}

}  // namespace libraft::transport
