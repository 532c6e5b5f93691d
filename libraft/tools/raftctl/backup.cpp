// raftctl backup, save-set-aside and verify-backup: fetches a backup into a file or a pipe, and verifies one.
#include "backup_source.hpp"
#include "base/printable.hpp"
#include "commands.hpp"
#include "host/cluster/backup_set.hpp"
#include "placement/group_list.hpp"
#include "set_aside.hpp"
#include "survey.hpp"

#include <libraft/backup.hpp>
#include <libraft/http/typed_input.hpp>
#include <libraft/storage/open_backup.hpp>
#include <libraft/storage/posix_file_system.hpp>

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <system_error>
#include <utility>

namespace raftctl {
namespace {

namespace fs = std::filesystem;
using libraft::BackupInfo;
using libraft::hosting::BackupContents;

std::string shown_path(const std::string& path) {
  return libraft::base::printable(path);
}

void check(std::error_code error, const std::string& path) {
  if (error) throw Failure(kNotDone, fmt::format("{}: {}.", shown_path(path), error.message()));
}

std::error_code last_system_error() {
  return {errno, std::system_category()};
}

ClusterIdentity origin_of(const BackupInfo& info) {
  const libraft::Incarnation founder = info.snapshot.configuration.value.founder;
  return {fmt::format("{:016x}", info.source.cluster.value),
          founder == libraft::Incarnation{} ? "" : fmt::format("{:016x}", founder.value)};
}

/// Shows the progress if the file has a size. A download shows its own.
libraft::Expected<BackupContents> verify_file(libraft::File& file) {
  const libraft::Result<std::uint64_t> size = file.size();
  Works works{{"verify_backup", "Verifying the backup", "bytes", 0, size ? *size : 0}};
  return libraft::hosting::verify_backups(file, [&](std::uint64_t bytes) {
    works.front().done += bytes;
    if (size) show_progress(works);
  });
}

/// Behind a load balancer, another node can have made the backup than the one that was checked.
BackupContents verified(libraft::File& file, const BackupSource& source) {
  auto contents = verify_file(file);
  if (!contents)
    throw Failure(kNotDone, fmt::format("The backup of {} is not usable: {}.", source.name(), contents.error().reason));
  for (std::size_t i = 0; i < contents->parts.size(); ++i) {
    const ClusterIdentity origin = origin_of(contents->parts[i].info);
    const Node& node = source.makers().at(i);
    if (!origin.differs_from(node.members.cluster)) continue;
    throw Failure(kNotDone, fmt::format("{} has sent a backup of the cluster {}, and not of the cluster {}.", node.url,
                                        origin.text(), node.members.cluster.text()));
  }
  return *std::move(contents);
}

/// Lets verify_backup() read a download, and copies it to a stream meanwhile. The last piece stays back until finish(),
/// so a backup that fails is also incomplete, even for a pipeline that ignores the exit status.
class StreamCopy final : public libraft::File {
 public:
  StreamCopy(BackupSource& source, std::FILE* to, std::string path)
      : source_(source), to_(to), path_(std::move(path)) {}

  libraft::Result<std::size_t> read_at(std::uint64_t, std::span<char> into) override {
    std::size_t done = 0;
    while (done < into.size() && (taken_ < piece_.size() || !source_.is_complete())) {
      if (taken_ == piece_.size()) {
        write_piece();
        piece_ = source_.next_piece();
        taken_ = 0;
      }
      const std::size_t count = piece_.copy(into.data() + done, into.size() - done, taken_);
      taken_ += count;
      done += count;
    }
    return done;
  }
  libraft::Result<std::uint64_t> size() override { return std::make_error_code(std::errc::invalid_seek); }
  std::error_code write_at(std::uint64_t, std::string_view) override { return libraft::errc::invalid_argument; }
  std::error_code truncate(std::uint64_t) override { return libraft::errc::invalid_argument; }
  std::error_code sync() override { return libraft::errc::invalid_argument; }

  void finish() {
    write_piece();
    // Only a stream that the shell has redirected to a file or a disk can be synced. For the others, each system has
    // its own error.
    struct stat file {};
    if (::fstat(fileno(to_), &file) != 0) check(last_system_error(), path_);
    if (!S_ISREG(file.st_mode) && !S_ISBLK(file.st_mode)) return;
    if (::fsync(fileno(to_)) != 0 && errno != EINVAL && errno != ENOTSUP) check(last_system_error(), path_);
  }

 private:
  void write_piece() {
    const bool is_written = std::fwrite(piece_.data(), 1, piece_.size(), to_) == piece_.size() && std::fflush(to_) == 0;
    if (!is_written) check(last_system_error(), path_);
  }

