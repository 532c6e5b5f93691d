// DataFolder::give_way and resume. They read the metadata of the node, which the storages do not know.
#include "node/recovery/resumption.hpp"
#include "platform/paths.hpp"

#include <libraft/error.hpp>
#include <libraft/storage/data_folder.hpp>

#include <memory>
#include <utility>

namespace libraft {

Result<std::filesystem::path> DataFolder::give_way() {
  if (!storage_ || !state_ || is_empty() || node::has_rival(state_->memo)) return force_give_way();
  return fail(
      errc::cancelled,
      {FolderProblem::Cause::data,
       platform::text_of(path_) +
           ": no stranger has stopped this node, so its cluster may need these data. "
           "Give way only if `raftctl explain` names a stranger, and the data of that other cluster are to stay."});
}

std::error_code DataFolder::resume() {
  if (const std::error_code refused = close_with(Content::data)) return refused;
  const std::optional<std::string> memo = state_ ? node::memo_for_resumption(state_->memo) : std::nullopt;
  if (!memo) {
    return fail(errc::invalid_argument,
                {FolderProblem::Cause::data,
                 platform::text_of(path_) + ": no stranger has stopped this node, and it has not diverged."});
  }
  const std::unique_ptr<Storage> stored = std::move(storage_);
  std::error_code error = stored->open().error();
  if (!error) error = stored->write_memo(*memo);
  return error ? fail(error, explain_storage_error(error, stored->error_detail())) : error;
}

}  // namespace libraft
