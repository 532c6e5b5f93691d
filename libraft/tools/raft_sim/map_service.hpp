// The service that raft_sim simulates: a map from keys to values.
#pragma once

#include <libraft/state_machine.hpp>
#include <libraft/testkit/simulate.hpp>

#include <map>
#include <memory>
#include <string>
#include <string_view>

namespace raft_sim {

/// The command "key=value" sets a key, and "key" removes it. A query is a key. Its answer is "=value", or empty if
/// there is no such key. Keys have no '=', and neither keys nor values have line feeds.
class MapMachine final : public libraft::StateMachine {
 public:
  void apply(libraft::ApplyBatch& batch) override;
  [[nodiscard]] std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override;
  [[nodiscard]] std::error_code restore(libraft::SnapshotReader& snapshot) override;
  [[nodiscard]] libraft::Result<libraft::Bytes> query(std::string_view key) override;
  [[nodiscard]] std::optional<std::uint64_t> replica_digest() override;

 private:
  std::map<std::string, std::string, std::less<>> values_;
};

/// The service with its clients, on the durable storage.
[[nodiscard]] libraft::testkit::Service map_service();

}  // namespace raft_sim
