// Visitors: the connections that other nodes have made to a port, on whichever strand they run.
#pragma once

#include "transport/tcp/address.hpp"

#include <libraft/types.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>

namespace libraft::transport {

/// Thread-safe.
class Visitors {
 public:
  /// Returns false if there are `count_max` connections already.
  [[nodiscard]] bool add(std::uint64_t number, std::size_t count_max) {
    const std::lock_guard lock(mutex_);
    return visitors_.size() < count_max && visitors_.try_emplace(number).second;
  }
  void remove(std::uint64_t number) {
    const std::lock_guard lock(mutex_);
    visitors_.erase(number);
  }

  /// The connection has said hello. If it is the first one of its incarnation, returns the address of a connection with
  /// the same id and another incarnation.
  [[nodiscard]] std::optional<Tcp::endpoint> identify(std::uint64_t number, NodeId peer, Incarnation incarnation,
                                                      const Tcp::endpoint& remote) {
    const std::lock_guard lock(mutex_);
    std::optional<Tcp::endpoint> other;
    bool is_first = true;
    for (const auto& [each, visitor] : visitors_) {
      if (visitor.peer != peer) continue;
      is_first = is_first && visitor.incarnation != incarnation;
      other = visitor.remote;
    }
    visitors_[number] = {peer, incarnation, remote};
    return is_first ? other : std::nullopt;
  }

 private:
  struct Visitor {
    NodeId peer;  ///< zero before its hello
    Incarnation incarnation;
    Tcp::endpoint remote;
  };

  std::mutex mutex_;
  std::map<std::uint64_t, Visitor> visitors_;  // by mutex_
};

}  // namespace libraft::transport
