// Short programs of storage calls for the test of crash states.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "conformance/storage_model.hpp"

namespace libraft::testkit {

/// A storage call. Without a command, the step closes the storage and opens another instance.
struct ProgramStep {
  std::string name;
  std::optional<StorageCommand> command;
};

/// The state before a program.
struct ProgramBase {
  std::string name;
  std::vector<StorageCommand> commands;
};

/// Returns an empty disk, a log, and a log behind a snapshot.
std::vector<ProgramBase> program_bases(const Configuration& genesis);

/// Returns one step of each kind that the rules of Storage allow now. Consecutive entries have the same size. So the
/// remains of a removed entry may begin exactly where a new entry ends, and look like a part of the log.
std::vector<ProgramStep> next_steps(const StorageModel& model);

/// Returns the steps that are only for a storage that keeps a memo, and so probably the end of its log as well.
std::vector<ProgramStep> mark_steps();

/// Returns a write that a storage in this state must accept.
StorageCommand another_write(const StorageModel& model);

}  // namespace libraft::testkit
