// Memo: what a node remembers outside of its log, by Storage::write_memo. docs/internals/formats.md has the grammar.
#pragma once

#include <libraft/configuration.hpp>
#include <libraft/export.hpp>
#include <libraft/result.hpp>
#include <libraft/types.hpp>

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::node {

/// One start of a node. A copy of its data repeats the numbers of the original, but not the nonces.
struct Start {
  std::uint64_t number = 0;
  std::uint64_t nonce = 0;

  friend bool operator==(const Start&, const Start&) = default;
};

/// The latest start of a peer that this node has seen.
struct SeenStart {
  NodeId node;
  Incarnation incarnation;
  Start start;

  friend bool operator==(const SeenStart&, const SeenStart&) = default;
};

/// Returns true if `seen` proves that `starts` belong to an old copy: it is a start that they should have, but lack.
[[nodiscard]] bool is_old_copy(std::span<const Start> starts, const Start& seen);

struct Memo {
  static constexpr std::size_t kStartsMax = 32;
  static constexpr std::size_t kSeenMax = 256;
  static constexpr std::size_t kMembersBytesMax = 6u << 10;  ///< a larger configuration is not stored

  Incarnation founder;          ///< of the cluster, once it is committed
  Incarnation incarnation;      ///< replaces that of the storage after an old copy was recognized; mostly zero
  NodeId rival;                 ///< a member of the older cluster, if this node has served a second one; mostly zero
  std::vector<Start> starts;    ///< the latest ones of this incarnation, ascending
  std::vector<SeenStart> seen;  ///< the least recently changed one first
  /// The newest committed members, once the cluster has notes. A snapshot may hold the only other copy.
  ConfigurationAt members = {};
  /// Keeps LogLoss::is_suspected until the log has caught up. A storage forgets it with the first new entry.
  bool suspects_loss = false;
  /// The first half of the digest of a snapshot with a state and no sessions, or zero. A lazy start skips that one.
  std::uint64_t plain_snapshot = 0;

  void add_start(std::uint64_t nonce);
  /// Remembers the latest of the starts of a peer, unless they lack the one seen before. Returns true for a change.
  bool see(NodeId node, Incarnation of_node, std::span<const Start> its_starts);

  friend bool operator==(const Memo&, const Memo&) = default;
};

[[nodiscard]] std::string encode_memo(const Memo& memo);
/// No bytes give an empty memo.
[[nodiscard]] LIBRAFT_EXPORT Result<Memo> decode_memo(std::string_view bytes);

}  // namespace libraft::node
