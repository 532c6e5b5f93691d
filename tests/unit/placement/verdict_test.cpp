// The fate of a replica, for every combination of facts.
#include "placement/verdict.hpp"

#include "support/catch.hpp"

#include <cstdint>
#include <set>
#include <string>

namespace libraft::placement {
namespace {

using Known = ReplicaFacts;

bool has_any(ReplicaFacts facts, std::uint32_t flags) {
  return (facts.flags & flags) != 0;
}

/// Says, without the table, whether a deletion loses no write that a person wants to keep.
bool has_proof(ReplicaFacts facts) {
  const bool is_empty = has_any(facts, Known::kEmpty);
  switch (facts.is) {
    case Known::kOwnHistory: {
      const bool is_removed = has_any(facts, Known::kKnowsRemoval) ||
                              (has_any(facts, Known::kLeaver) && !has_any(facts, Known::kLeftWithQuorum));
      return is_empty || (is_removed &&
                          !has_any(facts, Known::kNeeded | Known::kDamaged | Known::kAddedAgain | Known::kOldMembers));
    }
    case Known::kDeletedHistory:
    case Known::kRemovedByUser:
      return true;
    case Known::kCopied:
      return !has_any(facts, Known::kDamaged) && has_any(facts, Known::kEmpty | Known::kContained);
    case Known::kKept:
      return !has_any(facts, Known::kNeeded) && has_any(facts, Known::kContained) && has_any(facts, Known::kNeedsRoom);
    case Known::kDiscarded:
      return has_any(facts, Known::kForced) || !has_any(facts, Known::kNeeded);
    default:
      return is_empty;
  }
}

/// Returns true if the replica must leave its place, now or after the patience.
bool must_stop(ReplicaFacts facts) {
  switch (facts.is) {
    case Known::kOwnHistory:
      return has_any(facts, Known::kOldMembers) ||
             (has_any(facts, Known::kLeaver) && !has_any(facts, Known::kNeeded | Known::kAddedAgain));
    case Known::kUnknownHistory:
      return has_any(facts, Known::kLeaver);
    case Known::kAheadOfMap:
    case Known::kCopied:
    case Known::kKept:
    case Known::kDiscarded:
      return false;
    default:
      return true;
  }
}

/// Returns the rule that the verdict breaks, or null.
const char* rule_broken_by(ReplicaFacts facts, const Verdict& verdict) {
  const bool stays = verdict.fate == Fate::stays;
  const bool is_own = facts.is == Known::kOwnHistory;
  const bool is_empty = has_any(facts, Known::kEmpty);
  if (stays != verdict.reason.empty()) return "each verdict has a reason";
  if (verdict.fate == Fate::deleted && !has_proof(facts)) return "a deletion needs a proof";
  if (verdict.fate == Fate::deleted && has_any(facts, Known::kHeld) && !is_empty) return "held entries stay";
  if (stays && must_stop(facts) && !has_any(facts, Known::kHeld)) return "an unwanted replica stops";
  if (!stays && facts.is == Known::kAheadOfMap) return "an outdated map decides nothing";
  if (!stays && is_own && has_any(facts, Known::kNeeded) && !has_any(facts, Known::kOldMembers))
    return "a member stays";
  if (verdict.fate == Fate::set_aside && is_own && has_any(facts, Known::kOldMembers)) return "a fork is marked";
  if (has_any(facts, Known::kWaited)) return verdict.fate == Fate::doubted ? "a doubt ends" : nullptr;
  const Fate later = verdict_on(facts.with(Known::kWaited)).fate;
  const bool is_kept = later == Fate::set_aside || later == Fate::forked;
  return (verdict.fate == Fate::doubted ? is_kept : later == verdict.fate) ? nullptr : "time deletes nothing";
}

}  // namespace

TEST_CASE("for all facts, a replica is deleted only on proof, and an unwanted one stops") {
  std::set<Fate> fates;
  for (std::uint8_t each = 0; each < Known::kCases; ++each) {
    for (std::uint32_t flags = 0; flags < Known::kFlagsEnd; ++flags) {
      const ReplicaFacts facts{static_cast<Known::Case>(each), flags};
      const Verdict verdict = verdict_on(facts);
      fates.insert(verdict.fate);
      if (const char* const rule = rule_broken_by(facts, verdict))
        FAIL("case " << int{each} << " with the flags " << flags << " breaks the rule that " << rule);
    }
  }
  CHECK(fates == std::set{Fate::stays, Fate::doubted, Fate::deleted, Fate::set_aside, Fate::forked});
}

}  // namespace libraft::placement
