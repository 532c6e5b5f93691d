// Lets a handler with priority block, although it runs on the shared threads.
#pragma once

#include <libraft/export.hpp>

#include <functional>

namespace libraft::http {

/// Calls `work` while another thread goes on with the protocol. Does nothing if the system refuses that thread. The
/// caller limits how many calls run at the same time.
LIBRAFT_EXPORT void try_blocking(const std::function<void()>& work);

}  // namespace libraft::http
