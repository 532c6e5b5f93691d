// Executions: everything that the state machines of a cluster were asked to apply, to compute the state at any index.
#pragma once

#include <libraft/bytes.hpp>
#include <libraft/state_machine.hpp>
#include <libraft/types.hpp>

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

namespace libraft::testkit {

struct Execution {
  LogId id;
  std::uint32_t version = 0;          ///< of the state machine
  std::optional<Bytes> command = {};  ///< nullopt: a batch ended here, with an entry that is not executed
  std::optional<WallTime> time = {};
};
using Executions = std::map<LogIndex, Execution>;

[[nodiscard]] inline std::vector<Execution> executions_of(const ApplyBatch& batch) {
  std::vector<Execution> all;
  for (const AppliedCommand& each : batch)
    all.push_back({each.id(), batch.state_machine_version(), each.bytes(), each.optional_time()});
  if (all.empty() || all.back().id != batch.last()) all.push_back({batch.last(), batch.state_machine_version()});
  return all;
}

}  // namespace libraft::testkit
