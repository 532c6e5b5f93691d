#include "run/workloads/session_misuse.hpp"

#include "protocol/envelope.hpp"

#include <libraft/error.hpp>
#include <libraft/options.hpp>
#include <libraft/status.hpp>

#include <fmt/format.h>

#include <utility>

namespace libraft::testkit {

// A service tolerates a second execution if its clients repeat commands anyway.
bool forgets_expired_clients(const Service& service, const Settings& settings) {
  return settings.clients.has_few_sessions && !service.client && settings.clients.again_ppm > 0 &&
         stream(settings.seed, Purpose::sessions, 2).chance(500000);
}

void SessionMisuse::check(const Operation& operation, std::error_code error) const {
  if (error != errc::invalid_since && error != errc::sequence_reused) return;
  fail(error == errc::invalid_since ? "iU4" : "iU5",
       fmt::format("operation {} is correct, but was refused: {}", operation.id, error.message()));
}

void SessionMisuse::follow(const Operation& operation, LogIndex index) {
  if (operation.session.empty() || !random_.chance(60000)) return;
  agenda_.in({}, [this, operation, index] { send(operation, index); });  // not inside of the node
}

void SessionMisuse::send(const Operation& operation, LogIndex index) {
  const NodeId node = any_node(random_);
  if (!cluster_.is_up(node) || !cluster_.is_up(operation.at)) return;
  const auto ignore = [](std::error_code, const Applied&) {};
  SubmitOptions options;
  options.timeout = settings_.clients.timeout;
  options.client = operation.session;
  options.sequence = operation.sequence;
  options.since = operation.since;
  const std::uint64_t kind = random_.below(5);
  if (kind == 0) {
    if (forgets_expired_ || !settings_.clients.has_few_sessions)
      simulation_.forget_expired_clients(node, settings_.clients.timeout, ignore);
    return;
  }
  if (kind < 3) {
    options.since = {index.value + (std::uint64_t{1} << 60)};
    return simulation_.submit(node, operation.command, std::move(options), ignore);
  }
  if (forgets_expired_) return;
  simulation_.submit(
      node, Bytes(std::string(operation.command.view()) + '!'), std::move(options),
      [this, id = operation.id](std::error_code error, const Applied&) {
        if (!error)
          fail("iU5", fmt::format("another command has succeeded with the sequence number of operation {}", id));
      });
}

}  // namespace libraft::testkit
