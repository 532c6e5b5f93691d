// A Counter without snapshots.
#pragma once

#include "support/counter.hpp"

#include <libraft/error.hpp>

#include <memory>
#include <string_view>
#include <system_error>

namespace libraft::test {

class UnsavedCounter final : public StateMachine {
 public:
  void apply(ApplyBatch& batch) override { counter_.apply(batch); }
  std::unique_ptr<SnapshotTask> begin_snapshot() override { return nullptr; }
  std::error_code restore(SnapshotReader&) override { return errc::no_snapshot; }
  Result<Bytes> query(std::string_view request) override { return counter_.query(request); }

 private:
  Counter counter_;
};

}  // namespace libraft::test
