// Plays three nodes on the transport under test and collects complaints about it.
#pragma once

#include <libraft/testkit/transport_conformance.hpp>

#include "conformance/transport_conformance_messages.hpp"
#include "platform/condition.hpp"

#include <array>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace libraft::testkit {

/// Wakes the suite when a sink is called, on whatever thread that happens.
class Bell {
 public:
  void ring() {
    const std::lock_guard lock(mutex_);
    is_rung_ = true;
    rung_.notify_all();
  }
  /// Returns if ring() was called since the last wait, or after 20 ms.
  void wait() {
    std::unique_lock lock(mutex_);
    rung_.timed_wait(lock, std::chrono::milliseconds(20), [this] { return is_rung_; });
    is_rung_ = false;
  }

 private:
  std::mutex mutex_;
  platform::Condition rung_;
  bool is_rung_ = false;
};

/// The node's side of a transport: collects messages and events, and counts the calls after close().
class CollectingSink final : public MessageSink {
 public:
  explicit CollectingSink(Bell& bell) : bell_(bell) {}

  void receive(std::span<Message> messages) override {
    {
      const std::lock_guard lock(mutex_);
      if (is_closed_) ++late_calls_;
      for (Message& message : messages) inbox_.push_back(std::move(message));
    }
    bell_.ring();
  }
  void peer_changed(NodeId peer, PeerEvent event) override {
    {
      const std::lock_guard lock(mutex_);
      if (is_closed_) ++late_calls_;
      events_.emplace_back(peer, event);
    }
    bell_.ring();
  }
  void close() {
    const std::lock_guard lock(mutex_);
    is_closed_ = true;
  }
  [[nodiscard]] std::vector<Message> take() {
    const std::lock_guard lock(mutex_);
    return std::exchange(inbox_, {});
  }
  /// Calls after close(), since the last call of this function.
  [[nodiscard]] int take_late_calls() {
    const std::lock_guard lock(mutex_);
    return std::exchange(late_calls_, 0);
  }
  /// The events of `peer`, oldest first.
  [[nodiscard]] std::vector<PeerEvent> events_of(NodeId peer) const {
    const std::lock_guard lock(mutex_);
    std::vector<PeerEvent> found;
    for (const auto& event : events_) {
      if (event.first == peer) found.push_back(event.second);
    }
    return found;
  }

 private:
  Bell& bell_;
  mutable std::mutex mutex_;
  std::vector<Message> inbox_;
  std::vector<std::pair<NodeId, PeerEvent>> events_;
  bool is_closed_ = false;
  int late_calls_ = 0;
};

/// A node from start to stop, with its transport.
struct Life {
  Life(Identity self, std::unique_ptr<Transport> with, Bell& bell)
      : identity(self), transport(std::move(with)), sink(bell) {}

  Identity identity;
  std::unique_ptr<Transport> transport;
  CollectingSink sink;
  bool is_running = false;
  bool answers = true;                    ///< false: requests stay in `open`
  std::vector<Message> open;              ///< requests for answer_open()
  std::set<std::uint64_t> requests_seen;  ///< their numbers
  std::set<std::uint64_t> replies_seen;
};

class Bench {
 public:
  explicit Bench(const TransportConformanceSetup& setup) : setup_(setup) {}

  /// Stops all nodes and returns the complaints since the last call. Empty: the transport kept the rules.
  [[nodiscard]] std::string finish();
  void complain(const std::string& what);
  /// Complains if `holds` is false. Returns `holds`.
  bool expect(bool holds, const std::string& what);

  /// Starts node `number` (1 to 3) with the other two as its peers, and stops it first if it runs.
  Life& start(int number, ClusterId cluster = kCluster);
  void start_all() {
    for (const int number : {1, 2, 3}) start(number);
  }
  void stop(int number);
  [[nodiscard]] Life& life(int number) { return *lives_.at(index_of(number)); }
  [[nodiscard]] NodeId id_of(int number) const { return setup_.members.at(index_of(number)).id; }
  [[nodiscard]] std::vector<Peer> peers_of(int number) const;
  [[nodiscard]] const TransportConformanceSetup& setup() const { return setup_; }

  /// Returns the cluster version that the transports declare.
  [[nodiscard]] std::uint32_t version() const { return version_; }
  /// Returns an unused number for a request. A request without a term gets the last one.
  [[nodiscard]] std::uint64_t next_number() { return next_number_++; }
  /// Makes a request that the transport may deliver. It may also deliver the reply.
  [[nodiscard]] Message request(int from, int to, MessageBody body, Bytes note = {});
  /// Complains if the transport delivers `message` to any node. Returns the message.
  [[nodiscard]] Message forbidden(Message message);
  /// Undoes forbidden().
  void allow(const Message& message) { forbidden_.erase(number_of(message)); }
  void send(int from, std::vector<Message> messages) { life(from).transport->send(messages); }
  /// Answers the requests in `open` of the node, newest first.
  void answer_open(int number);

  using MakeBody = std::function<MessageBody(std::uint64_t number)>;
  /// Sends a request until one reply arrives. Complains and returns false if none does.
  bool exchange(int from, int to, const MakeBody& make, const Bytes& note = {});
  bool exchange(int from, int to, RequestKind kind = RequestKind::append_entries);

  /// Runs the nodes until `done` returns true or the time is over. Returns whether `done` returned true.
  bool wait(const std::function<bool()>& done, std::chrono::milliseconds timeout);
  /// The same, with the deadline of the setup.
  bool wait(const std::function<bool()>& done) { return wait(done, setup_.deadline); }

  static constexpr ClusterId kCluster{0x8000'0000'0000'00c1};
  static constexpr ClusterId kOtherCluster{0x8000'0000'0000'00c2};
  static constexpr int kAttempts = 5;

 private:
  [[nodiscard]] static std::size_t index_of(int number) { return static_cast<std::size_t>(number - 1); }
  void run_nodes();
  void take_in(Life& life, const Message& message);
  void check_arrival(const Life& life, const Message& message);
  void check_silence();

  const TransportConformanceSetup& setup_;
  Bell bell_;
  std::array<std::unique_ptr<Life>, 3> lives_;
  std::vector<std::unique_ptr<Life>> ended_;  ///< stopped nodes, whose sinks must stay silent
  std::map<std::uint64_t, Message> requests_;
  std::set<std::uint64_t> forbidden_;
  std::uint64_t next_number_ = kFirstNumber;
  std::uint32_t version_ = kOldestClusterVersion;
  std::uint64_t next_incarnation_ = 0xf000'0000'0000'0001;
  std::string complaint_;
};

}  // namespace libraft::testkit
