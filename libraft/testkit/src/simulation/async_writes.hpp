// Gives any storage the writes that do not block, on the simulated disk's own time.
#pragma once

#include "base/runtime.hpp"

#include <libraft/storage.hpp>

#include <memory>

namespace libraft::testkit {

/// Wraps `storage`. A write that has begun runs on the storage lane of `runtime`. If the node calls the storage out of
/// turn meanwhile, that call throws, which fails the node.
[[nodiscard]] std::unique_ptr<Storage> with_async_writes(std::unique_ptr<Storage> storage, Runtime& runtime);

}  // namespace libraft::testkit
