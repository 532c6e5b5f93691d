// Divergence: what the members of a cluster find when they compare their replicas. See docs/using/divergence.md.
#pragma once

#include <libraft/export.hpp>
#include <libraft/types.hpp>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace libraft {

/// @addtogroup run_a_node
/// @{

/// Says what a node does about one kind of difference between replicas.
enum class OnDivergence : std::uint8_t {
  ignore,  ///< it takes no part in this comparison
  report,  ///< it logs the difference and shows it in `Status::divergences`, but goes on serving
  stop,    ///< it also fails with `errc::diverged` if a majority contradicts it, and at each later start
};

/// A replica that differs from others at the same log index.
struct Divergence {
  NodeId node;     ///< the member
  LogIndex first;  ///< the first range of entries that is known to differ begins with this one
  LogIndex last;   ///< the range ends with this entry
  /// True if StateMachine::replica_digest() differs after the range. Otherwise, a reply within the range differs.
  bool is_of_state = false;
  /// True if a majority of the voters agrees on another result. Otherwise, it is unknown which replica is right.
  bool is_outvoted = false;

  friend bool operator==(const Divergence&, const Divergence&) = default;
};

/// Describes a divergence without the name of its node: "its reply to entry 7 differs from that of the majority".
[[nodiscard]] LIBRAFT_EXPORT std::string to_string(const Divergence& divergence);

/// The result of RaftNode::verify.
struct Verification {
  /// The part of one member in the comparison.
  struct Member {
    NodeId id;                  ///< the member
    bool has_answered = false;  ///< false if it is down or lags, so that nothing was compared
    bool has_digest = false;    ///< true if its state was compared with that of another member
    /// Its replies to the entries after this one were compared with those of another member; `at` if none were.
    LogIndex replies_after;

    friend bool operator==(const Member&, const Member&) = default;
  };

  LogIndex at;                          ///< the members were compared after this entry
  std::vector<Member> members;          ///< all members, ascending by id
  std::vector<Divergence> divergences;  ///< the new ones, and earlier ones that still hold
};

/// Returns a hash (XXH3-64) that is the same on all machines and in all releases. Use it in
/// StateMachine::replica_digest().
[[nodiscard]] LIBRAFT_EXPORT std::uint64_t stable_hash(std::string_view bytes, std::uint64_t seed = 0);

/// @}

}  // namespace libraft
