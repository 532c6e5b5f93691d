// The way of a message from the inbox to the core, and of its note to the parts beside the core.
#include "node/driver.hpp"

#include "base/overloaded.hpp"

#include <utility>

namespace libraft::node {

void Driver::receive(Message&& message) {
  if (is_closed_) return;
  sleep_.on_message(message);
  const protocol::Context now = context(runtime_.now());
  if (preference_.awaits_voters() && is_request(message.body)) handshake_.ask_latecomer(now, message.route.from);
  handshake_.on_message(now, message);
  carry_out_output();
  address_trial_.on_received(message);
  if (!message.note.empty() && supports_notes_) {
    take_note(message);
    if (is_note_alone(message)) return;
  }
  deliver(MessageReceived{std::move(message)});
}

void Driver::take_note(const Message& message) {
  const Routing& route = message.route;
  auto decoded = decode_note(message.note);
  if (!decoded) ++reporter_.metrics().messages_dropped;
  const Note note = decoded ? *std::move(decoded) : Note{};
  const bool is_foreign =
      route.founder != Incarnation{} && status_.founder != Incarnation{} && route.founder != status_.founder;
  const rpc::Rpc rpc{route, note, is_request(message.body), !is_note_alone(message)};
  const bool goes_on = handshake_.on_rpc(context(runtime_.now()), rpc);
  carry_out_output();
  if (!goes_on) return;
  if (const auto* addresses = std::get_if<AddressesInUse>(&note); addresses != nullptr && !is_foreign) {
    if (auto change = address_poll_.on_answer(route.from, *addresses)) deliver(*std::move(change));
  }
  if (const auto* result = std::get_if<ForwardResult>(&note)) return submitter_.on_answer(route.from, *result);
  if (const auto* reply = std::get_if<JoinReply>(&note)) return joiner_.on_answer(route.from, *reply);
  if (const auto* offer = std::get_if<CheckpointOffer>(&note); offer != nullptr && !is_foreign) {
    return comparer_.on_answer(route, *offer);
  }
  if (!is_note_alone(message) || !is_request(message.body)) return;
  if (std::holds_alternative<rpc::Handshake>(note)) {
    comparer_.on_greeted(route.from);
    return wake();
  }
  if (is_foreign) return answer(route, Declined{});
  if (const auto* forwarded = std::get_if<Forwarded>(&note)) return submitter_.serve(route, *forwarded);
  if (const auto* wanted = std::get_if<CheckpointWanted>(&note)) return comparer_.serve(route, *wanted);
  if (const auto* wanted = std::get_if<JoinWanted>(&note)) {
    if (auto change = joiner_.serve(route, *wanted)) deliver(*std::move(change));
    return;
  }
  if (std::holds_alternative<AddressesWanted>(note)) return answer(route, AddressesInUse{addresses_.listed()});
  if (!protocol::RepairSource::on_rpc(context(runtime_.now()), rpc)) return answer(route, Declined{});
  carry_out_output();
  wake();
}

/// An action may lead to another call of a machine, so the output is taken first.
void Driver::carry_out_output() {
  for (Outgoing& outgoing : output_.messages) sender_.submit(std::move(outgoing));
  output_.messages.clear();
  for (protocol::Action& action : std::exchange(output_.actions, {})) {
    std::visit(base::Overloaded{
                   [&](const protocol::Report& report) { reporter_.log(report.level, "{}", report.text); },
                   [&](Mark mark) { reporter_.marks().hit(mark); },
                   [&](protocol::StoreMetadata& store) { upkeep_.store(std::move(store.bytes)); },
                   [&](const protocol::Revelation& revelation) {
                     close();
                     host_.on_revelation(revelation);
                   },
                   [&](const protocol::PeerRepairs& peer) {
                     core_.note_repair(clock_.now(), peer.node, peer.incarnation, peer.entry);
                   },
                   [&](protocol::FindSnapshot& find) {
                     if (captures_) find.snapshot = captures_->offer_for(find.wanted.range.first);
                     repair_source_.on_found(context(runtime_.now()), find);
                     carry_out_output();
                   },
                   [&](const protocol::SupplyEntries& supply) { supplier_.serve(supply); },
                   [&](const protocol::SupplySnapshot& supply) {
                     if (captures_) captures_->on_fetched();
                     supplier_.serve(supply.route, supply.wanted);
                   },
                   [&](const protocol::CopyGivenUp& copy) { reporter_.on_copy_given_up(copy.peer, copy.entry); },
               },
               action);
  }
}

void Driver::answer(const Routing& request, const Note& note) {
  sender_.submit(answer_to(request, core_.configuration().value.founder, note));
  wake();
}

}  // namespace libraft::node
