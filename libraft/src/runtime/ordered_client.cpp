#include <libraft/ordered_client.hpp>

#include "node/calls/callers.hpp"
#include "runtime/client_gate.hpp"

#include <memory>
#include <utility>

namespace libraft {

class OrderedClient::Impl {
 public:
  Impl(std::shared_ptr<node::ClientHandle> inside, std::shared_ptr<detail::ClientGate> of_owner,
       detail::HandlerQueue& queue)
      : handle(std::move(inside)), gate(std::move(of_owner)), lane(queue) {}
  /// If the owner is gone, its next start releases the session.
  ~Impl() {
    if (gate->is_inherited() || !gate->enter()) return;
    handle->close();
    gate->leave();
  }
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  const std::shared_ptr<node::ClientHandle> handle;
  const std::shared_ptr<detail::ClientGate> gate;
  detail::HandlerQueue& lane;
};

OrderedClient detail::ClientGate::client(std::shared_ptr<node::ClientHandle> handle, HandlerQueue& lane) {
  return OrderedClient(std::make_shared<OrderedClient::Impl>(std::move(handle), shared_from_this(), lane));
}

OrderedClient::Visit::Visit(const Impl& client) : gate_(*client.gate), queue_(gate_.enter() ? client.lane : gate_) {}

OrderedClient::Visit::~Visit() {
  if (&queue_ != &gate_) gate_.leave();
}

bool OrderedClient::has_ended() const {
  return impl_->gate->is_closed() || impl_->handle->has_ended();
}

void OrderedClient::begin_submit(const Impl& client, Bytes command, Completion done) {
  client.handle->submit(std::move(command), std::move(done));
}

void OrderedClient::begin_query(const Impl& client, std::string request, ReadOptions options, Completion done) {
  client.handle->query(std::move(request), options, std::move(done));
}

}  // namespace libraft
