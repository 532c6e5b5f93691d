#include "storage/opened_storage.hpp"

#include "support/catch.hpp"
#include "support/forwarding_storage.hpp"

#include <libraft/error.hpp>
#include <libraft/storage/memory_storage.hpp>

#include <memory>

using libraft::HardState;
using libraft::Term;
using libraft::storage::Opened;
using libraft::storage::OpenedStorage;

namespace {

struct OpenFixture {
  OpenFixture() {
    auto storage = libraft::memory_storage(disk);
    REQUIRE(storage->open());
    REQUIRE_FALSE(storage->format({{1}, {}, {1}, {1}}, {}));
  }

  // Opens the storage and wraps it, as DataFolder does.
  std::unique_ptr<OpenedStorage> opened() const {
    auto storage = libraft::memory_storage(disk);
    const Opened found = storage->open();
    REQUIRE(found);
    return std::make_unique<OpenedStorage>(std::move(storage), found);
  }
  static std::error_code write_term(libraft::Storage& to, std::uint64_t term) {
    libraft::WriteBatch batch;
    batch.hard_state = HardState{Term{term}, {}};
    return to.write(batch);
  }

  std::shared_ptr<libraft::MemoryDisk> disk = std::make_shared<libraft::MemoryDisk>();
};

}  // namespace

TEST_CASE_METHOD(OpenFixture, "an opened storage returns its contents once, and stays locked until then") {
  const auto storage = opened();
  CHECK(libraft::memory_storage(disk)->open().error() == libraft::errc::locked);
  REQUIRE_FALSE(write_term(*storage, 4));
  const auto found = storage->open();
  REQUIRE(found);
  CHECK((*found)->hard_state == HardState{});
  storage->close();
  CHECK((*storage->open())->hard_state.term == Term{4});
}

TEST_CASE_METHOD(OpenFixture, "an opened storage that is closed reads its contents again") {
  const auto storage = opened();
  storage->close();
  {
    const auto other = libraft::memory_storage(disk);
    REQUIRE(other->open());
    REQUIRE_FALSE(write_term(*other, 5));
  }
  CHECK((*storage->open())->hard_state.term == Term{5});
}

TEST_CASE_METHOD(OpenFixture, "an opened storage lets the one below continue a snapshot that it has received in part") {
  struct Below final : libraft::test::ForwardingStorage {
    using ForwardingStorage::ForwardingStorage;
    libraft::Result<std::unique_ptr<libraft::SnapshotWriter>> receive_snapshot(const libraft::SnapshotMeta&) override {
      return libraft::errc::cancelled;  // no other function returns this
    }
  };
  OpenedStorage storage(std::make_unique<Below>(libraft::memory_storage(disk)), std::nullopt);
  REQUIRE(storage.open());
  CHECK(storage.receive_snapshot({}).error() == libraft::errc::cancelled);
}

TEST_CASE_METHOD(OpenFixture, "an opened storage lets the one below write without blocking") {
  struct Below final : libraft::test::ForwardingStorage {
    using ForwardingStorage::ForwardingStorage;
    bool begin_write(const libraft::WriteBatch&, libraft::WriteListener&) override { return true; }
    bool begin_write_memo(std::string_view, libraft::WriteListener&) override { return true; }
  };
  struct Unused final : libraft::WriteListener {
    void on_written(std::error_code) noexcept override {}
  } listener;
  OpenedStorage storage(std::make_unique<Below>(libraft::memory_storage(disk)), std::nullopt);
  CHECK(storage.begin_write({}, listener));
  CHECK(storage.begin_write_memo("", listener));
}
