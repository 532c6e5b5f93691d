// The state machine of the kvserver: a map of keys to values in memory.
//
// Its snapshot is text if the keys and values are text. Equal maps give equal bytes on every node:
//
//     kvserver-map 1 2                  version of the format, number of pairs
//     4 5 name luffy                    length of the key, length of the value, key, value; sorted by key
//     5 3 title mr.
#pragma once

#include "kv/command.hpp"

#include <libraft/bytes.hpp>
#include <libraft/copy_on_write_map.hpp>
#include <libraft/result.hpp>
#include <libraft/state_machine.hpp>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <system_error>

namespace kvserver {

/// The replies to commands.
inline constexpr std::string_view kStoredReply = "stored";
inline constexpr std::string_view kDeletedReply = "deleted";

/// Extracts the value from the answer to a query. nullopt if the key does not exist.
[[nodiscard]] std::optional<std::string_view> value_in(std::string_view query_answer);

/// Not thread-safe, like every StateMachine. Clients read only through query(), which the node never calls during a
/// restore or after a failed one.
class MapStateMachine final : public libraft::StateMachine {
 public:
  /// Throws at a command that this release does not understand, which fails the node.
  void apply(libraft::ApplyBatch& batch) override;
  /// Applies a single command and returns its reply. If it is no command of this release, the reply is empty.
  [[nodiscard]] std::string_view execute(std::string_view command);

  [[nodiscard]] std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override;
  /// Frees the old pairs first, so that one map is in memory at a time. If the snapshot is invalid, fails with
  /// errc::corrupt_data and leaves the map empty.
  [[nodiscard]] std::error_code restore(libraft::SnapshotReader& snapshot) override;
  /// Looks up a key. Pass the answer to value_in().
  [[nodiscard]] libraft::Result<libraft::Bytes> query(std::string_view key) override;
  [[nodiscard]] std::optional<std::uint64_t> replica_digest() override { return digest_; }

  [[nodiscard]] std::optional<std::string_view> find(std::string_view key) const { return pairs_.find(key); }
  [[nodiscard]] std::size_t size() const { return pairs_.size(); }

 private:
  void put(libraft::CopyOnWriteMap::Pair pair);
  void clear();
  [[nodiscard]] std::error_code load(libraft::SnapshotReader& snapshot);

  libraft::CopyOnWriteMap pairs_;
  std::uint64_t digest_ = 0;  // the sum of the hashes of all pairs
};

}  // namespace kvserver
