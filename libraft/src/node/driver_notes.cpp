// The way of a message from the inbox to the core, and of its note to the parts beside the core.
#include "node/driver.hpp"

#include <utility>

namespace libraft::node {

void Driver::receive(Message&& message) {
  if (is_closed_) return;
  const bool has_note = !message.note.empty() && supports_notes_;
  const bool is_for_core = !has_note || !is_note_alone(message);
  if (!is_for_core) notify(core::RpcReceived{message.route.from, !is_request(message.body)});
  greeter_.on_received(message);
  if (core::awaits_voters(core_)) greeter_.ask_latecomer(message);
  address_trial_.on_received(message);
  if (has_note) take_note(message);
  if (is_for_core) deliver(MessageReceived{std::move(message)});
}

void Driver::take_note(const Message& message) {
  const Routing& route = message.route;
  auto decoded = decode_note(message.note);
  if (!decoded) ++reporter_.metrics().messages_dropped;
  const Note note = decoded ? *std::move(decoded) : Note{};
  const bool is_foreign =
      route.founder != Incarnation{} && status_.founder != Incarnation{} && route.founder != status_.founder;
  const auto* const greeting = std::get_if<Greeting>(&note);
  if (greeting != nullptr) {
    if (const auto revelation = greeter_.examine(route, *greeting)) {
      close();
      return host_.on_revelation(*revelation);
    }
    if (!is_foreign) upkeep_.see(route.from, route.from_incarnation, greeting->starts);
  }
  if (const auto* addresses = std::get_if<AddressesInUse>(&note); addresses != nullptr && !is_foreign) {
    if (auto change = address_poll_.on_answer(route.from, *addresses)) deliver(*std::move(change));
  }
  if (const auto* result = std::get_if<ForwardResult>(&note)) return submitter_.on_answer(route.from, *result);
  if (const auto* reply = std::get_if<JoinReply>(&note)) return joiner_.on_answer(route.from, *reply);
  if (const auto* offer = std::get_if<CheckpointOffer>(&note); offer != nullptr && !is_foreign) {
    return comparer_.on_answer(route, *offer);
  }
  if (!is_note_alone(message) || !is_request(message.body)) return;
  if (greeting != nullptr) {
    comparer_.on_greeted(route.from);
    return answer(route, greeter_.greeting_for(route.from));
  }
  if (is_foreign) return answer(route, Declined{});
  if (const auto* forwarded = std::get_if<Forwarded>(&note)) return submitter_.serve(route, *forwarded);
  if (const auto* wanted = std::get_if<CheckpointWanted>(&note)) return comparer_.serve(route, *wanted);
  if (const auto* wanted = std::get_if<JoinWanted>(&note)) {
    if (auto change = joiner_.serve(route, *wanted)) deliver(*std::move(change));
    return;
  }
  if (std::holds_alternative<AddressesWanted>(note)) return answer(route, AddressesInUse{addresses_.listed()});
  if (const auto* wanted = std::get_if<SnapshotWanted>(&note)) {
    if (captures_) captures_->on_fetched();
    return supplier_.serve(route, *wanted);
  }
  const auto* const wanted = std::get_if<EntriesWanted>(&note);
  if (wanted == nullptr) return answer(route, Declined{});
  const LogTerms terms{status_.log_start, core::term_runs(core_)};
  const bool leads = status_.role == Role::leader;
  // The peer may have the only copy of entries that this node has lost, so the vote waits for it.
  notify(core::PeerRepairing{route.from, route.from_incarnation, wanted->anchor});
  const auto snapshot = captures_ ? captures_->offer_for(wanted->range.first) : core::snapshot_status(core_).newest;
  supplier_.serve(route, *wanted, {terms, status_.durable, status_.loss, status_.term, leads, snapshot},
                  runtime_.now());
}

void Driver::answer(const Routing& request, const Note& note) {
  // Entries belong to the cluster that the log names, committed or not. A greeting claims only what is certain.
  const bool is_greeting = std::holds_alternative<Greeting>(note);
  sender_.submit(answer_to(request, is_greeting ? status_.founder : core_.configuration().value.founder, note));
  wake();
}

}  // namespace libraft::node