  BackupSource& source_;
  std::FILE* const to_;
  const std::string path_;
  std::string piece_;
  std::size_t taken_ = 0;  // of piece_
};

/// Returns true if what is written to the descriptor ends up in this file or pipe. /dev/null keeps nothing.
bool is_written_by(const struct stat& file, int descriptor) {
  struct stat other {};
  return !S_ISCHR(file.st_mode) && ::fstat(descriptor, &other) == 0 && file.st_dev == other.st_dev &&
         file.st_ino == other.st_ino;
}

void require_stream_for_backup(std::FILE* stream, const std::string& name) {
  struct stat file {};
  // The connection to the node would get the number of a closed descriptor.
  if (::fstat(fileno(stream), &file) != 0) check(last_system_error(), name);
  if (isatty(fileno(stream)) != 0) throw Failure(kUsage, "A backup is binary. Send it to a file or a pipe.");
  if (is_written_by(file, STDERR_FILENO)) {
    throw Failure(kUsage, "The standard error leads to the same place as the backup, and would damage it.");
  }
}

/// A rename must not replace the names of descriptors, even if they lead to regular files.
bool is_stream(const std::string& path) {
  std::error_code ignored;
  return is_standard_output(path) || path.starts_with("/dev/fd/") || path.starts_with("/dev/std") ||
         fs::is_fifo(path, ignored) || fs::is_character_file(path, ignored);
}

std::string name_of_stream(const std::string& path) {
  return is_standard_output(path) ? "The standard output" : path;
}

/// A node without a quorum has only what it has applied, so the one that has applied most is the best source.
Node source_of(const Cluster& cluster, const Arguments& given) {
  Survey found = checked_survey(cluster);
  if (!given.node.empty()) require_member(found.contact.members, given.node);
  const auto applied = [](const Node& node) { return number_in(node.status, "lastApplied"); };
  for (Sighting& seen : found.members) {
    const bool is_named = !given.node.empty() && seen.member.is_named(given.node);
    if (is_named && !seen.node) {
      throw Failure(kNotDone, fmt::format("{} does not answer at {}.", given.node, seen.member.raft_url));
    }
    if (is_named) return *std::move(seen.node);
    const bool may_serve = given.is_local && seen.node && seen.node->status.find("failure") == nullptr;
    if (may_serve && applied(*seen.node) > applied(found.contact)) found.contact = *seen.node;
  }
  if (!given.is_local && text_in(found.contact.status, "leaderId").empty()) {
    fmt::print(stderr, "{} knows no leader. Without a quorum, only --local saves its data.\n", found.contact.name());
  }
  return std::move(found.contact);
}

BackupContents save_to_stream(BackupSource& source, const Arguments& given, std::FILE* stream) {
  static_cast<void>(std::signal(SIGPIPE, SIG_IGN));
  StreamCopy copy(source, stream, name_of_stream(given.file));
  BackupContents contents = verified(copy, source);
  copy.finish();
  return contents;
}

Failure kept_file(const Arguments& given, const std::string& reason) {
  return {kNotDone,
          fmt::format("{} stays as it is, and nothing was saved, because {}. Choose another name, or move that file "
                      "away. --force replaces it.",
                      shown_path(given.file), reason)};
}

void download_to(libraft::File& file, BackupSource& source, const std::string& path) {
  for (std::uint64_t offset = 0; !source.is_complete();) {
    try {
      const std::string piece = source.next_piece();
      check(file.write_at(offset, piece), path);
      offset += piece.size();
    } catch (const Unavailable&) {
      const std::optional<std::uint64_t> kept = source.repeat_group();
      if (!kept) throw;
      check(file.truncate(offset = *kept), path);
    }
  }
}

/// Returns the backup that a new one would replace. An empty file has nothing to lose.
BackupContents older_backup(const Arguments& given) {
  std::error_code ignored;
  if (given.is_forced || !fs::exists(given.file, ignored) || fs::is_empty(given.file, ignored)) return {};
  const auto file = libraft::open_backup(given.file);
  check(file.error(), given.file);
  auto contents = verify_file(**file);
  if (!contents) throw kept_file(given, "it is no usable backup: " + contents.error().reason);
  return *std::move(contents);
}

void require_successor(const BackupContents& newer, const BackupContents& older, const Arguments& given) {
  if (const std::string lack = libraft::hosting::lack_of_backup(newer, older); !lack.empty())
    throw kept_file(given, "unlike the new backup, it has " + lack);
  // The indexes of a replica that is set aside jump when it is saved, so they prove nothing.
  if (!given.set_aside.empty() && !older.parts.empty() &&
      older.parts.front().info.source != newer.parts.front().info.source)
    throw kept_file(given, "it is the backup of another replica");
}

/// An older backup with the same name stays until the new one is verified and durable.
BackupContents save_to_file(BackupSource& source, const Arguments& given) {
  const BackupContents older = older_backup(given);
  Download::defer_stop_signals();
  const auto files = libraft::posix_file_system();
  const std::string part = fmt::format("{}.{}.part", given.file, getpid());
  const auto file = files->open(part, libraft::OpenMode::create);
  check(file.error(), given.file);
  BackupContents contents;
  try {
    std::error_code ignored;  // some file systems have no permissions
    fs::permissions(part, fs::perms::owner_read | fs::perms::owner_write, ignored);
    download_to(**file, source, given.file);
    check((*file)->sync(), given.file);
    contents = verified(**file, source);
    require_successor(contents, older, given);
    check(files->rename(part, given.file), given.file);
  } catch (const Failure&) {
    static_cast<void>(files->remove(part));
    throw;
  }
  check(files->sync_directory(fs::absolute(given.file).parent_path().string()), given.file);
  return contents;
}

/// The file or the pipe that the user has named.
class Destination {
 public:
  /// Comes before any request, so that the reader of a named pipe sees its end after any failure.
  explicit Destination(const Arguments& given) : given_(given) {
    std::error_code ignored;
    if (is_stream(given.file)) {
      stream_.reset(is_standard_output(given.file) ? stdout : std::fopen(given.file.c_str(), "wb"));
      if (!stream_) check(last_system_error(), given.file);
      require_stream_for_backup(stream_.get(), name_of_stream(given.file));
    } else if (given.file.empty() || (fs::exists(given.file, ignored) && !fs::is_regular_file(given.file, ignored))) {
      throw Failure(kUsage, fmt::format("'{}' is not the name of a regular file or a pipe.", shown_path(given.file)));
    }
  }

