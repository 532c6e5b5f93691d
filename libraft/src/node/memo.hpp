// Memo: what a node remembers outside of its log, by Storage::write_memo. docs/formats.md has the grammar.
#pragma once

#include "codec/rpc.hpp"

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

using rpc::SeenStart;
using rpc::Start;

/// Returns true if `seen` proves that `starts` belong to an old copy: it is a start that they should have, but lack.
[[nodiscard]] bool is_old_copy(std::span<const Start> starts, const Start& seen);

struct Memo {
  static constexpr std::size_t kStartsMax = Start::kCountMax;
  static constexpr std::size_t kSeenMax = SeenStart::kCountMax;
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
