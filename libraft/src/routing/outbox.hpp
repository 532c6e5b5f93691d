// Outbox: gathers the calls and the answers of one turn of a router, so that those for one host share a message.
#pragma once

#include "routing/channel.hpp"
#include "routing/host_rpc.hpp"

#include <algorithm>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

namespace libraft::routing {

/// The router of another host that waits for an answer, or one of this host.
struct Caller {
  NodeId host;
  std::uint64_t exchange = 0;  ///< see Routing::exchange
  std::uint32_t router = 0;
  std::uint32_t version = 0;  ///< see Routing::version

  friend auto operator<=>(const Caller&, const Caller&) = default;
};

class Outbox {
 public:
  Outbox(Channel& channel, std::uint32_t router)
      : channel_(channel), router_(router), bytes_max_(std::min(kBatchBytesMax, channel.message_bytes_max())) {}

  void add(NodeId to, host_rpc::Call call) {
    const std::size_t bytes = call.data.size() + call.client.size() + kItemBytesMax;
    Batch<host_rpc::Call>& batch = calls_[to];
    if (batch.bytes + bytes > bytes_max_) send(to, batch);
    batch.items.push_back(std::move(call));
    batch.bytes += bytes;
  }
  void add(const Caller& to, host_rpc::Answer answer) {
    // The largest command must fit with its id.
    const std::size_t excess = answer.kind == host_rpc::Call::Kind::feed ? kItemBytesMax : 0;
    if (answer.result.reply.size() > channel_.message_bytes_max() + excess) {
      answer.error = is_command(answer.kind) ? errc::reply_expired : errc::message_too_large;
      answer.result = {};
    }
    const std::size_t bytes = answer.result.reply.size() + kItemBytesMax;
    Batch<host_rpc::Answer>& batch = answers_[to];
    if (batch.bytes + bytes > bytes_max_) send(to, batch);
    batch.items.push_back(std::move(answer));
    batch.bytes += bytes;
  }
  void add(const Caller& to, host_rpc::PollResult result) { poll_results_.emplace_back(to, std::move(result)); }
  /// Polls the host in this turn, also without a call.
  void poll(NodeId to, std::optional<std::uint64_t> call) {
    std::vector<std::uint64_t>& calls = polls_[to];
    if (call) calls.push_back(*call);
  }
  /// A poll and its result must not overtake the calls and answers that they are about.
  void flush(std::uint64_t time_of_polls) {
    for (auto& [to, batch] : std::exchange(answers_, {})) send(to, batch);
    for (auto& [to, result] : std::exchange(poll_results_, {})) channel_.reply(request_of(to), std::move(result));
    for (auto& [to, batch] : std::exchange(calls_, {})) send(to, batch);
    for (auto& [to, calls] : std::exchange(polls_, {})) {
      do {
        const auto first =
            calls.end() - static_cast<std::ptrdiff_t>(std::min(calls.size(), bytes_max_ / kItemBytesMax + 1));
        channel_.request(to, host_rpc::Poll{router_, time_of_polls, {first, calls.end()}});
        calls.erase(first, calls.end());
      } while (!calls.empty());
    }
  }

 private:
  /// As much as a connection writes at a time. A single item may be larger.
  static constexpr std::size_t kBatchBytesMax = 256u << 10;
  /// The encoding of an item, without its texts.
  static constexpr std::size_t kItemBytesMax = 80;

  template <class Item>
  struct Batch {
    std::vector<Item> items;
    std::size_t bytes = 0;
  };

  void send(NodeId to, Batch<host_rpc::Call>& batch) {
    if (!batch.items.empty()) channel_.request(to, host_rpc::Calls{router_, std::exchange(batch, {}).items});
  }
  void send(const Caller& to, Batch<host_rpc::Answer>& batch) {
    if (!batch.items.empty())
      channel_.reply(request_of(to), host_rpc::Answers{to.router, std::exchange(batch, {}).items});
  }
  [[nodiscard]] static Routing request_of(const Caller& caller) {
    Routing request;
    request.from = caller.host;
    request.exchange = caller.exchange;
    request.version = caller.version;
    return request;
  }

  Channel& channel_;
  const std::uint32_t router_;
  const std::size_t bytes_max_;
  std::map<NodeId, Batch<host_rpc::Call>> calls_;
  std::map<Caller, Batch<host_rpc::Answer>> answers_;
  std::map<NodeId, std::vector<std::uint64_t>> polls_;
  std::vector<std::pair<Caller, host_rpc::PollResult>> poll_results_;
};

}  // namespace libraft::routing
