#include "placed/host/host_disk.hpp"
#include "run/faults/strikes.hpp"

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
  found->second.disk.files().erase_all();
  found->second.states.clear();
}

void HostDisk::power_off() {
  disk.files().power_off();
  for (auto& [group, state] : states_) state.disk.files().power_off();
}

void HostDisk::power_on(Unsynced unsynced) {
  static_cast<void>(disk.crash(unsynced));
  for (auto& [group, state] : states_) state.disk.files().crash(unsynced == Unsynced::kept ? 1 : random_.draw());
}

HostImage HostDisk::image() const {
  HostImage image{disk.files().image()};
  for (const auto& [group, state] : states_)
    image.states.emplace(group, std::pair(state.disk.files().image(), state.states));
  return image;
}

void HostDisk::restore(const HostImage& image) {
  disk.files().restore(image.files);
  states_.clear();
  for (const auto& [group, state] : image.states) {
    state_of(group).disk.files().restore(state.first);
    state_of(group).states = state.second;
  }
}

void HostDisk::lose_folder(std::string_view folder) {
  FaultFileSystem& files = disk.files();
  files.crash(1);  // keeps all pending changes, so that no power failure brings a deleted file back
  for (const std::string& path : files.paths()) {
    if (path.starts_with(std::string(folder) + '/')) files.erase(path);
  }
}

std::vector<std::string> HostDisk::files_with(std::string_view part) const {
  std::vector<std::string> paths = disk.files().paths();
  std::erase_if(paths,
                [part](const std::string& path) { return !path.contains(part) || path.contains("/set_aside/"); });
  return paths;
}

std::vector<Corruption> HostDisk::damage(Fault kind, bool is_marked, bool may_be_garbled) {
  was_damaged = true;
  std::vector<Corruption> done;
  for (std::uint64_t count = is_marked ? 1 : random_.between(1, 3); count > 0; --count) {
    std::vector<std::string> paths = files_with(kind == Fault::rot && random_.below(3) == 0 ? "/" : "/log/");
    std::erase_if(paths, [&](const std::string& path) {
      if (path.ends_with(".snapshot")) return kind != Fault::rot && kind != Fault::snapshot_rot;
      if (path.ends_with(".wal")) return kind == Fault::snapshot_rot;
      // One copy of each stays intact. Only a marked log is known to have both.
      if (path.ends_with("/log/mark.1")) return kind != Fault::rot || (may_be_garbled && !is_marked);
      return kind != Fault::rot || !is_marked || !path.contains("/log/roster.");
    });
    std::vector<Corruption> drawn = draw_rot(disk.files(), paths, kind != Fault::flip, random_);
    if (kind == Fault::lost_tail && !paths.empty()) {
      const std::string contents = disk.files().contents(paths.back()).value_or("");
      const std::uint64_t from = random_.below(contents.find_last_not_of('\0') + 2);
      drawn = {random_.below(4) == 0 ? Corruption{Corruption::Kind::removal, paths.back()}
                                     : zeros_at(paths.back(), contents, from, contents.size())};
    }
    for (const Corruption& each : drawn) may_need_salvage |= each.apply_to(disk.files()) && each.path.ends_with(".wal");
    done.append_range(drawn);
  }
  return done;
}

bool HostDisk::garble() {
  const std::optional<Corruption> garbled = draw_garbling(disk, true, random_);
  return garbled && (garbled->path.contains("/log/") || garbled->path.ends_with(".wal")) &&
         garbled->apply_to(disk.files());
}

}  // namespace libraft::testkit::placed
