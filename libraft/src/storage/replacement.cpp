#include "storage/replacement.hpp"

#include "platform/paths.hpp"

#include <algorithm>
#include <array>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::storage {
namespace {

using platform::path_of;
using platform::text_of;
using std::filesystem::path;

constexpr std::string_view kWorkName = "replacement";

/// A volume may also have files that do not belong to a storage, such as certificates.
bool is_storage_file(const path& name) {
  constexpr std::array<std::string_view, 5> kTypes{".wal", ".json", ".jsonl", ".tmp", ".part"};
  return name == "snapshot" || name == "mark.1" || name == "mark.2" ||
         std::find(kTypes.begin(), kTypes.end(), text_of(name.extension())) != kTypes.end();
}

/// Invariant: after an error, no step changes anything.
class ReplacementSteps {
 public:
  ReplacementSteps(FileSystem& files, const path& folder) : files_(files), folder_(folder), work_(folder / kWorkName) {}

  Result<path> run(bool accepts_draft) {
    const auto lock = files_.lock(text_of(folder_ / kFolderLockName));
    if (!lock) return lock.error();
    if (accepts_draft) rename(work_ / "draft", work_ / "new");
    // The process that made the last step may have crashed before it synced.
    sync(work_);
    sync(folder_);
    if (exists(work_ / "new")) move_old_files_out();
    if (exists(work_ / "ready")) move(names_in(work_ / "ready"), work_ / "ready", folder_);
    const path kept = exists(work_ / "old") ? keep_old_files() : path();
    if (!error_) std::filesystem::remove_all(work_, error_);
    sync(folder_);
    if (error_) return error_;
    return kept;
  }

 private:
  void move_old_files_out() {
    if (!error_) error_ = files_.create_directories(text_of(work_ / "old"));
    std::vector<std::string> names = names_in(folder_);
    std::erase_if(names, [this](const std::string& name) {
      return !is_storage_file(path_of(name)) && !exists(work_ / "new" / path_of(name));
    });
    move(names, folder_, work_ / "old");
    rename(work_ / "new", work_ / "ready");
    sync(work_);
  }

  path keep_old_files() {
    path kept = folder_ / "before-recovery";
    for (int number = 2; exists(kept); ++number) kept = folder_ / ("before-recovery-" + std::to_string(number));
    rename(work_ / "old", kept);
    sync(folder_);
    return kept;
  }

  /// The new names become durable first, so that a power failure leaves no file without a name.
  void move(const std::vector<std::string>& names, const path& from, const path& to) {
    for (const std::string& name : names) {
      if (name != kFolderLockName) rename(from / path_of(name), to / path_of(name));
    }
    sync(to);
    sync(from);
  }

  void rename(const path& from, const path& to) {
    if (!error_) error_ = files_.rename(text_of(from), text_of(to));
  }

  std::vector<std::string> names_in(const path& place) {
    auto names = files_.list(text_of(place));
    if (!error_) error_ = names.error();
    return error_ ? std::vector<std::string>() : *std::move(names);
  }

  bool exists(const path& place) {
    const auto found = files_.exists(text_of(place));
    if (!error_) error_ = found.error();
    return !error_ && *found;
  }

  void sync(const path& place) {
    if (!error_) error_ = files_.sync_directory(text_of(place));
  }

  FileSystem& files_;
  const path folder_;
  const path work_;
  std::error_code error_;
};

}  // namespace

path draft_folder(const path& folder) {
  return folder / kWorkName / "draft";
}

Result<path> replace_data(FileSystem& files, const path& folder) {
  return ReplacementSteps(files, folder).run(true);
}

void discard_empty_data(const path& kept) {
  constexpr std::array<std::string_view, 6> kNames{"raft_state.json",  "raft_log.jsonl", "raft_mark_a.json",
                                                   "raft_mark_b.json", "mark.1",         "mark.2"};
  std::error_code error;  // what cannot be removed does no harm
  const std::vector<path> files(std::filesystem::directory_iterator(kept, error), {});
  for (const path& file : files) {
    const std::string name = text_of(file.filename());
    const bool is_segment = file.extension() == ".wal" && name.find_first_not_of("0123456789abcdef") == 16;
    if (is_segment || std::find(kNames.begin(), kNames.end(), name) != kNames.end()) {
      std::filesystem::remove(file, error);
    } else if (!std::filesystem::exists(kept.parent_path() / file.filename(), error)) {
      std::filesystem::rename(file, kept.parent_path() / file.filename(), error);
    }
  }
  std::filesystem::remove(kept, error);
}

Result<path> finish_replacement(FileSystem& files, const path& folder) {
  const auto is_begun = files.exists(text_of(folder / kWorkName));
  if (!is_begun) return is_begun.error();
  return *is_begun ? ReplacementSteps(files, folder).run(false) : path();
}

}  // namespace libraft::storage
