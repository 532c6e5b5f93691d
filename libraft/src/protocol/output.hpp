// Output: what the state machines of the protocol want done. They do no input or output themselves.
#pragma once

#include "codec/rpc.hpp"
#include "protocol/marks.hpp"
#include "protocol/recovery/actions.hpp"

#include <libraft/effects.hpp>
#include <libraft/event.hpp>
#include <libraft/logger.hpp>

#include <fmt/format.h>

#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace libraft::protocol {

/// A line for the logger.
struct Report {
  LogLevel level = LogLevel::info;
  std::string text;
};

/// New kinds may be added.
using Action = std::variant<Report, Mark, StoreMetadata, Revelation, PeerRepairs, FindSnapshot, SupplyEntries,
                            SupplySnapshot, CopyGivenUp>;

struct Output {
  std::vector<Outgoing> messages;
  std::vector<Event> events;    ///< for later steps of the core
  std::vector<Action> actions;  ///< in the order in which they are due

  void send(const rpc::Rpc& rpc);
  void mark(Mark mark) { actions.emplace_back(mark); }
  template <class... Args>
  void log(LogLevel level, fmt::format_string<Args...> text, Args&&... args) {
    actions.emplace_back(Report{level, fmt::format(text, std::forward<Args>(args)...)});
  }
  void clear();
};

}  // namespace libraft::protocol
