// The names of the invariants, which a violation shows beside the code. The explorer and the tests of the core do not
// link the testkit, so this header needs only the standard library.
#pragma once

#include <array>
#include <string>
#include <string_view>

namespace libraft::testkit {

struct InvariantName {
  std::string_view code;
  std::string_view name;  ///< two to five words in lower case; no parentheses or colons, at which scripts split a line
};

/// tests/docs/rules.sh compares these lines with docs/internals/checks.md.
inline constexpr auto kInvariantNames = std::to_array<InvariantName>({
    {"iS1", "election safety"},
    {"iS2", "leader append-only"},
    {"iS3", "log matching"},
    {"iS4", "committed entries stay"},
    {"iS5", "leader completeness"},
    {"iS6", "leader commit rule"},
    {"iS7", "state machine safety"},
    {"iS8", "well-formed log"},
    {"iS9", "durable state never regresses"},
    {"iS10", "newest configuration applies"},
    {"iS11", "steps follow the specification"},
    {"iS12", "serialized membership changes"},
    {"iS13", "members recognize their cluster"},
    {"iS14", "safe votes after log loss"},
    {"iS15", "rolled-back disks are fenced"},
    {"iS16", "no second bootstrap"},
    {"iS17", "older cluster survives split brain"},
    {"iS18", "leader work only while leading"},
    {"iS30", "torn writes wait for voters"},
    {"iD1", "term durable before sending"},
    {"iD2", "vote durable before sending"},
    {"iD3", "acknowledged entries are durable"},
    {"iD4", "installed snapshots are durable"},
    {"iD5", "successful writes are durable"},
    {"iD6", "compaction needs a durable snapshot"},
    {"iD7", "crash recovery works"},
    {"iD8", "committed entries are durable"},
    {"iD9", "no silent log loss"},
    {"iD10", "rebuilt storage invents nothing"},
    {"iD11", "no writes to deleted folders"},
    {"iD12", "no damaged snapshot is sent"},
    {"iD13", "torn sectors lose nothing"},
    {"iR1", "linearizable reads"},
    {"iR2", "replies match the model"},
    {"iR3", "reads confirm leadership"},
    {"iR4", "clients accept every result"},
    {"iR5", "bounded staleness"},
    {"iX1", "requests complete exactly once"},
    {"iX2", "no duplicated commands"},
    {"iX3", "refused commands never commit"},
    {"iX4", "successful writes are committed"},
    {"iX5", "redirects name the leader"},
    {"iX6", "cancelled changes keep the voters"},
    {"iV1", "versions rise safely"},
    {"iV2", "followers get only readable data"},
    {"iV3", "entries apply in their version"},
    {"iV4", "no notes to old versions"},
    {"iV5", "initial versions suit all founders"},
    {"iU1", "at-most-once execution"},
    {"iU2", "nodes execute the same requests"},
    {"iU3", "success means applied locally"},
    {"iU4", "requests carry a valid since"},
    {"iU5", "sequence number reuse is detected"},
    {"iU6", "deterministic command time"},
    {"iU7", "command time follows wall clocks"},
    {"iU8", "commands execute in client order"},
    {"iU9", "results arrive in client order"},
    {"iU10", "running hosts keep their sessions"},
    {"iY1", "no false divergence"},
    {"iY2", "divergence is reported accurately"},
    {"iY3", "divergence is detected"},
    {"iK1", "backups hold acknowledged writes"},
    {"iK2", "backups are readable"},
    {"iK3", "restores keep the exact state"},
    {"iK4", "restores raise indexes and terms"},
    {"iK5", "deduplication survives a restore"},
    {"iK6", "restored clusters serve"},
    {"iF1", "feed matches applied commands"},
    {"iF2", "holds prevent compaction"},
    {"iF3", "empty batch means caught up"},
    {"iO1", "option changes are atomic"},
    {"iO2", "timers follow the options"},
    {"iA1", "maintenance keeps availability"},
    {"iA2", "leadership transfer is brief"},
    {"iA3", "stopping nodes get no leadership"},
    {"iA4", "mixed timers keep the leader"},
    {"iA5", "relays catch up empty nodes"},
    {"iZ1", "sleeping nodes have no work"},
    {"iZ2", "idle members fall asleep"},
    {"iZ3", "omitted replies are safe"},
    {"iG1", "removed groups leave nothing"},
    {"iG2", "old log files are deleted"},
    {"iG3", "salvage only after damage"},
    {"iM1", "at-most-once routed commands"},
    {"iM3", "groups keep acknowledged writes"},
    {"iM4", "groups keep their voters"},
    {"iM5", "placement converges"},
    {"iM6", "routing survives a link failure"},
    {"iM7", "some replica has each write"},
    {"iM8", "recovery plans are safe"},
    {"iM9", "set-aside replicas back up fully"},
    {"iM10", "latest placement recovery prevails"},
    {"iM11", "routed feed delivers exactly once"},
    {"iM12", "blocked operations name their obstacle"},
    {"iM13", "placement follows host health"},
    {"iM14", "own cluster serves each request"},
    {"iM15", "strangers stop nothing"},
    {"iM16", "mistaken bootstrap stops"},
    {"iM17", "last copy is not discarded"},
    {"iB1", "bounded queues"},
    {"iB3", "bounded log size"},
    {"iB5", "bounded message size"},
    {"iB6", "bounded pre-vote rate"},
    {"iB7", "hosts stay within budget"},
    {"iB8", "idle hosts free their budget"},
    {"iB9", "bounded relay traffic"},
    {"iL1", "a leader is elected"},
    {"iL2", "requests complete in time"},
    {"iL3", "replicas converge"},
    {"iL4", "membership changes complete"},
    {"iL5", "stability without faults"},
    {"iL6", "few elections after healing"},
    {"iL7", "no livelock"},
    {"iL8", "clients make progress"},
    {"iL9", "removed nodes stop campaigning"},
    {"iL10", "upgrades complete"},
    {"iL11", "repairs complete"},
    {"iL12", "wrong addresses keep the quorum"},
    {"iL13", "address changes commit"},
    {"iL14", "silent joiners block no replacement"},
    {"iL15", "full disks trigger compaction"},
    {"iL16", "restores wait for space"},
    {"iL17", "highest priority leads"},
    {"iL18", "full nodes wait for space"},
    {"iT1", "deterministic runs"},
    {"iT2", "copied cores behave alike"},
    {"iT3", "waivers stay within their share"},
    {"iT4", "feature pairs are covered"},
});

/// Adds the name to a code, which stands alone or before the first colon: "iS3: ..." becomes "iS3 (log matching): ...".
/// Returns any other text unchanged.
[[nodiscard]] inline std::string with_invariant_name(std::string_view text) {
  const std::string_view code = text.substr(0, text.find(':'));
  for (const InvariantName& invariant : kInvariantNames) {
    if (invariant.code != code) continue;
    return std::string(code).append(" (").append(invariant.name).append(")").append(text.substr(code.size()));
  }
  return std::string(text);
}

}  // namespace libraft::testkit
