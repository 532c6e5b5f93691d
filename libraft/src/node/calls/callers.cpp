#include "node/calls/callers.hpp"

#include "base/memory/spares.hpp"

#include <algorithm>
#include <chrono>
#include <unordered_map>

namespace libraft::node {
namespace {

/// These bound the open calls of an ordered client, like the defaults of a node.
constexpr std::size_t kCallsOfClientMax = 65536;
constexpr std::size_t kBytesOfClientMax = 64u << 20;

}  // namespace

void ClientHandle::submit(Bytes command, Completion<Applied> done) {
  send({.kind = Call::Kind::ordered, .data = std::move(command)}, std::move(done));
}

void ClientHandle::query(std::string request, ReadOptions options, Completion<Applied> done) {
  Call call = query_call(group_, std::move(request), options);
  if (options.timeout != ReadOptions().timeout) call.wait = std::max(options.timeout, Duration(1));
  send(std::move(call), std::move(done));
}

void ClientHandle::send(Call&& call, Completion<Applied> done) {
  const std::size_t before = calls_++;
  const bool is_full = before != 0 && (before >= kCallsOfClientMax || bytes_ + call.data.size() > kBytesOfClientMax);
  if (is_full) call.data = {};
  const std::size_t bytes = call.data.size();
  bytes_ += bytes;
  call.group = group_;
  call.timeout = timeout_;
  target_({.call = std::move(call),
           .done = std::move(done),
           .client = shared_from_this(),
           .bytes = bytes,
           .exceeds_client = is_full});
}

/// The first call always fits. Otherwise, a large command would never be accepted.
bool Callers::reserve(CallRequest& request, std::size_t bytes, std::size_t bytes_max) {
  if (request.client) return true;
  const std::size_t before = bytes_.fetch_add(bytes, std::memory_order_relaxed);
  const bool fits = before == 0 || before + bytes <= bytes_max || request.call.waits_for_room();
  if (fits) request.bytes = bytes;
  if (!fits) bytes_.fetch_sub(bytes, std::memory_order_relaxed);
  return fits;
}

Calls::Open* Callers::take(CallRequest&& request, std::error_code refusal, bool is_counted) {
  ClientHandle* const client = request.client.get();
  if (!request.done) {
    if (client != nullptr && client->key_ != 0) calls_.close_client(std::exchange(client->key_, 0));
    return nullptr;
  }
  if (client != nullptr && client->key_ == 0) client->key_ = calls_.open_client(request.call.group);
  if (!refusal && request.exceeds_client) refusal = errc::overloaded;
  Calls::Open& open =
      calls_.add(std::move(request.call), request.begun_at, client != nullptr ? client->key_ : 0, refusal);
  while (waiters_.size() <= open.slot) base::borrow(waiters_).emplace_back();
  waiters_[open.slot] = {std::move(request.done), std::move(request.client), std::move(request.charge), request.bytes,
                         is_counted};
  counted_ += is_counted ? 1u : 0u;
  return &open;
}

void Callers::drop_cancelled(TimePoint commands_until, const std::function<void(Calls::Open&)>& on_dropped) {
  std::unordered_map<const ClientHandle*, std::uint64_t> awaited;  // the last call of each client that has a caller
  for (std::size_t slot = 0; slot < waiters_.size(); ++slot) {
    if (!waiters_[slot].client || waiters_[slot].done.is_cancelled()) continue;
    std::uint64_t& last = awaited[waiters_[slot].client.get()];
    last = std::max(last, calls_.at(slot).number);
  }
  for (std::size_t slot = 0; slot < waiters_.size(); ++slot) {
    if (!waiters_[slot].done.is_cancelled()) continue;
    Calls::Open& open = calls_.at(slot);
    if (open.state == Calls::State::ended) continue;
    if (is_command(open.call.kind)) {
      if (open.number < awaited[waiters_[slot].client.get()]) continue;
      open.deadline = std::min(open.deadline, commands_until);
      calls_.set_due(open, open.due_at);
    } else {
      if (on_dropped) on_dropped(open);
      calls_.end(open, errc::cancelled);
    }
  }
}

/// The room comes back first, because the caller may use it for its next call.
void Callers::answer() {
  while (Calls::Ended* const ended = calls_.next_ended()) {
    if (ended->slot >= waiters_.size() || !waiters_[ended->slot].done) continue;
    Waiter waiter = std::move(waiters_[ended->slot]);
    counted_ -= waiter.is_counted ? 1u : 0u;
    waiter.charge.reset();
    (waiter.client ? waiter.client->bytes_ : bytes_).fetch_sub(waiter.bytes, std::memory_order_relaxed);
    if (waiter.client) --waiter.client->calls_;
    if (waiter.client && ended->ends_client) waiter.client->has_ended_ = true;
    waiter.done(ended->error, std::move(ended->result));
  }
  if (calls_.size() == 0) base::recycle(waiters_);
}

NodeCallers::NodeCallers(const NodeOptions& options, std::uint64_t start)
    : Callers({.owner = {start, false, options.id},
               .pause_min = std::chrono::milliseconds(5),
               .pause_max = std::chrono::milliseconds(320),
               .since_age_max = std::chrono::seconds(10)}),
      options_(options) {}

void NodeCallers::admit(CallRequest&& request, std::error_code refusal, std::size_t others) {
  request.call.group = {};  // a node has only one
  if (!refusal) refusal = refusal_of(request, others);
  const bool is_plain = !request.client;
  if (Calls::Open* const open = take(std::move(request), refusal, is_plain)) calls().set_due(*open, kNever);
}

std::error_code NodeCallers::refusal_of(CallRequest& request, std::size_t others) {
  const Call& call = request.call;
  if (!is_command(call.kind)) return {};
  const bool is_malformed =
      call.kind == Call::Kind::release && (!call.client.empty() || !protocol::release_in(call.data));
  if (is_malformed || !has_valid_name(call)) return errc::invalid_argument;
  const std::size_t bytes = call.entry_bytes();
  if (bytes > options_.core.command_bytes_max) return errc::command_too_large;
  if (counted() + others >= options_.inbox_messages_max && !call.waits_for_room()) return errc::overloaded;
  return reserve(request, bytes, options_.inbox_bytes_max) ? std::error_code() : make_error_code(errc::overloaded);
}

void NodeCallers::on_time(TimePoint now) {
  while (Calls::Open* const open = calls().next_due(now)) {
    if (is_command(open->call.kind)) open->refusal = errc::no_leader;
    calls().end_late(*open);
  }
  answer();
}

}  // namespace libraft::node
