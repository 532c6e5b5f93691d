#include "placed/host/host_disk.hpp"

#include <algorithm>
#include <vector>

namespace libraft::testkit::placed {
namespace {

class MountedFiles final : public FileSystem {
 public:
  MountedFiles(FaultFileSystem& files, bool has_second_folder) : files_(files), has_second_folder_(has_second_folder) {}

  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override {
    return tracked_->open(real(path), mode);
  }
  Result<bool> exists(const std::string& path) override { return tracked_->exists(real(path)); }
  std::error_code remove(const std::string& path) override { return tracked_->remove(real(path)); }
  std::error_code create_directories(const std::string& path) override {
    return tracked_->create_directories(real(path));
  }
  Result<std::vector<std::string>> list(const std::string& path) override { return tracked_->list(real(path)); }
  std::error_code sync_directory(const std::string& path) override { return tracked_->sync_directory(real(path)); }
  Result<std::unique_ptr<FileLock>> lock(const std::string& path) override { return tracked_->lock(real(path)); }
  Result<std::uint64_t> free_bytes(const std::string& path) override { return tracked_->free_bytes(real(path)); }

  /// A FaultFileSystem renames only files. A folder moves at once, and durably.
  std::error_code rename(const std::string& from, const std::string& to) override {
    const std::error_code error = tracked_->rename(real(from), real(to));
    if (error != std::errc::no_such_file_or_directory) return error;
    const std::string prefix = real(from) + '/';
    std::vector<std::string> paths = files_.paths();
    std::erase_if(paths, [&prefix](const std::string& path) { return !path.starts_with(prefix); });
    for (const std::string& path : paths) {
      files_.put(real(to) + '/' + path.substr(prefix.size()), files_.contents(path).value_or(""));
      files_.erase(path);
    }
    return paths.empty() ? error : std::error_code{};
  }

 private:
  [[nodiscard]] std::string real(const std::string& path) const {
    if (has_second_folder_ || !path.starts_with(kSecondFolder)) return path;
    return std::string(kMountPoint) + path.substr(kSecondFolder.size());
  }

  FaultFileSystem& files_;
  const std::shared_ptr<FileSystem> tracked_ = with_quota_tracker(files_);
  const bool has_second_folder_;
};

}  // namespace

std::shared_ptr<FileSystem> HostDisk::mount() {
  disk.begin_life();
  return std::make_shared<MountedFiles>(disk.files(), is_second_folder_mounted);
}

void HostDisk::delete_state(GroupId group) {
  const auto found = states_.find(group);
  if (found == states_.end()) return;
  found->second.files.erase_all();
  found->second.states.clear();
}

void HostDisk::power_off() {
  disk.files().power_off();
  for (auto& [group, state] : states_) state.files.power_off();
}

void HostDisk::power_on(Unsynced unsynced) {
  static_cast<void>(disk.crash(unsynced));
  for (auto& [group, state] : states_) state.files.crash(unsynced == Unsynced::kept ? 1 : random_.draw());
}

HostImage HostDisk::image() const {
  HostImage image{disk.files().image()};
  for (const auto& [group, state] : states_) image.states.emplace(group, std::pair(state.files.image(), state.states));
  return image;
}

void HostDisk::restore(const HostImage& image) {
  disk.files().restore(image.files);
  states_.clear();
  for (const auto& [group, state] : image.states) {
    states_[group].files.restore(state.first);
    states_[group].states = state.second;
  }
}

void HostDisk::lose_folder(std::string_view folder) {
  FaultFileSystem& files = disk.files();
  files.crash(1);  // keeps all pending changes, so that no power failure brings a deleted file back
  for (const std::string& path : files.paths()) {
    if (path.starts_with(std::string(folder) + '/')) files.erase(path);
  }
}

Corruption HostDisk::damage() {
  std::vector<std::string> paths = disk.files().paths();
  std::erase_if(paths, [](const std::string& path) {
    const bool is_of_log = path.ends_with(".wal") || path.ends_with(".snapshot") || path.ends_with("/log/mark.1");
    return !is_of_log || path.find("/set_aside/") != std::string::npos;
  });
  if (paths.empty()) return {};
  Corruption corruption{static_cast<Corruption::Kind>(random_.below(4)), paths[random_.below(paths.size())]};
  const std::string contents = disk.files().contents(corruption.path).value_or("");
  corruption.offset = random_.below(contents.find_last_not_of('\0') + 1);
  const auto flipped = static_cast<char>(contents[corruption.offset] ^ (1 << random_.below(7)));
  corruption.bytes = random_.below(2) == 0 ? std::string(1, flipped) : std::string(512, '\0');
  corruption.bytes.resize(std::min<std::size_t>(corruption.bytes.size(), contents.size() - corruption.offset));
  corruption.apply_to(disk.files());
  return corruption;
}

}  // namespace libraft::testkit::placed
