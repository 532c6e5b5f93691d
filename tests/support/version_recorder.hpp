// A state machine whose state shows the state machine version in which each command was applied.
#pragma once

#include <libraft/state_machine.hpp>

#include <memory>
#include <string>
#include <string_view>

namespace libraft::test {

/// After the command "a" in version 1 and "b" in version 2, each query returns "a1b2".
class VersionRecorder final : public StateMachine {
 public:
  void apply(ApplyBatch& batch) override {
    for (const AppliedCommand& command : batch) {
      text_.append(command.command()).append(std::to_string(batch.state_machine_version()));
    }
  }
  Result<Bytes> query(std::string_view) override { return Bytes(text_); }
  std::unique_ptr<SnapshotTask> begin_snapshot() override { return snapshot_of(Bytes(text_)); }
  std::error_code restore(SnapshotReader& snapshot) override {
    const auto bytes = read_all(snapshot, 1000);
    if (bytes) text_ = bytes->view();
    return bytes.error();
  }

 private:
  std::string text_;
};

}  // namespace libraft::test
