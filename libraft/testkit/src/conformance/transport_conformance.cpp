// One function for each rule of transport.hpp.
#include <libraft/testkit/transport_conformance.hpp>

#include "codec/previous_wire.hpp"
#include "conformance/transport_conformance_bench.hpp"
#include "conformance/transport_conformance_messages.hpp"

#include <algorithm>
#include <exception>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace libraft::testkit {
namespace {

Bench::MakeBody append_with(Bytes command) {
  return [command](std::uint64_t number) { return make_append(number, command); };
}

bool is_loss(PeerEvent event) {
  return event == PeerEvent::unreachable || event == PeerEvent::dropped || event == PeerEvent::saturated;
}

bool reported_loss(Bench& bench, int node, int peer) {
  const std::vector<PeerEvent> events = bench.life(node).sink.events_of(bench.id_of(peer));
  return std::any_of(events.begin(), events.end(), is_loss);
}

/// Waits until a forbidden message that was sent earlier should have arrived. Usually, no message takes longer than two
/// exchanges on the same path. If it does, a later check reports it.
void let_pass(Bench& bench, int from, int to) {
  for (int i = 0; i < 2; ++i) bench.exchange(from, to);
}

void limits_leave_room(Bench& bench) {
  const TransportLimits limits = bench.start(1).transport->limits();
  bench.expect(limits.message_bytes_max > 0, "message_bytes_max is zero");
  bench.expect(limits.in_flight_max > 0, "in_flight_max is zero");
}

void every_kind_arrives(Bench& bench) {
  for (const RequestKind kind : kAllRequestKinds) {
    // Requests with an even number get a positive reply, the others a negative one. So send two in a row.
    for (int i = 0; i < 2; ++i) bench.exchange(1, 2, kind);
  }
}

void any_bytes_arrive(Bench& bench) {
  std::vector<std::string> payloads{"",         std::string(1, '\0'), "text",         "\xc3\xa9",
                                    "\xff\xfe", every_byte(),         "\xed\xa0\x80", "\"\\/\b\n\r\t</script>\x7f",
                                    noise(1000)};
  for (const std::string& payload : payloads) {
    bench.exchange(1, 2, append_with(Bytes(payload)));
    bench.exchange(1, 2, [&](std::uint64_t number) { return make_chunk(number, Bytes(payload)); });
  }
}

void a_heartbeat_arrives(Bench& bench) {
  bench.exchange(1, 2, [](std::uint64_t number) { return AppendEntries{{number}, {}, {}, {}, 0}; });
}

void each_reaches_the_node_it_names(Bench& bench) {
  for (const int from : {1, 2, 3}) {
    for (const int to : {1, 2, 3}) {
      if (from != to) bench.exchange(from, to);
    }
  }
}

/// Sends a request to each of the receivers in one call. Repeats those without a reply.
void send_until_answered(Bench& bench, int from, const std::vector<int>& receivers) {
  std::vector<int> missing = receivers;
  for (int attempt = 0; attempt < Bench::kAttempts && !missing.empty(); ++attempt) {
    std::vector<Message> messages;
    std::vector<std::pair<std::uint64_t, int>> waiting;
    for (const int to : missing) {
      const std::uint64_t number = bench.next_number();
      messages.push_back(bench.request(from, to, make_append(number, Bytes("one of many"))));
      waiting.emplace_back(number, to);
    }
    bench.send(from, std::move(messages));
    const auto drop_answered = [&] {
      std::erase_if(waiting, [&](const auto& item) { return bench.life(from).replies_seen.contains(item.first); });
      return waiting.empty();
    };
    bench.wait(drop_answered);
    missing.clear();
    for (const auto& [number, to] : waiting) missing.push_back(to);
  }
  bench.expect(missing.empty(), std::to_string(missing.size()) + " requests were never answered");
}

void one_send_reaches_several(Bench& bench) {
  bench.exchange(1, 2);
  send_until_answered(bench, 1, {2, 3, 2, 3, 3, 2});
  bench.send(1, {});
  bench.exchange(1, 2);
}

void many_in_flight_are_answered(Bench& bench) {
  bench.exchange(1, 2);
  const std::size_t count = std::min<std::size_t>(bench.life(1).transport->limits().in_flight_max, 256);
  send_until_answered(bench, 1, std::vector<int>(count, 2));
}

void replies_find_their_requests(Bench& bench) {
  bench.exchange(1, 2);
  bench.exchange(3, 2);
  bench.life(2).answers = false;
  for (int attempt = 0; attempt < Bench::kAttempts; ++attempt) {
    std::vector<std::uint64_t> numbers;
    for (const int from : {1, 3, 1, 3}) {
      numbers.push_back(bench.next_number());
      bench.send(from, {bench.request(from, 2, make_request(RequestKind::request_vote, numbers.back()))});
    }
    bench.wait([&] { return bench.life(2).open.size() >= numbers.size(); });
    bench.answer_open(2);
    const auto answered = [&](int from, std::size_t i) { return bench.life(from).replies_seen.contains(numbers[i]); };
    if (bench.wait([&] { return answered(1, 0) && answered(3, 1) && answered(1, 2) && answered(3, 3); })) return;
  }
  bench.complain("replies in another order than their requests did not all return");
}

void a_stranger_is_answered(Bench& bench) {
  const std::vector<Peer> only_second{bench.setup().members.at(1)};
  bench.life(1).transport->set_peers(only_second);
  for (const RequestKind kind : kAllRequestKinds) bench.exchange(3, 1, kind);
  bench.life(1).transport->set_peers({});
  bench.exchange(3, 1);
}

void the_newest_peers_count(Bench& bench) {
  bench.exchange(1, 3);
  bench.life(1).transport->set_peers({});
  const std::vector<Peer> only_third{bench.setup().members.at(2)};
  bench.life(1).transport->set_peers(only_third);
  bench.exchange(1, 3);
  bench.life(1).transport->set_peers(bench.peers_of(1));
  bench.exchange(1, 2);
  bench.exchange(1, 3);
}

void the_stated_size_arrives(Bench& bench) {
  const Bytes payload(noise(bench.life(1).transport->limits().message_bytes_max));
  bench.exchange(1, 2, append_with(payload));
  bench.exchange(1, 2, [&](std::uint64_t number) { return make_chunk(number, payload); });
  bench.exchange(1, 2, [&](std::uint64_t number) {
    constexpr std::size_t kCount = 1000;
    std::vector<Entry> entries;
    for (std::size_t i = 0; i < kCount; ++i) {
      const std::size_t share = payload.size() / kCount;
      entries.push_back({{{number + 1 + i}, {number}}, EntryKind::command, payload.slice(i * share, share)});
    }
    return AppendEntries{{number}, {{number}, {number}}, Entries(std::move(entries)), {}, 0};
  });
}

void another_cluster_is_not_heard(Bench& bench) {
  bench.exchange(1, 2);
  // A node of this cluster sends a message of another cluster.
  Message foreign = bench.request(1, 2, make_request(RequestKind::timeout_now, bench.next_number()));
  foreign.route.cluster = Bench::kOtherCluster;
  bench.send(1, {bench.forbidden(foreign)});
  let_pass(bench, 1, 2);
  // A node of another cluster has the address of a node of this cluster.
  bench.start(3, Bench::kOtherCluster);
  Message from_there = bench.request(3, 1, make_request(RequestKind::timeout_now, bench.next_number()));
  from_there.route.cluster = Bench::kOtherCluster;
  bench.send(3, {bench.forbidden(from_there)});
  const Message for_the_absent = bench.request(1, 3, make_request(RequestKind::timeout_now, bench.next_number()));
  bench.send(1, {bench.forbidden(for_the_absent)});
  let_pass(bench, 1, 2);
  let_pass(bench, 2, 1);
  // The right node is back: a transport that queued the message may deliver it now.
  bench.stop(3);
  bench.allow(for_the_absent);
  bench.start(3);
  bench.exchange(1, 3);
  bench.exchange(3, 1);
}

void another_receiver_is_not_reached(Bench& bench) {
  std::vector<Peer> mixed_up = bench.peers_of(1);
  std::swap(mixed_up.at(0).address, mixed_up.at(1).address);
  bench.life(1).transport->set_peers(mixed_up);
  // Transports that ignore addresses deliver these messages to the right nodes. No transport may deliver them to the
  // nodes at the wrong addresses.
  for (const int to : {2, 3})
    bench.send(1, {bench.request(1, to, make_request(RequestKind::timeout_now, bench.next_number()))});
  let_pass(bench, 2, 3);
  let_pass(bench, 3, 2);
  bench.life(1).transport->set_peers(bench.peers_of(1));
  bench.exchange(1, 2);
  bench.exchange(1, 3);
}

void an_unknown_node_swallows(Bench& bench) {
  Message lost = bench.request(1, 2, make_request(RequestKind::timeout_now, bench.next_number()));
  lost.route.to = {0x7777'7777'7777'7777};
  bench.send(1, {bench.forbidden(lost)});
  let_pass(bench, 1, 2);
  let_pass(bench, 1, 3);
}

void an_unasked_reply_does_no_harm(Bench& bench) {
  Message never_sent = bench.request(1, 2, make_request(RequestKind::request_vote, bench.next_number()));
  never_sent.route.exchange = 0x6666'6666'6666'6666;
  bench.send(2, {make_reply(never_sent), make_reply(never_sent)});
  never_sent.route.exchange = 0;
  bench.send(2, {make_reply(never_sent)});
  let_pass(bench, 1, 2);
  let_pass(bench, 2, 1);
}

void an_unreachable_peer_is_reported(Bench& bench) {
  bench.start(1);
  bench.start(3);
  constexpr int kCalls = 200;
  const Bytes command(noise(1024));
  for (int call = 0; call < kCalls; ++call) {
    std::vector<Message> messages;
    for (int i = 0; i < 10; ++i) messages.push_back(bench.request(1, 2, make_append(bench.next_number(), command)));
    bench.send(1, std::move(messages));
  }
  bench.exchange(1, 3);
  bench.expect(bench.wait([&] { return reported_loss(bench, 1, 2); }),
               "2000 messages were sent to a stopped node, and the transport reported neither unreachable, dropped nor "
               "saturated");
  bench.start(2);
  bench.exchange(1, 2);
  const auto is_over = [&] {
    const std::vector<PeerEvent> events = bench.life(1).sink.events_of(bench.id_of(2));
    const auto last_of = [&](PeerEvent event) { return std::find(events.rbegin(), events.rend(), event); };
    return last_of(PeerEvent::reachable) <= last_of(PeerEvent::unreachable);
  };
  bench.expect(bench.wait(is_over),
               "the transport reported unreachable, but not reachable after the peer had returned");
}

void a_silent_peer_holds_up_no_other(Bench& bench) {
  bench.life(2).answers = false;
  constexpr std::size_t kCount = 2000;
  const Bytes command(noise(1024));
  for (std::size_t i = 0; i < kCount; ++i)
    bench.send(1, {bench.request(1, 2, make_append(bench.next_number(), command))});
  bench.exchange(1, 3);
  bench.exchange(3, 1);
  // A network may lose a few messages unnoticed. If most are lost, the transport dropped them and must report it.
  const auto is_accounted_for = [&] {
    return bench.life(2).requests_seen.size() >= kCount / 2 || reported_loss(bench, 1, 2);
  };
  bench.expect(bench.wait(is_accounted_for),
               "most messages to a peer that does not reply were lost, and the transport did not report it");
  bench.life(2).answers = true;
  bench.answer_open(2);
  bench.exchange(1, 2);
}

/// Enough messages that the thread still sends when the transport stops. The bound helps if a broken transport delivers
/// messages faster than the suite can check them.
constexpr int kSendsMax = 20000;

void stop_is_final(Bench& bench) {
  for (int round = 0; round < 10; ++round) {
    bench.start(2);
    bench.exchange(1, 2);  // a transport may pause before it connects again, and drop all that the sender sends
    const std::uint64_t number = bench.next_number();
    const Message message = bench.request(1, 2, make_request(RequestKind::timeout_now, number));
    const std::jthread sender([&transport = *bench.life(1).transport, &message](const std::stop_token& done) {
      for (int i = 0; i < kSendsMax && !done.stop_requested(); ++i) {
        std::vector<Message> messages(2, message);
        transport.send(messages);
        std::this_thread::yield();
      }
    });
    const auto has_arrived = [&] { return bench.life(2).requests_seen.contains(number); };
    for (int attempt = 0; attempt < Bench::kAttempts && !has_arrived(); ++attempt) bench.wait(has_arrived);
    bench.expect(has_arrived(), "nothing arrived");
    bench.stop(2);
  }
  for (int i = 0; i < 10; ++i)
    bench.send(1, {bench.request(1, 2, make_request(RequestKind::timeout_now, bench.next_number()))});
  let_pass(bench, 1, 3);
  let_pass(bench, 3, 1);
}

void stop_may_be_repeated(Bench& bench) {
  {
    // A second transport for a running node. Its start probably fails because the address is in use.
    Bell bell;
    CollectingSink sink(bell);
    const auto second = bench.setup().endpoint(bench.id_of(1), bench.setup().members);
    const std::error_code error = second->start(bench.life(1).identity, sink);
    second->stop();
    sink.close();
    second->stop();
    bench.expect(!error || sink.take().empty(), "the sink of a transport whose start failed was called");
    bench.expect(sink.take_late_calls() == 0, "the sink was called after stop returned");
  }
  bench.life(2).transport->stop();
  bench.stop(2);
  bench.start(1);
  bench.start(2);
  bench.exchange(1, 2);
  bench.exchange(2, 1);
}

void stop_gives_open_requests_up(Bench& bench) {
  for (const int first : {1, 2}) {
    bench.start_all();
    bench.exchange(1, 2);
    bench.life(2).answers = false;
    for (int attempt = 0; attempt < Bench::kAttempts && bench.life(2).open.empty(); ++attempt) {
      bench.send(1, {bench.request(1, 2, make_request(RequestKind::pre_vote, bench.next_number()))});
      bench.wait([&] { return !bench.life(2).open.empty(); });
    }
    bench.expect(!bench.life(2).open.empty(), "no request arrived");
    bench.stop(first);
    if (first == 1) bench.answer_open(2);
    bench.stop(3 - first);
  }
}

void a_node_comes_back(Bench& bench) {
  for (int round = 0; round < 3; ++round) {
    bench.exchange(1, 2);
    bench.stop(2);
    bench.send(1, {bench.request(1, 2, make_request(RequestKind::timeout_now, bench.next_number()))});
    bench.exchange(1, 3);
    bench.start(2);
    bench.exchange(2, 1);
    bench.exchange(1, 2);
  }
}

// Notes, probes, and changing incarnations.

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
  bench.exchange(1, 2, note_carrier(bench), Bytes(noise(bench.life(1).transport->limits().message_bytes_max)));
}

void a_probe_is_answered(Bench& bench) {
  for (const std::uint32_t version : {kOldestClusterVersion, bench.version()})
    bench.exchange(1, 2, in_wire(version, ProbeRequest{}));
}

void a_note_of_a_stranger_is_answered(Bench& bench) {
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
  bench.exchange(1, 2);
  for (const int node : {1, 2}) {
    bench.life(node).identity.incarnation.value ^= std::uint64_t{1} << 40;
    bench.exchange(1, 2);
    bench.exchange(2, 1, RequestKind::request_vote);
  }
}

/// A rule and its check.
struct TransportRule {
  const char* name;
  void (*run)(Bench&);
  bool needs_all = true;  ///< false: no node runs when `run` begins
};

constexpr TransportRule kChecks[] = {
    {"limits() is not zero", limits_leave_room, false},
    {"requests and replies of every kind arrive unaltered", every_kind_arrives},
    {"payloads of any bytes arrive unaltered", any_bytes_arrive},
    {"an AppendEntries without entries arrives unaltered", a_heartbeat_arrives},
    {"a message reaches the node that route.to names, and no other", each_reaches_the_node_it_names},
    {"one call of send() may have messages for several nodes", one_send_reaches_several},
    {"in_flight_max requests may be in flight", many_in_flight_are_answered},
    {"replies may be sent in any order", replies_find_their_requests},
    {"a request from a node that is not a peer is delivered, and its reply returns", a_stranger_is_answered},
    {"set_peers() replaces the previous peers", the_newest_peers_count},
    {"messages of message_bytes_max arrive", the_stated_size_arrives},
    {"messages of another cluster are not delivered", another_cluster_is_not_heard},
    {"messages for another receiver are not delivered", another_receiver_is_not_reached},
    {"a message to an unknown node is dropped", an_unknown_node_swallows},
    {"an unexpected reply is harmless", an_unasked_reply_does_no_harm},
    {"send() to an unreachable peer does not block, and the transport reports the peer's state",
     an_unreachable_peer_is_reported, false},
    {"a peer that does not reply does not delay other peers, and the transport reports lost messages",
     a_silent_peer_holds_up_no_other},
    {"the sink is not called after stop() has returned", stop_is_final},
    {"stop() may be called twice, and after a failed start()", stop_may_be_repeated},
    {"stop() returns while requests wait for replies", stop_gives_open_requests_up, false},
    {"a node can restart with the same id and address", a_node_comes_back},
    {"requests and replies of every kind keep their `note`, and replies their `founder`", notes_arrive_on_every_kind},
    {"an auxiliary RPC of message_bytes_max arrives, and so does its answer", the_largest_note_arrives},
    {"a probe is delivered, and its reply returns", a_probe_is_answered},
    {"an auxiliary RPC from a node that is not a peer is answered", a_note_of_a_stranger_is_answered},
    {"several auxiliary RPCs may be in flight, and none replaces another", no_note_replaces_another},
    {"votes and heartbeats pass auxiliary RPCs that wait for their answer", open_notes_hold_up_no_vote},
    {"a running node can change its incarnation", incarnations_may_change},
};

ConformanceCheck run(const TransportRule& check, Bench& bench) {
  try {
    if (check.needs_all) bench.start_all();
    check.run(bench);
  } catch (const std::exception& error) {
    bench.complain(std::string("an exception came out: ") + error.what());
  }
  const std::string complaint = bench.finish();
  return {check.name, complaint.empty(), complaint};
}

}  // namespace

bool run_transport_conformance(const TransportConformanceSetup& setup, const ConformanceReport& report) {
  Bench bench(setup);
  bool all_passed = true;
  for (const TransportRule& rule : kChecks) {
    const ConformanceCheck result = run(rule, bench);
    all_passed = all_passed && result.passed;
    report(result);
  }
  return all_passed;
}

}  // namespace libraft::testkit
