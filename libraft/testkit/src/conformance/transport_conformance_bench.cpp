#include "conformance/transport_conformance_bench.hpp"

#include <algorithm>

namespace libraft::testkit {

std::string Bench::finish() {
  for (const int number : {1, 2, 3}) stop(number);
  check_silence();
  return std::exchange(complaint_, {});
}

void Bench::complain(const std::string& what) {
  if (complaint_.find(what) != std::string::npos) return;
  if (!complaint_.empty()) complaint_ += "; ";
  complaint_ += what;
}

bool Bench::expect(bool holds, const std::string& what) {
  if (!holds) complain(what);
  return holds;
}

std::vector<Peer> Bench::peers_of(int number) const {
  std::vector<Peer> peers = setup_.members;
  peers.erase(peers.begin() + (number - 1));
  return peers;
}

Life& Bench::start(int number, ClusterId cluster) {
  stop(number);
  const NodeId id = id_of(number);
  const Identity self{cluster, {}, id, {next_incarnation_++}};
  auto& life = lives_.at(index_of(number));
  life = std::make_unique<Life>(self, setup_.endpoint(id, setup_.members), bell_);
  version_ = life->transport->newest_cluster_version();
  expect(version_ >= kOldestClusterVersion,
         "newest_cluster_version() is below kOldestClusterVersion, so no node starts with this transport");
  const std::error_code error = life->transport->start(self, life->sink);
  life->is_running = expect(!error, "start failed: " + error.message());
  if (life->is_running) life->transport->set_peers(peers_of(number));
  return *life;
}

void Bench::stop(int number) {
  auto& life = lives_.at(index_of(number));
  if (!life) return;
  life->transport->stop();
  life->sink.close();
  life->is_running = false;
  life->transport.reset();
  ended_.push_back(std::move(life));
}

/// Reports each late call once, in the check during which it was noticed.
void Bench::check_silence() {
  for (const auto& life : ended_) expect(life->sink.take_late_calls() == 0, "the sink was called after stop returned");
}

Message Bench::request(int from, int to, MessageBody body, Bytes note) {
  Routing route;
  route.cluster = kCluster;
  route.from = id_of(from);
  route.to = id_of(to);
  route.from_incarnation = life(from).identity.incarnation;
  const auto& receiver = lives_.at(index_of(to));
  if (receiver) route.to_incarnation = receiver->identity.incarnation;
  route.founder = {term_of(body) == Term{} ? next_number_ - 1 : kFirstNumber};
  Message message{route, std::move(body), std::move(note)};
  requests_.insert_or_assign(number_of(message), message);
  return message;
}

Message Bench::forbidden(Message message) {
  forbidden_.insert(number_of(message));
  return message;
}

void Bench::answer_open(int number) {
  std::vector<Message> replies;
  for (const Message& message : std::exchange(life(number).open, {})) replies.push_back(make_reply(message, version_));
  std::reverse(replies.begin(), replies.end());
  send(number, std::move(replies));
}

bool Bench::exchange(int from, int to, const MakeBody& make, const Bytes& note) {
  std::vector<std::uint64_t> numbers;
  const auto is_answered = [&] {
    return std::any_of(numbers.begin(), numbers.end(),
                       [&](std::uint64_t number) { return life(from).replies_seen.contains(number); });
  };
  // The first waits are short, because a transport that pauses before it connects again may drop requests meanwhile.
  constexpr int kShortWaits = 4;
  for (int attempt = 0; attempt < kShortWaits + kAttempts; ++attempt) {
    numbers.push_back(next_number());
    send(from, {request(from, to, make(numbers.back()), note)});
    const int share = 1 << std::max(kShortWaits - attempt, 0);
    if (wait(is_answered, setup_.deadline / share)) return true;
    if (!complaint_.empty()) return false;
  }
  complain("node " + std::to_string(from) + " received no reply from node " + std::to_string(to));
  return false;
}

bool Bench::exchange(int from, int to, RequestKind kind) {
  return exchange(from, to, [kind](std::uint64_t number) { return make_request(kind, number); });
}

bool Bench::wait(const std::function<bool()>& done, std::chrono::milliseconds timeout) {
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  constexpr int kRoundsMin = 3;  // enough for a request and its reply, even if this thread is scheduled late
  for (int round = 1;; ++round) {
    run_nodes();
    if (done()) return true;
    if (round >= kRoundsMin && std::chrono::steady_clock::now() > deadline) return false;
    if (setup_.pump) {
      setup_.pump();
    } else {
      bell_.wait();
    }
  }
}

void Bench::run_nodes() {
  for (const auto& life : lives_) {
    if (!life || !life->is_running) continue;
    for (const Message& message : life->sink.take()) take_in(*life, message);
  }
  check_silence();
}

void Bench::take_in(Life& life, const Message& message) {
  check_arrival(life, message);
  const std::uint64_t number = number_of(message);
  if (!is_request(message.body)) {
    life.replies_seen.insert(number);
    return;
  }
  life.requests_seen.insert(number);
  if (!life.answers) {
    life.open.push_back(message);
    return;
  }
  std::vector<Message> replies{make_reply(message, version_)};
  life.transport->send(replies);
}

/// Complains if the message was altered or delivered to the wrong node.
void Bench::check_arrival(const Life& life, const Message& message) {
  const std::uint64_t number = number_of(message);
  expect(message.route.to == life.identity.node, "a message was delivered to a node other than route.to");
  expect(!forbidden_.contains(number), "a message for another cluster or receiver was delivered");
  const auto sent = requests_.find(number);
  if (!expect(sent != requests_.end(), "a message arrived that nobody sent, or its term was altered")) return;
  Message original = is_request(message.body) ? sent->second : make_reply(sent->second, version_);
  original.route.exchange = message.route.exchange;  // set by the receiving transport
  expect(message.body == original.body, "the body of a message was altered");
  expect(message.note == original.note, "the note of a message was altered");
  expect(message.route == original.route, "the route of a message was altered");
}

}  // namespace libraft::testkit
