#include <libraft/storage/posix_file_system.hpp>

#include "platform/files.hpp"
#include "storage/quota_tracker.hpp"

namespace libraft {

std::shared_ptr<FileSystem> posix_file_system() {
  return std::make_shared<storage::QuotaTracker>(platform::system_files());
}

}  // namespace libraft
