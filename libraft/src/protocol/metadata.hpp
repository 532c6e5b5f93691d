// Metadata: what a node remembers outside of its log, by Storage::write_memo. docs/internals/formats.md has the
// grammar.
#pragma once

#include "codec/rpc.hpp"

#include <libraft/configuration.hpp>
#include <libraft/divergence.hpp>
#include <libraft/export.hpp>
#include <libraft/result.hpp>
#include <libraft/types.hpp>

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::protocol {

/// Returns true if `seen` proves that `starts` belong to a rolled-back disk: they should have it, but lack it.
[[nodiscard]] bool is_rolled_back(std::span<const rpc::Start> starts, const rpc::Start& seen);

struct Metadata {
  static constexpr std::size_t kStartsMax = rpc::Start::kCountMax;
  static constexpr std::size_t kSeenMax = rpc::SeenStart::kCountMax;
  static constexpr std::size_t kMembersBytesMax = 6u << 10;  ///< a larger configuration is not stored

  Incarnation founder;             ///< of the cluster, once it is committed
  Incarnation incarnation;         ///< replaces that of the storage after a rollback; mostly zero
  NodeId rival;                    ///< a member of the older cluster, if this node has served a second one; mostly zero
  std::vector<rpc::Start> starts;  ///< the latest ones of this incarnation, ascending
  std::vector<rpc::SeenStart> seen;  ///< the least recently changed one first
  /// The newest committed members, once the cluster has RPCs. A snapshot may hold the only other copy.
  ConfigurationAt members = {};
  /// Keeps LogLoss::is_suspected until the log has caught up. A storage forgets it with the first new entry.
  bool suspects_loss = false;
  /// The first half of the digest of a snapshot with a state and no sessions, or zero. A lazy start skips that one.
  std::uint64_t plain_snapshot = 0;
  /// The finding that has stopped this replica, until a person decides.
  std::optional<Divergence> outvoted = {};
  /// A recent committed entry, or zero; see CoreStart::stored_commit.
  LogId commit = {};
  /// The digest of the own address at which this node is known to be no copy, or zero; see Addresses.
  std::uint64_t address = 0;

  void add_start(std::uint64_t nonce);
  /// Remembers the latest of the starts of a peer, unless they lack the one seen before. Returns true for a change.
  bool see(NodeId node, Incarnation of_node, std::span<const rpc::Start> its_starts);
  [[nodiscard]] rpc::Handshake handshake_for(NodeId peer, const Configuration& committed) const;

  friend bool operator==(const Metadata&, const Metadata&) = default;
};

[[nodiscard]] LIBRAFT_EXPORT std::string encode_metadata(const Metadata& metadata);
/// No bytes give empty metadata.
[[nodiscard]] LIBRAFT_EXPORT Result<Metadata> decode_metadata(std::string_view bytes);

}  // namespace libraft::protocol
