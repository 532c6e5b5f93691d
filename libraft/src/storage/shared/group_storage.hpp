// The Storage of one group in a shared log.
#pragma once

#include <libraft/storage.hpp>

#include <memory>

#include "storage/shared/open_log.hpp"

namespace libraft::storage::shared {

[[nodiscard]] std::unique_ptr<Storage> group_storage(std::shared_ptr<OpenLog> log, GroupId group);
/// Returns a storage whose open() fails with `failure`, for a log that is not open.
[[nodiscard]] std::unique_ptr<Storage> refusing_storage(Failure failure);

}  // namespace libraft::storage::shared
