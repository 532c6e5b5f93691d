#include "storage/wal/wal_files.hpp"

namespace libraft::storage::wal {

class WalSnapshots::Reader final : public SnapshotReader {
 public:
  /// A reader of an earlier life of the storage may still use a file that was `found`, so that one must stay whole.
  enum class Origin { found, written };

  Reader(SnapshotFile file, Origin origin)
      : meta_(std::move(file.meta)), origin_(origin), input_(std::move(file.input)) {}
  ~Reader() override {
    if (const auto retired = retired_.lock()) retired->add_snapshot(std::move(input_.file), origin_ == Origin::written);
  }

  /// Call it once a newer snapshot has durably replaced this one.
  void retire_to(std::weak_ptr<RetiredFiles> retired) { retired_ = std::move(retired); }

  [[nodiscard]] const SnapshotMeta& meta() const override { return meta_; }
  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> into) override {
    const std::lock_guard lock(mutex_);
    return read_snapshot(input_, meta_, offset, into);
  }

 private:
  const SnapshotMeta meta_;
  const Origin origin_;
  std::weak_ptr<RetiredFiles> retired_;
  std::mutex mutex_;  // a File belongs to one thread at a time
  InputFile input_;
};

Expected<std::optional<SnapshotMeta>> WalSnapshots::open(const Identity& identity, Opening opening) {
  identity_ = identity;
  const auto exists = directory_.files().exists(path());
  if (!exists) return failed_read(path(), exists.error());
  if (!*exists) return std::nullopt;
  auto file = load_snapshot(directory_, kSnapshotName, identity, opening);
  LIBRAFT_TRY(file);
  const std::lock_guard lock(mutex_);
  newest_ = std::make_shared<Reader>(*std::move(file), Reader::Origin::found);
  return newest_->meta();
}

void WalSnapshots::close() {
  cancel_writer();
  const std::lock_guard lock(mutex_);
  newest_.reset();
}

Expected<std::shared_ptr<SnapshotReader>> WalSnapshots::newest() {
  const std::lock_guard lock(mutex_);
  if (!newest_) return failed(errc::no_snapshot);
  return newest_;
}

Expected<> WalSnapshots::publish(SnapshotWriter& writer) {
  auto file = install(writer);
  LIBRAFT_TRY(file);
  auto reader = std::make_shared<Reader>(*std::move(file), Reader::Origin::written);
  const std::lock_guard lock(mutex_);
  newest_.swap(reader);  // the older snapshot, which may be large, is closed without the lock
  if (reader) reader->retire_to(retired_);
  return {};
}

std::uint64_t WalSnapshots::begin_writer() {
  retired_->close_unnamed();
  return ++writers_;
}

std::vector<std::string> WalSnapshots::list_parts() const {
  auto names = directory_.list();
  return names ? *std::move(names) : std::vector<std::string>{};
}

}  // namespace libraft::storage::wal
