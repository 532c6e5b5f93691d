// The rules of transports for notes, probes, and changing incarnations.
#include "codec/previous_wire.hpp"
#include "conformance/transport_conformance_bench.hpp"
#include "conformance/transport_conformance_messages.hpp"

#include <algorithm>
#include <array>
#include <string>
#include <vector>

namespace libraft::testkit {
namespace {

/// Makes requests of this kind, as a node sends them in a cluster of that version.
Bench::MakeBody in_wire(std::uint32_t version, const MessageBody& body) {
  Message message{{}, body};
  codec::to_wire(version, message);
  return [sent = message.body](std::uint64_t /*number*/) { return sent; };
}

Bench::MakeBody note_carrier(const Bench& bench) {
  return in_wire(bench.version(), RpcRequest{});
}

void notes_arrive_on_every_kind(Bench& bench) {
  bench.start_all();
  for (const std::string& note : {std::string(1, '\0'), std::string("text"), every_byte(), noise(100'000)}) {
    const Bytes fitting = Bytes(note).slice(0, bench.life(1).transport->limits().message_bytes_max / 2 + 1);
    for (const RequestKind kind : kAllRequestKinds) {
      const auto make = [kind](std::uint64_t number) { return make_request(kind, number); };
      bench.exchange(1, 2, make, fitting);
    }
    for (const std::uint32_t version : {kOldestClusterVersion, bench.version()}) {
      for (const RpcService service : {RpcService::node, RpcService::host})
        bench.exchange(1, 2, in_wire(version, RpcRequest{service}), fitting);
    }
  }
}

void the_largest_note_arrives(Bench& bench) {
  bench.start_all();
  bench.exchange(1, 2, note_carrier(bench), Bytes(noise(bench.life(1).transport->limits().message_bytes_max)));
}

void a_probe_is_answered(Bench& bench) {
  bench.start_all();
  for (const std::uint32_t version : {kOldestClusterVersion, bench.version()})
    bench.exchange(1, 2, in_wire(version, ProbeRequest{}));
}

void a_note_of_a_stranger_is_answered(Bench& bench) {
  bench.start_all();
  bench.life(1).transport->set_peers({});
  bench.exchange(3, 1, note_carrier(bench), Bytes("from a stranger"));
}

/// Sends several auxiliary RPCs in one call, and returns their numbers.
std::vector<std::uint64_t> send_notes(Bench& bench) {
  std::vector<std::uint64_t> numbers(std::min<std::size_t>(bench.life(1).transport->limits().in_flight_max + 4, 8));
  std::vector<Message> messages;
  for (std::uint64_t& number : numbers) {
    number = bench.next_number();
    messages.push_back(bench.request(1, 2, note_carrier(bench)(number), Bytes(std::to_string(number))));
  }
  bench.send(1, std::move(messages));
  return numbers;
}

void no_note_replaces_another(Bench& bench) {
  bench.start_all();
  bench.exchange(1, 2, note_carrier(bench), Bytes("first"));
  // A transport may lose a few. One that keeps only the newest waiting note loses most.
  for (int attempt = 0; attempt < Bench::kAttempts; ++attempt) {
    const std::vector<std::uint64_t> numbers = send_notes(bench);
    const auto are_most_answered = [&] {
      const auto is_answered = [&](std::uint64_t number) { return bench.life(1).replies_seen.contains(number); };
      const auto answered = static_cast<std::size_t>(std::count_if(numbers.begin(), numbers.end(), is_answered));
      return 3 * answered >= 2 * numbers.size();
    };
    if (bench.wait(are_most_answered)) return;
  }
  bench.complain("of several auxiliary RPCs in flight, most were never answered");
}

void open_notes_hold_up_no_vote(Bench& bench) {
  bench.start_all();
  bench.exchange(1, 2);
  bench.life(2).answers = false;
  for (int attempt = 0; attempt < Bench::kAttempts && bench.life(2).open.empty(); ++attempt) {
    send_notes(bench);
    bench.wait([&] { return !bench.life(2).open.empty(); });
  }
  bench.expect(!bench.life(2).open.empty(), "no auxiliary RPC arrived");
  bench.life(2).answers = true;  // but not those in `open`
  bench.exchange(1, 2, RequestKind::request_vote);
  bench.exchange(1, 2, [](std::uint64_t number) { return AppendEntries{{number}, {}, {}, {}, 0}; });
  bench.answer_open(2);
}

void incarnations_may_change(Bench& bench) {
  bench.start_all();
  bench.exchange(1, 2);
  for (const int node : {1, 2}) {
    bench.life(node).identity.incarnation.value ^= std::uint64_t{1} << 40;
    bench.exchange(1, 2);
    bench.exchange(2, 1, RequestKind::request_vote);
  }
}

constexpr std::array kNoteRules{
    TransportRule{"requests and replies of every kind keep their `note`, and replies their `founder`",
                  notes_arrive_on_every_kind},
    TransportRule{"an auxiliary RPC of message_bytes_max arrives, and so does its answer", the_largest_note_arrives},
    TransportRule{"a probe is delivered, and its reply returns", a_probe_is_answered},
    TransportRule{"an auxiliary RPC from a node that is not a peer is answered", a_note_of_a_stranger_is_answered},
    TransportRule{"several auxiliary RPCs may be in flight, and none replaces another", no_note_replaces_another},
    TransportRule{"votes and heartbeats pass auxiliary RPCs that wait for their answer", open_notes_hold_up_no_vote},
    TransportRule{"a running node can change its incarnation", incarnations_may_change},
};

}  // namespace

std::span<const TransportRule> transport_note_rules() {
  return kNoteRules;
}

}  // namespace libraft::testkit
