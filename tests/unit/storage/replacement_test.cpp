#include "storage/replacement.hpp"

#include "storage/forwarding_files.hpp"
#include "support/catch.hpp"
#include "support/temporary_directory.hpp"

#include <libraft/error.hpp>
#include <libraft/storage/posix_file_system.hpp>

#include <fstream>
#include <map>
#include <string>

namespace {

using Contents = std::map<std::string, std::string>;

/// Renames only so many times, and then fails as if the process had ended.
class EndingFileSystem final : public libraft::storage::ForwardingFileSystem {
 public:
  explicit EndingFileSystem(libraft::FileSystem& real, int renames)
      : ForwardingFileSystem(real), renames_left_(renames) {}

  std::error_code rename(const std::string& from, const std::string& to) override {
    return renames_left_-- > 0 ? ForwardingFileSystem::rename(from, to) : libraft::errc::io_error;
  }
  std::error_code sync_directory(const std::string&) override { return {}; }

 private:
  int renames_left_;
};

struct DraftedFolder {
  DraftedFolder() {
    write(folder, before);
    write(libraft::storage::draft_folder(folder), {{"1.wal", "new log"}, {"mark", "new mark"}, {"lock", ""}});
  }
  static void write(const std::filesystem::path& place, const Contents& contents) {
    std::filesystem::create_directories(place);
    for (const auto& [name, text] : contents) std::ofstream(place / name) << text;
  }
  [[nodiscard]] Contents contents() const {
    Contents found;
    for (const auto& file : std::filesystem::recursive_directory_iterator(folder)) {
      if (file.is_regular_file())
        std::getline(std::ifstream(file.path()), found[file.path().lexically_relative(folder).generic_string()]);
    }
    return found;
  }

  const std::shared_ptr<libraft::FileSystem> real = libraft::posix_file_system();
  libraft::test::TemporaryDirectory directory;
  const std::filesystem::path folder = directory.path();
  const Contents before{{"1.wal", "old log"},         {"2.wal", "more log"}, {"mark", "old mark"},
                        {"snapshot", "old snapshot"}, {"n1.pem", "foreign"}, {"lock", ""}};
  const Contents after{{"1.wal", "new log"},
                       {"mark", "new mark"},
                       {"n1.pem", "foreign"},
                       {"lock", ""},
                       {"before-recovery/1.wal", "old log"},
                       {"before-recovery/2.wal", "more log"},
                       {"before-recovery/mark", "old mark"},
                       {"before-recovery/snapshot", "old snapshot"}};
};

}  // namespace

TEST_CASE("after crashes at any steps of a replacement, the next start finds the old or the new data") {
  constexpr int kRenames = 9;
  for (int first = 0; first <= kRenames; ++first) {
    for (int second = 0; first + second <= kRenames; ++second) {
      CAPTURE(first, second);
      const DraftedFolder data;
      EndingFileSystem first_process(*data.real, first);
      EndingFileSystem second_process(*data.real, second);
      EndingFileSystem last_process(*data.real, kRenames);
      CHECK(bool(libraft::storage::replace_data(first_process, data.folder)) == (first == kRenames));
      static_cast<void>(libraft::storage::finish_replacement(second_process, data.folder));
      REQUIRE(libraft::storage::finish_replacement(last_process, data.folder));
      CHECK(data.contents() == (first == 0 ? data.before : data.after));
      CHECK_FALSE(std::filesystem::exists(libraft::storage::draft_folder(data.folder).parent_path()));
    }
  }
}

TEST_CASE_METHOD(DraftedFolder, "a replacement changes nothing while a node uses the folder") {
  const auto files = libraft::posix_file_system();
  const auto lock = files->lock((folder / "lock").string());
  const Contents drafted = contents();
  CHECK(libraft::storage::replace_data(*files, folder).error() == libraft::errc::locked);
  CHECK(libraft::storage::finish_replacement(*files, folder).error() == libraft::errc::locked);
  CHECK(contents() == drafted);
}
