// Submissions: the calls of submit() that have not ended. protocol::Forwarding decides what happens to them.
#pragma once

#include "base/memory/queue.hpp"
#include "node/request.hpp"
#include "protocol/forwarding.hpp"

#include <cstddef>
#include <cstdint>
#include <system_error>
#include <utility>
#include <vector>

namespace libraft::node {

/// Protocol lane only. Invariant: the first element of `calls_` is open.
class Submissions {
 public:
  explicit Submissions(const NodeOptions& options) : options_(options) {}

  /// Takes a call, or refuses it. `others` is the number of the requests of other kinds.
  void take(SubmitRequest&& request, std::size_t others);
  [[nodiscard]] bool has_new() const { return !new_.empty(); }
  /// Returns the calls that the protocol has not got yet.
  [[nodiscard]] protocol::Submitted take_new() { return {std::exchange(new_, {})}; }

  /// Ends a call. Returns when it began.
  TimePoint end(std::uint64_t ticket, std::error_code error, Applied result = {});
  /// Ends all calls: with errc::interrupted if they may have had an effect, otherwise with `harmless`.
  void end_all(const protocol::Forwarding& forwarding, std::error_code harmless);
  [[nodiscard]] std::size_t size() const { return open_; }

 private:
  struct Call {
    Completion<Applied> done;  ///< empty at the end
    std::size_t bytes = 0;
    TimePoint begun_at;
  };

  const NodeOptions& options_;
  std::vector<protocol::Submission> new_;
  base::Queue<Call> calls_;  // by ticket
  std::uint64_t first_ = 1;  // the ticket of the first call
  std::size_t open_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace libraft::node
