// LazyStorage: lets tests that call Storage::open check Storage::open_lazily.
#pragma once

#include "support/forwarding_storage.hpp"

#include <optional>

namespace libraft::test {

class LazyStorage final : public TransparentStorage {
 public:
  using TransparentStorage::TransparentStorage;

  Result<std::optional<RecoveredState>> open() override { return wrapped().open_lazily(); }
};

}  // namespace libraft::test