  [[nodiscard]] BackupContents save(BackupSource source) const {
    return stream_ ? save_to_stream(source, given_, stream_.get()) : save_to_file(source, given_);
  }

 private:
  struct Close {
    void operator()(std::FILE* file) const { static_cast<void>(file == stdout || std::fclose(file) == 0); }
  };

  const Arguments& given_;
  std::unique_ptr<std::FILE, Close> stream_;
};

std::string contents_of(const std::string& path, const BackupInfo& info) {
  return fmt::format("{} has everything up to entry {}. Its {} bytes are verified.\n",
                     path == "-" ? "The backup" : shown_path(path), info.snapshot.last.index.value, info.size);
}

Report report_of_single(const std::string& path, const BackupInfo& info) {
  const ClusterIdentity origin = origin_of(info);
  const std::uint64_t group = info.source.group.value;
  json::Writer out;
  out.begin_object().member("ok", true).member("size", info.size).member("cluster", origin.id);
  if (group != 0) out.member("group", group);
  out.member("lastIndex", info.snapshot.last.index.value).member("lastTerm", info.snapshot.last.term.value);
  const std::string part = group == 0 ? "" : fmt::format("group {} of ", group);
  return {contents_of(path, info) + fmt::format("It is from {}the cluster {}.\n", part, origin.text()),
          out.end_object().take().value_or("{}")};
}

Report report_of_set(const std::string& path, const BackupContents& contents, bool is_local) {
  std::vector<libraft::GroupId> groups;
  groups.reserve(contents.parts.size());
  for (const auto& part : contents.parts) groups.push_back(part.info.source.group);
  std::string text =
      fmt::format("{} has {} {}. Its {} bytes are verified.\n", path == "-" ? "The backup" : shown_path(path),
                  groups.size(), groups.size() == 1 ? "group" : "groups", contents.size);
  json::Writer out;
  out.begin_object().member("ok", true).member("size", contents.size);
  out.member("groups", libraft::placement::group_list_text(groups));
  if (is_local) {
    out.member("local", true);
    text += "Each group has the data of one host alone, so acknowledged writes may be missing.\n";
  }
  return {std::move(text), out.end_object().take().value_or("{}")};
}

/// One replica that cannot be saved must not keep the others from it.
Report save_all_set_aside(const Cluster& cluster, const Arguments& given) {
  if (!means_all(given.set_aside)) throw Failure(kUsage, "An id belongs to one host. Name that host.");
  if (given.file.empty() || given.file == "-") throw Failure(kUsage, "Name a folder for the backups.");
  std::string problems;
  const std::vector<SetAside> hosts = means_all(given.node) ? find_all_set_aside(cluster, problems)
                                                            : std::vector{find_set_aside(cluster, given.node, {})};
  check(libraft::posix_file_system()->create_directories(given.file), given.file);
  std::string text;
  json::Writer out;
  out.begin_object().member("ok", true).key("files").begin_array();
  for (const auto& [host, replicas] : hosts) {
    problems += remark_on_pending(host);
    for (const json::Value& replica : replicas) {
      const std::string id = text_in(replica, "id");
      if (is_set_in(replica, "redundant") || (text_in(replica, "group") == "0" && id.starts_with("0-"))) continue;
      // The names come from the cluster, and must not lead out of the folder.
      std::string name = fmt::format("host-{}-{}", host.id, id);
      std::replace(name.begin(), name.end(), '/', '_');
      Arguments one = given;
      one.file = (fs::path(given.file) / name).string();
      try {
        text += contents_of(one.file, Destination(one).save({cluster.renewed(), host, id}).parts.front().info);
        out.string(one.file);
      } catch (const Failure& failure) {
        problems += fmt::format("Replica {} of host {} is not saved: {}\n", id, host.id, failure.what());
      }
    }
  }
  if (!problems.empty()) throw Failure(kNotDone, text + problems.substr(0, problems.size() - 1));
  if (text.empty()) text = "No host that was asked has set writes aside which the cluster lacks.\n";
  return {std::move(text), out.end_array().end_object().take().value_or("{}")};
}

}  // namespace

bool is_standard_output(const std::string& path) {
  if (path == "-" || path == "/dev/stdout" || path == "/dev/fd/1" || path == "/proc/self/fd/1") return true;
  std::error_code ignored;
  if (fs::is_regular_file(fs::symlink_status(path, ignored))) return false;  // a rename replaces it
  struct stat file {};
  return ::stat(path.c_str(), &file) == 0 && is_written_by(file, STDOUT_FILENO);
}

Report back_up(const Cluster& cluster, const Arguments& given) {
  const Destination destination(given);
  if (const std::vector<HostView> endpoints = endpoints_of_all_groups(cluster.with_half_the_time());
      !endpoints.empty()) {
    if (!given.node.empty()) throw Failure(kUsage, "A backup of all groups takes no node. Add --group for one group.");
    return report_of_set(given.file, destination.save({cluster, endpoints, given.is_local}), given.is_local);
  }
  const Node node = source_of(cluster.renewed(), given);
  const BackupInfo info = destination.save({cluster, node, given.is_local}).parts.front().info;

  const std::uint64_t last = info.snapshot.last.index.value;
  std::string text = contents_of(given.file, info);
  json::Writer out;
  out.begin_object().member("nodeId", node.name()).member("size", info.size).member("lastIndex", last);
  if (given.is_local) {
    const std::uint64_t omitted = std::max(number_in(node.status, "lastLogIndex"), last) - last;
    out.member("local", true).member("omittedEntries", omitted);
    text += fmt::format("These are the data of {} alone, so acknowledged writes may be missing.\n", node.name());
    if (omitted > 0) {
      text += fmt::format("Its log has {} that it has not applied. A recovery would keep {}.\n",
                          libraft::base::counted(omitted, "more entry", "more entries"), omitted == 1 ? "it" : "them");
    }
  }
  return {std::move(text), out.end_object().take().value_or("{}")};
}

Report save_set_aside(const Cluster& cluster, const Arguments& given) {
  if (means_all(given.node) || means_all(given.set_aside)) return save_all_set_aside(cluster, given);
  const Destination destination(given);
  const SetAside found = find_set_aside(cluster, given.node, {std::string(libraft::http::unwrapped(given.set_aside))});
  return report_of_single(
      given.file, destination.save({cluster, found.host, text_in(found.replicas.front(), "id")}).parts.front().info);
}

Report check_backup(const Cluster&, const Arguments& given) {
  if (given.file == "-" && isatty(STDIN_FILENO) != 0)
    throw Failure(kUsage, "A backup is binary. Use a file or a pipe.");
  const auto file = libraft::open_backup(given.file);
  check(file.error(), given.file);
  const auto contents = verify_file(**file);
  if (!contents) throw Failure(kNotDone, fmt::format("{}: {}.", shown_path(given.file), contents.error().reason));
  if (contents->is_set) return report_of_set(given.file, *contents, false);
  return report_of_single(given.file, contents->parts.front().info);
}

}  // namespace raftctl
