#include "node/inbox.hpp"

#include "base/printable.hpp"

#include <libraft/entry.hpp>
#include <libraft/error.hpp>

#include <utility>

namespace libraft::node {
namespace {

std::size_t charged_bytes(const Message& message) {
  std::size_t bytes = sizeof(Message) + message.note.size();
  if (const auto* append = std::get_if<AppendEntries>(&message.body)) {
    for (const Entry& entry : append->entries) bytes += libraft::charged_bytes(entry);
  } else if (const auto* chunk = std::get_if<InstallSnapshot>(&message.body)) {
    bytes += chunk->data.size();
  }
  return bytes;
}

/// Refused requests can be many, so they do not keep their payload.
void drop_payload(Request& request) {
  if (auto* proposal = std::get_if<ProposeRequest>(&request)) proposal->command = Bytes();
  if (auto* submission = std::get_if<CallRequest>(&request)) submission->call.data = Bytes();
  if (auto* query = std::get_if<QueryRequest>(&request)) query->query = std::string();
}

}  // namespace

std::size_t charged_bytes(const Request& request) {
  std::size_t bytes = kEntryOverheadBytes;
  if (const auto* proposal = std::get_if<ProposeRequest>(&request)) bytes += proposal->command.size();
  if (const auto* submission = std::get_if<CallRequest>(&request)) bytes += submission->call.data.size();
  if (const auto* query = std::get_if<QueryRequest>(&request)) bytes += query->query.size();
  return bytes;
}

bool must_not_be_refused(const Request& request) {
  if (const auto* any = std::get_if<CallRequest>(&request)) return any->client || any->call.waits_for_room();
  return is_one_of<ControlRequest>(request);
}

void Inbox::receive(std::span<Message> messages) {
  for (Message& message : messages) {
    const std::size_t bytes = charged_bytes(message);
    Delivery delivery(std::move(message));
    if (!deliveries_.try_put(delivery, bytes)) dropped_.fetch_add(1, std::memory_order_relaxed);
  }
  wake();
}

void Inbox::peer_changed(NodeId peer, PeerEvent event) {
  Delivery delivery(PeerNotice{peer, event});
  // These are hints: losing one costs only time.
  if (deliveries_.try_put(delivery, sizeof(PeerNotice)).begins_turn) wake();
}

void Inbox::log(LogLevel level, std::string_view line) {
  if (logger_ && logger_->is_enabled(level)) logger_->log(level, base::printable(line));
}

void Inbox::put(Request&& request) {
  std::visit([this](const auto& any) { any.done.tell_cancellation_to(cancellations_); }, request);
  const std::size_t bytes = charged_bytes(request);
  IncomingRequest incoming{std::move(request), {}};
  base::Mailbox<IncomingRequest>::Receipt receipt;
  if (must_not_be_refused(incoming.request)) {
    receipt = requests_.put(std::move(incoming));
  } else {
    if (!share_ || share_->charge(incoming.request)) receipt = requests_.try_put(incoming, bytes);
    if (!receipt) {
      // Its completion must not run inside this call, so the protocol lane ends it.
      incoming.refused = errc::overloaded;
      drop_payload(incoming.request);
      receipt = requests_.put(std::move(incoming));
    }
  }
  if (receipt.begins_turn) wake();
}

void Inbox::wake() {
  if (!is_posted_.exchange(true, std::memory_order_seq_cst)) runtime_.post(drain_);
}

}  // namespace libraft::node
