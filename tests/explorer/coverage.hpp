// Situations that a search must reach. Without them, it would keep the rules for a fault without testing them.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace libraft::testkit::explore {

/// A set of the values below.
using Coverage = std::uint16_t;

inline constexpr Coverage kCommittedEntryLost = 1U << 0;
inline constexpr Coverage kVoteWithheld = 1U << 1;
inline constexpr Coverage kPatienceEnded = 1U << 2;
inline constexpr Coverage kEntryFetched = 1U << 3;
inline constexpr Coverage kDroppedByLeader = 1U << 4;
inline constexpr Coverage kDroppedAsMinority = 1U << 5;
inline constexpr Coverage kLossAdmitted = 1U << 6;
inline constexpr Coverage kRollbackDetected = 1U << 7;
inline constexpr Coverage kElectionHurried = 1U << 8;
inline constexpr Coverage kLeaderElected = 1U << 9;
inline constexpr Coverage kLeaderQuiescent = 1U << 10;
inline constexpr Coverage kFollowerWoken = 1U << 11;
inline constexpr Coverage kReplyOmitted = 1U << 12;
inline constexpr Coverage kQuiescentWithoutReplies = 1U << 13;

/// In the order of the bits.
inline constexpr std::array<std::string_view, 14> kCoverageNames = {
    "a disk loses a committed entry",
    "a vote is withheld for lost entries",
    "the patience ends",
    "a repair fetches an entry",
    "a repair drops an entry that the leader lacks",
    "a repair drops an entry of a minority",
    "a peer of a repair may have lost the entry",
    "a rollback is detected",
    "a lost connection hurries an election",
    "a leader is elected during the search",
    "a leader becomes quiescent",
    "a quiescent follower wakes",
    "a follower omits a reply",
    "a leader becomes quiescent with the announcement of a commit",
};

}  // namespace libraft::testkit::explore
