#include <libraft/storage/data_folder.hpp>

#include "base/api/host_folder.hpp"
#include "base/printable.hpp"
#include "platform/errors.hpp"
#include "platform/files.hpp"
#include "platform/fork.hpp"
#include "platform/paths.hpp"
#include "storage/backup.hpp"
#include "storage/opened_storage.hpp"
#include "storage/replacement.hpp"

#include <libraft/salvage.hpp>
#include <libraft/storage/open_backup.hpp>
#include <libraft/storage/posix_file_system.hpp>
#include <libraft/storage/wal_storage.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <random>
#include <string_view>
#include <utility>

namespace libraft {
namespace {

using platform::is_lack_of_space;
using platform::text_of;

/// Returns a number for a new cluster or incarnation. It is not zero.
std::uint64_t random_id() {
  std::random_device source;
  return (std::uint64_t{source()} << 32 | source()) | 1;
}

ClusterId renewed(ClusterId cluster) {
  return {cluster.value ^ (random_id() & DataFolder::kRenewedIdBits)};
}

// Whether another folder would solve the problem. It would not if a single file in a usable folder is unreadable: the
// node would start without its data.
bool is_about_folder(const std::string& folder, std::error_code error, std::string_view detail) {
  if (error == std::errc::read_only_file_system || error == std::errc::not_a_directory) return true;
  const bool names_data_file = detail.starts_with(folder + "/") && !detail.starts_with(folder + "/lock: ");
  return !names_data_file && (error == std::errc::permission_denied || error == std::errc::operation_not_permitted);
}

FolderProblem data_problem(std::string sentence) {
  return {FolderProblem::Cause::data, std::move(sentence)};
}

/// Returns whether the folder has a log of wal_storage(), and whether it has one of json_storage().
std::pair<bool, bool> kinds_of_logs_in(const std::filesystem::path& folder) {
  std::pair<bool, bool> kinds;
  std::error_code ignored;  // the replacement reports a folder that cannot be listed
  for (const auto& file : std::filesystem::directory_iterator(folder, ignored)) {
    const std::filesystem::path name = file.path().filename();
    kinds.first = kinds.first || name.extension() == ".wal";
    kinds.second = kinds.second || name == "raft_state.json" || name == "raft_log.jsonl";
  }
  return kinds;
}

storage::Opened salvaged_state(Storage& damaged) {
  const auto salvage = damaged.salvage();
  return salvage ? storage::Opened((*salvage)->damage().state) : storage::Opened(salvage.error());
}

}  // namespace

DataFolder::DataFolder(std::filesystem::path path, MakeStorage make_storage)
    : path_(std::move(path)), make_storage_(std::move(make_storage)) {
  if (!make_storage_) make_storage_ = [](const std::string& folder) { return wal_storage(folder); };
}

Result<std::filesystem::path> DataFolder::prepare() {
  storage_.reset();
  has_looked_ = false;
  // Without this check, the node would start, and fail when it first votes.
  if (const std::error_code error = platform::check_folder_access(text_of(path_))) {
    return fail(error, explain_folder_error(error));
  }
  if (base::is_folder_of_host(*posix_file_system(), text_of(path_))) {
    return fail(errc::invalid_argument,
                {FolderProblem::Cause::folder,
                 text_of(path_) + " has the data of a host, which a single node cannot open. Choose another folder."});
  }
  auto kept = storage::finish_replacement(*posix_file_system(), path_);
  if (!kept) return fail_replacement(kept.error());
  return kept;
}

std::error_code DataFolder::open() {
  return open_storage(false);
}

std::error_code DataFolder::open_lazily() {
  return open_storage(true);
}

std::error_code DataFolder::open_storage(bool is_lazy) {
  if (const std::error_code error = prepare().error()) return error;
  auto stored = make_storage_(text_of(path_));
  storage::Opened opened = is_lazy ? stored->open_lazily() : stored->open();
  storage::Opened found = opened;
  // The node repairs the damage, or waits for space. A salvage only reads.
  if (opened.error() == errc::no_space && kinds_of_logs_in(path_) == std::pair(false, false)) {
    found = std::optional<RecoveredState>();
  } else if ((opened.error() == errc::corrupt_data || opened.error() == errc::no_space) && stored->can_salvage()) {
    found = salvaged_state(*stored);
  }
  if (!found) return fail(found.error(), explain_storage_error(found.error(), stored->error_detail()));
  state_ = *std::move(found);
  has_looked_ = true;
  // The program may become a daemon before it starts its node.
  const std::string lock = text_of(path_ / storage::kFolderLockName);
  platform::set_lock_unused(lock, true);
  storage_ = std::make_unique<storage::OpenedStorage>(std::move(stored), std::move(opened), is_lazy,
                                                      [lock] { platform::set_lock_unused(lock, false); });
  return {};
}

bool DataFolder::is_empty() const {
  if (!has_looked_) return false;
  return !state_ || (state_->last == LogId{} && state_->loss.last == LogId{} && !state_->snapshot);
}

std::string DataFolder::describe_state() const {
  if (!state_) return "empty, this is the first start";
  const std::uint64_t start = state_->start.index.value;
  const std::uint64_t last = state_->last.index.value;
  return fmt::format(
      "term {}, {}, {}", state_->hard_state.term.value,
      last > start ? fmt::format("log entries {} to {}", start + 1, last) : "no log entries",
      state_->snapshot ? fmt::format("snapshot of entry {}", state_->snapshot->last.index.value) : "no snapshot");
}

std::unique_ptr<Storage> DataFolder::take_storage() {
  return std::move(storage_);
}

std::error_code DataFolder::format(ClusterId cluster, NodeId node) {
  if (const std::error_code refused = close_with(Content::empty)) return refused;
  const auto draft = make_draft();
  std::error_code error = draft->open().error();
  if (!error) error = draft->format({cluster, {}, node, {random_id()}}, {});
  if (error) return fail(error, explain_storage_error(error, draft->error_detail()));
  draft->close();
  return replace_empty_data();
}

Result<Survivor> DataFolder::inspect() {
  if (const std::error_code refused = close_with(Content::data)) return refused;
  std::string reason;
  auto survivor = inspect_survivor(*storage_, &reason);
  if (!survivor) return fail(survivor.error(), data_problem(reason + "."));
  return survivor;
}

Result<std::filesystem::path> DataFolder::recover(const std::string& address) {
  if (const std::error_code refused = close_with(Content::data)) return refused;
  const RecoveredCluster cluster{renewed(state_->identity.cluster), {random_id()}, address, true};
  std::string reason;
  const std::error_code error = recover_cluster(*storage_, *make_draft(), cluster, &reason);
  if (error) return discard_draft(error, reason);
  return accept_draft();
}

Result<BackupInfo> DataFolder::restore(const std::string& backup, ClusterId cluster, const Peer& self) {
  if (const std::error_code refused = close_with(Content::empty)) return refused;
  const auto file = open_backup(backup);
  if (!file) return fail(file.error(), data_problem(fmt::format("{}: {}.", backup, file.error().message())));
  const RestoredNode node{{cluster, {}, self.id, {random_id()}}, self.address};
  auto restored = storage::restore_as(**file, *make_draft(), node, {kRenewedIdBits});
  if (!restored) return discard_draft(restored.error().error, fmt::format("{}: {}", backup, restored.error().reason));
  if (const std::error_code error = replace_empty_data()) return error;
  return *std::move(restored);
}

Result<std::filesystem::path> DataFolder::force_give_way() {
  if (const std::error_code refused = close_with(Content::data)) return refused;
  Identity identity = state_->identity;
  identity.incarnation = {random_id()};
  const auto draft = make_draft();
  std::error_code error = draft->open().error();
  if (!error) error = draft->format(identity, {});
  const std::string detail = draft->error_detail();
  draft->close();
  if (error) return discard_draft(error, detail.empty() ? error.message() : detail);
  return accept_draft();
}

FolderProblem DataFolder::explain_storage_error(std::error_code error, const std::string& detail) const {
  const std::string folder = text_of(path_);
  if (is_lack_of_space(error) || is_about_folder(folder, error, detail)) return explain_folder_error(error);
  std::string what = detail.empty() ? error.message() : detail;
  if (error == errc::corrupt_data) {
    what += what.ends_with('.') ? " " : ". ";
    what +=
        "Keep these files. If the other nodes have a leader, move the files away and start this node with "
        "NodeOptions::cluster_exists. The leader then sends it all data.";
  }
  // The sentence must name the file, or at least its folder.
  return data_problem(what.find(folder) != std::string::npos ? what : fmt::format("{}: {}", folder, what));
}

FolderProblem DataFolder::explain_folder_error(std::error_code error) const {
  if (is_lack_of_space(error)) {
    return {
        FolderProblem::Cause::space,
        fmt::format("{}: no space is left on the volume. Enlarge it, or remove other files from it.", text_of(path_))};
  }
  return {FolderProblem::Cause::folder, fmt::format("cannot use the folder {}: {}. Check its path and its permissions.",
                                                    text_of(path_), error.message())};
}

std::error_code DataFolder::close_with(Content content) {
  const auto refuse = [this](std::string_view what) {
    return fail(errc::invalid_argument, data_problem(fmt::format("{} {}", text_of(path_), what)));
  };
  if (!storage_) return refuse("is not open.");
  if (content == Content::empty && !is_empty()) return refuse("has data. Move them away first.");
  if (content == Content::data && is_empty()) return refuse("has no data.");
  storage_->close();
  return {};
}

std::unique_ptr<Storage> DataFolder::make_draft() const {
  return make_storage_(text_of(storage::draft_folder(path_)));
}

Result<std::filesystem::path> DataFolder::accept_draft() {
  storage_.reset();
  auto kept = storage::replace_data(*posix_file_system(), path_);
  if (!kept) return fail_replacement(kept.error());
  return kept;
}

/// A storage does not see the files of the other kind, so it may have called a folder with data empty.
std::error_code DataFolder::replace_empty_data() {
  const auto [had_wal, had_json] = kinds_of_logs_in(path_);
  const auto [has_wal, has_json] = kinds_of_logs_in(storage::draft_folder(path_));
  if ((had_wal && !has_wal) || (had_json && !has_json)) {
    storage_.reset();
    return discard_draft(errc::invalid_argument, text_of(path_) + " has the data of another kind of storage");
  }
  const auto kept = accept_draft();
  if (kept) storage::discard_empty_data(*kept);
  return kept.error();
}

std::error_code DataFolder::discard_draft(std::error_code error, const std::string& reason) {
  // This frees the space of the draft. Otherwise, the next start does.
  static_cast<void>(storage::finish_replacement(*posix_file_system(), path_));
  const auto cause = is_lack_of_space(error) ? FolderProblem::Cause::space : FolderProblem::Cause::data;
  return fail(error, {cause, reason + ". The old data are unchanged."});
}

std::error_code DataFolder::fail_replacement(std::error_code error) {
  if (is_lack_of_space(error)) return fail(error, explain_folder_error(error));
  if (error == errc::locked) {
    return fail(error, data_problem(fmt::format("{}: another process uses this folder. Stop it.", text_of(path_))));
  }
  return fail(error, data_problem(fmt::format("{}: the data cannot be replaced: {}. Remove the cause, delete nothing, "
                                              "and start the node. It completes the replacement or keeps the old data.",
                                              text_of(path_), error.message())));
}

std::error_code DataFolder::fail(std::error_code error, FolderProblem problem) {
  problem_ = std::move(problem);
  return error;
}

std::string describe_losses(const Survivor& survivor) {
  std::string text;
  const LogId lost = survivor.loss.last;
  const std::uint64_t first = survivor.last.index.value + 1;
  if (!survivor.damage.empty()) text += fmt::format("The data are damaged: {}\n", base::printable(survivor.damage));
  if (lost.index.value > first) {
    text +=
        fmt::format("Entries {} to {} are lost. The last one has term {}.\n", first, lost.index.value, lost.term.value);
  } else if (lost != LogId{}) {
    text += fmt::format("Entry {} of term {} is lost.\n", lost.index.value, lost.term.value);
  }
  if (survivor.loss.is_suspected) {
    text += fmt::format("The log ended in damaged bytes, so entries after entry {} may be lost.\n",
                        std::max(lost.index, survivor.last.index).value);
  }
  if (survivor.loss == LogLoss{}) return text;
  return text +
         "They may contain acknowledged writes. If other nodes have data, first start all of them together\n"
         "with this one, because they repair each other.\n";
}

}  // namespace libraft
