// Who owns a session that the library has named, and how it gives sessions up. docs/internals/formats.md has the
// grammar.
#pragma once

#include <libraft/bytes.hpp>
#include <libraft/types.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::protocol {

// The first byte of the key of a session.
inline constexpr char kOriginSession = 1;
inline constexpr char kClientSession = 2;
inline constexpr char kOrderedSession = 5;
inline constexpr char kRoutedSession = 6;
/// In a Release, it stands for all sessions of the library that have had no result after the index in `sequence`.
inline constexpr char kSilentCallers = 0;

/// One start of a node, or of the router of a host. The next start repeats none of its commands.
struct Owner {
  std::uint64_t start = 0;  ///< a random number that no other start has drawn
  bool is_router = false;
  NodeId node;
};

/// Names a session: that of a core, of an ordered client, or one of a router.
struct SessionName {
  Owner owner;
  std::uint64_t number = 0;

  /// Returns Stamp::origin of the core with this name.
  [[nodiscard]] std::uint64_t origin() const { return owner.start + number * 0x9e3779b97f4a7c15; }
};

/// Returns the key of the session, without its kind.
[[nodiscard]] std::string id_of(const SessionName& name);
/// Returns nullopt for the key of a client that a user has named, or of a session from before release 0.13.0.
[[nodiscard]] std::optional<SessionName> name_in(std::string_view key);
/// Returns the bytes with which the keys of all sessions of this kind and start begin.
[[nodiscard]] std::string key_prefix(char kind, std::uint64_t start);

/// Tells the replicas what an owner no longer needs.
struct Release {
  static constexpr std::size_t kItemsMax = 256;

  struct Item {
    char kind = kOrderedSession;  ///< or kRoutedSession, or kSilentCallers
    std::uint64_t number = 0;
    /// The owner has the results up to this sequence number. Zero ends the session of an ordered client.
    std::uint64_t sequence = 0;
  };

  Owner owner;
  std::vector<Item> items;

  [[nodiscard]] std::string key_of(const Item& item) const { return item.kind + id_of({owner, item.number}); }
};

[[nodiscard]] Bytes bytes_of(const Release& release);
/// Returns nullopt if the bytes are malformed.
[[nodiscard]] std::optional<Release> release_in(const Bytes& bytes);

}  // namespace libraft::protocol
