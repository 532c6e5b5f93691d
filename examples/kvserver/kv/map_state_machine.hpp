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
#include <libraft/result.hpp>
#include <libraft/state_machine.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

namespace kvserver {

/// The replies to commands.
inline constexpr std::string_view kStoredReply = "stored";
inline constexpr std::string_view kDeletedReply = "deleted";

/// Extracts the value from the answer to a query. nullopt if the key does not exist.
[[nodiscard]] std::optional<std::string_view> value_in(std::string_view query_answer);

/// Not thread-safe, like every StateMachine. Pairs are immutable and shared with snapshots, so begin_snapshot() copies
/// one pointer for each pair but no keys or values.
class MapStateMachine final : public libraft::StateMachine {
 public:
  /// Throws at a command that this release does not understand, which fails the node.
  void apply(libraft::ApplyBatch& batch) override;
  /// Applies a single command and returns its reply. If it is no command of this release, the reply is empty.
  [[nodiscard]] std::string_view execute(std::string_view command);

  [[nodiscard]] std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override;
  /// Fails with errc::corrupt_data and keeps the current state if the snapshot is invalid.
  [[nodiscard]] std::error_code restore(libraft::SnapshotReader& snapshot) override;
  /// Restores the state from the whole text of a snapshot.
  [[nodiscard]] std::error_code restore_text(std::string_view text);
  /// Looks up a key. Pass the answer to value_in().
  [[nodiscard]] libraft::Result<libraft::Bytes> query(std::string_view key) override;
  [[nodiscard]] std::optional<std::uint64_t> replica_digest() override { return digest_; }

  [[nodiscard]] std::optional<std::string_view> find(std::string_view key) const;
  [[nodiscard]] std::size_t size() const { return pairs_.size(); }

 private:
  using Pair = std::pair<std::string, std::string>;
  // The key of the map is a view of pair.first.
  using Pairs = std::map<std::string_view, std::shared_ptr<const Pair>>;

  void set(std::string_view key, std::string_view value);

  Pairs pairs_;
  std::uint64_t digest_ = 0;  // the sum of the hashes of all pairs
};

}  // namespace kvserver
