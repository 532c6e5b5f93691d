// SeedNote: reports the seed of a run that crashes the whole process.
#pragma once

#include <cstdint>
#include <string_view>

namespace libraft::testkit {

/// While it exists, a crash prints "raft_sim: crashed in seed 42" to the standard error, and then goes to the previous
/// handler. A process has at most one at a time.
class SeedNote {
 public:
  explicit SeedNote(std::string_view program);
  ~SeedNote();
  SeedNote(const SeedNote&) = delete;
  SeedNote& operator=(const SeedNote&) = delete;

  /// Notes that this thread now runs `seed`.
  static void note(std::uint64_t seed);
};

}  // namespace libraft::testkit
