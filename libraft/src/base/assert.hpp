// RAFT_ASSERT checks an invariant in every build. If it does not hold, it throws InvariantViolation, which makes the
// node fail and leaves the process running. Never use it for input from disk or network.
#pragma once

#include <libraft/export.hpp>

namespace libraft::base {

// Visible in a shared build, since the libraries on top of the core assert too.
[[noreturn]] LIBRAFT_EXPORT void assertion_failed(const char* condition, const char* rule, const char* file, int line);

}  // namespace libraft::base

#define RAFT_ASSERT(condition, rule) \
  ((condition) ? void() : ::libraft::base::assertion_failed(#condition, rule, __FILE__, __LINE__))
