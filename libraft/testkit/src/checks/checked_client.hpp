// CheckedClient: makes the calls of an ordered client, and checks their results. SessionCheck checks the executions.
//
//   iU9  the results come in the order of the calls. A command follows all earlier requests in the log, a query sees
//        what they have seen, and nothing succeeds after a command that was refused
#pragma once

#include "node/calls/callers.hpp"
#include "simulation/watcher.hpp"

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <system_error>
#include <utility>

namespace libraft::testkit {

class CheckedClient {
 public:
  using Done = std::function<void(std::error_code, const Applied&)>;

  CheckedClient(std::shared_ptr<node::ClientHandle> handle, std::function<void(std::string)> on_violation)
      : handle_(std::move(handle)), results_(std::make_shared<Results>(Results{std::move(on_violation)})) {}

  void send(const Operation& operation, Done done);
  /// The node or host must still be in the same life.
  void close() { handle_->close(); }
  [[nodiscard]] std::uint64_t open() const { return calls_ - results_->count; }
  [[nodiscard]] bool has_failed() const { return results_->has_failed; }

 private:
  /// The open calls share it.
  struct Results {
    std::function<void(std::string)> on_violation;
    std::uint64_t count = 0;
    LogIndex seen = {};  ///< by a command or a query
    bool has_failed = false;
    bool is_refused = false;

    /// Returns what is wrong with the result, or null.
    [[nodiscard]] const char* take(std::uint64_t call, bool is_write, std::error_code error, LogIndex index);
  };

  std::shared_ptr<node::ClientHandle> handle_;
  std::shared_ptr<Results> results_;
  std::uint64_t calls_ = 0;
};

}  // namespace libraft::testkit
