// A log for people: the events and the log lines of a node, with names in place of ids.
#pragma once

#include <libraft/export.hpp>
#include <libraft/http/node_names.hpp>
#include <libraft/logger.hpp>
#include <libraft/observer.hpp>

#include <functional>
#include <memory>
#include <string>
#include <string_view>

namespace libraft::http {

/// @addtogroup http
/// @{

/// Returns an observer that logs the events of a node, such as "the leader is n2 in term 4".
///
/// If the address of a member has the form name\@host:port, the observer adds this name to `names`.
[[nodiscard]] LIBRAFT_EXPORT std::shared_ptr<Observer> event_log(std::shared_ptr<Logger> logger,
                                                                 std::shared_ptr<NodeNames> names);

/// Changes a log line, for example to name the settings of your service in place of the options of libraft. Several
/// threads may call it at the same time.
using Rewording = std::function<std::string(std::string_view line)>;

/// Returns the logger for a node that has an event_log(). It passes the lines on to `logger`, with display names in
/// place of ids. The ids must come from node_id_of(), because it replaces each number that equals one.
///
/// Lines of the level `info` get the level `debug`, because the event log reports the same events.
[[nodiscard]] LIBRAFT_EXPORT std::shared_ptr<Logger> named_logger(std::shared_ptr<Logger> logger,
                                                                  std::shared_ptr<NodeNames> names,
                                                                  Rewording reword = {});

/// @}

}  // namespace libraft::http
