// The log of the kvserver: one line for each event on stderr, with time, level, node and message.
//
//     2026-11-23T05:17:03.123+00:00 info n1 became leader in term 4
#pragma once

#include <libraft/http/node_names.hpp>
#include <libraft/logger.hpp>
#include <libraft/observer.hpp>

#include <memory>
#include <string>

namespace kvserver {

/// Writes lines in a thread of its own, so that a slow reader of stderr never blocks the node. If too many lines wait,
/// the oldest are dropped. The destructor writes the waiting lines.
[[nodiscard]] std::shared_ptr<libraft::Logger> make_stderr_logger(const std::string& node_id, libraft::LogLevel level);

/// The logger for the library. Passes warnings and errors on. Shows the library's info lines at level debug, because
/// make_event_log() reports the same events with names instead of ids.
[[nodiscard]] std::shared_ptr<libraft::Logger> make_library_logger(std::shared_ptr<libraft::Logger> logger,
                                                                   std::shared_ptr<libraft::readable::NodeNames> names);

/// Logs the events of a node, with names instead of ids. Learns the names of new members.
[[nodiscard]] std::shared_ptr<libraft::Observer> make_event_log(std::shared_ptr<libraft::Logger> logger,
                                                                std::shared_ptr<libraft::readable::NodeNames> names);

}  // namespace kvserver
