// LazyStorage: lets tests that call Storage::open check Storage::open_lazily.
#pragma once

#include "support/forwarding_storage.hpp"

#include <optional>
#include <string_view>

namespace libraft::test {

class LazyStorage final : public ForwardingStorage {
 public:
  using ForwardingStorage::ForwardingStorage;

  Result<std::optional<RecoveredState>> open() override { return wrapped().open_lazily(); }
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return wrapped().newest_cluster_version(); }
  std::error_code write_memo(std::string_view memo) override { return wrapped().write_memo(memo); }
  std::error_code tend() override { return wrapped().tend(); }
  Result<Scrubbed> scrub(std::size_t bytes) override { return wrapped().scrub(bytes); }
  [[nodiscard]] bool can_salvage() const override { return wrapped().can_salvage(); }
  Result<Salvage*> salvage() override { return wrapped().salvage(); }
  Result<bool> reclaim() override { return wrapped().reclaim(); }
};

}  // namespace libraft::test
