#include "explorer/machines.hpp"

#include "codec/rpc_codec.hpp"

#include <utility>

namespace libraft::testkit::explore {

Machines::Machines(const NodeOptions& options, const CoreStart& start, protocol::Metadata metadata)
    : identity_(start.recovered.identity),
      core_(options.core, start),
      status_(core_.status()),
      handshake_(options.core, start, std::move(metadata)) {}

protocol::Context Machines::context(const Call& call) const {
  return {call.options, identity_, core_, status_, call.now, call.out};
}

void Machines::start(const Call& call) {
  handshake_.on_time(context(call));
}

void Machines::step(const Call& call, const Event& event, Effects& effects) {
  effects.clear();
  const auto* const received = std::get_if<MessageReceived>(&event);
  if (received != nullptr && !receive(call, received->message)) return;
  core_.step(call.now, event, effects);
  const CoreStatus before = std::exchange(status_, core_.status());
  for (Outgoing& outgoing : effects.messages) handshake_.attach(context(call), outgoing.message);
  handshake_.on_step(context(call), event, before);
}

bool Machines::receive(const Call& call, const Message& message) {
  const codec::Unpacked unpacked = codec::unpack(message);
  for (const rpc::Rpc& rpc : unpacked.rpcs) {
    if (!handshake_.on_rpc(context(call), rpc)) return false;
    if (rpc.is_request) protocol::RepairSource::on_rpc(context(call), rpc);
  }
  for (core::Notice& notice : std::exchange(call.out.notices, {})) {
    Effects none;
    static_cast<void>(core::step(core_, call.now, std::move(notice), none));
  }
  for (const protocol::Action& action : std::vector(call.out.actions)) {
    if (const auto* find = std::get_if<protocol::FindSnapshot>(&action)) source_.on_found(context(call), *find);
  }
  handshake_.on_message(context(call), message);
  return unpacked.is_for_core;
}

void Machines::on_supplied(const Call& call, const Routing& route, rpc::Body reply) const {
  protocol::RepairSource::on_supplied(context(call), route, std::move(reply));
}

}  // namespace libraft::testkit::explore
