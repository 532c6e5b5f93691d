#include "checks/checked_client.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace libraft::testkit {

void CheckedClient::send(const Operation& operation, Done done) {
  const bool is_write = operation.kind == Operation::Kind::write;
  auto judge = detail::make_completion<std::error_code, Applied>(
      [results = results_, call = ++calls_, id = operation.id, is_write, pass_on = std::move(done)](
          std::error_code error, const Applied& applied) {
        if (const char* const problem = results->take(call, is_write, error, applied.index))
          results->on_violation(fmt::format("operation {} of an ordered client {}", id, problem));
        pass_on(error, applied);
      });
  if (is_write) return handle_->submit(operation.command, std::move(judge));
  ReadOptions options;
  if (!operation.is_linearizable) options.consistency = Consistency::local;
  handle_->query(operation.query, options, std::move(judge));
}

const char* CheckedClient::Results::take(std::uint64_t call, bool is_write, std::error_code error, LogIndex index) {
  if (call != ++count) return "ends before an earlier one";
  if (error == errc::out_of_order) return "is not repeated";
  if (error == errc::earlier_command_failed && !has_failed) return "is refused, but no earlier one has failed";
  if (error) {
    has_failed = has_failed || (is_write ? error != errc::reply_expired : error == errc::stopped);
    is_refused = is_refused || (is_write && error != condition::outcome_unknown);
    return nullptr;
  }
  if (is_refused) return "succeeds after a command that was refused";
  if (is_write ? index <= seen : index < seen) return "precedes an earlier one in the log";
  seen = std::max(seen, index);
  return nullptr;
}

}  // namespace libraft::testkit
