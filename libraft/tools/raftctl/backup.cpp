// raftctl backup: fetches a backup from a running node, and verifies it.
#include "commands.hpp"
#include "survey.hpp"

#include <libraft/backup.hpp>
#include <libraft/storage/posix_file_system.hpp>

#include <fmt/format.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <filesystem>
#include <system_error>

namespace raftctl {
namespace {

namespace fs = std::filesystem;

volatile std::sig_atomic_t is_interrupted = 0;

/// The first signal lets the command clean up after its current request. A second one ends the program at once.
void defer_stop_signals() {
  for (const int number : {SIGINT, SIGTERM, SIGHUP}) {
    const auto before = std::signal(number, [](int received) {
      is_interrupted = 1;
      static_cast<void>(std::signal(received, SIG_DFL));
    });
    if (before == SIG_IGN) static_cast<void>(std::signal(number, SIG_IGN));  // as under nohup
  }
}

void check(std::error_code error, const std::string& path) {
  if (error) throw Failure(kNotDone, fmt::format("{}: {}.", path, error.message()));
}

/// A terminal gets one line that changes, and a log one line for each tenth.
void show_progress(std::uint64_t before, std::uint64_t done, std::uint64_t size) {
  const bool is_terminal = isatty(STDERR_FILENO) != 0;
  if (!is_terminal && (10 * before / size == 10 * done / size || (before == 0 && done == size))) return;
  fmt::print(stderr, "{:3} % of {} bytes{}", 100 * done / size, size, is_terminal && done < size ? '\r' : '\n');
}

/// Each request has the whole timeout, because the size of a backup has no bound.
std::string fetch_piece(const Cluster& cluster, const std::string& url, const std::string& path) {
  while (true) {
    if (is_interrupted != 0) throw Failure(kNotDone, "The backup was interrupted.");
    Answer answer = cluster.send(url, "POST", path);
    if (answer.status == 200 && !answer.body.empty()) return std::move(answer.body);
    if (answer.status == 0 && cluster.pause()) continue;
    static_cast<void>(content_of(answer, url));
    throw Failure(kNotDone, url + " has sent only a part of the backup.");
  }
}

void fetch(const Cluster& cluster, const Node& node, libraft::File& file, const std::string& path) {
  const std::string& url = node.url;
  const json::Value begun = content_of(cluster.renewed().send(node, "POST", "/raft/backup"), url);
  const std::string query = "?id=" + text_in(begun, "id");
  const std::uint64_t size = number_in(begun, "size");
  const auto end = [&] { static_cast<void>(cluster.renewed().send(url, "DELETE", "/raft/backup" + query)); };
  try {
    for (std::uint64_t offset = 0; offset < size;) {
      const std::string piece =
          fetch_piece(cluster.renewed(), url, fmt::format("/raft/backup/piece{}&offset={}", query, offset));
      check(file.write_at(offset, piece), path);
      show_progress(offset, offset + piece.size(), size);
      offset += piece.size();
    }
  } catch (const Failure&) {
    end();
    throw;
  }
  end();
}

/// Behind a load balancer, another node can have made the backup than the one that was checked.
void require_origin(const libraft::BackupInfo& info, const Node& node) {
  const libraft::Incarnation founder = info.snapshot.configuration.value.founder;
  const ClusterIdentity origin{fmt::format("{:016x}", info.source.cluster.value),
                               founder == libraft::Incarnation{} ? "" : fmt::format("{:016x}", founder.value)};
  if (!origin.differs_from(node.members.cluster)) return;
  throw Failure(kNotDone, fmt::format("{} has sent a backup of the cluster {}, and not of the cluster {}.", node.url,
                                      origin.text(), node.members.cluster.text()));
}

}  // namespace

/// An older backup with the same name stays until the new one is verified and durable.
Report back_up(const Cluster& cluster, const Arguments& given) {
  std::error_code error;
  if (given.file.empty() || (fs::exists(given.file, error) && !fs::is_regular_file(given.file, error))) {
    throw Failure(kUsage, fmt::format("'{}' is not the name of a regular file.", given.file));
  }
  const Node node = checked_survey(cluster).contact;
  defer_stop_signals();
  const auto files = libraft::posix_file_system();
  const std::string part = fmt::format("{}.{}.part", given.file, getpid());
  const auto file = files->open(part, libraft::OpenMode::create);
  check(file.error(), given.file);
  libraft::BackupInfo info;
  try {
    fs::permissions(part, fs::perms::owner_read | fs::perms::owner_write, error);  // some file systems have none
    fetch(cluster, node, **file, given.file);
    check((*file)->sync(), given.file);
    std::string reason;
    const auto verified = libraft::verify_backup(**file, &reason);
    if (!verified) throw Failure(kNotDone, fmt::format("The backup of {} is not usable: {}.", node.name(), reason));
    info = *verified;
    require_origin(info, node);
    check(files->rename(part, given.file), given.file);
  } catch (const Failure&) {
    static_cast<void>(files->remove(part));
    throw;
  }
  check(files->sync_directory(fs::absolute(given.file).parent_path().string()), given.file);
  const std::uint64_t last = info.snapshot.last.index.value;
  json::Writer out;
  out.begin_object().member("nodeId", node.name()).member("size", info.size).member("lastIndex", last).end_object();
  return {fmt::format("{} has everything up to entry {}. Its {} bytes are verified.\n", given.file, last, info.size),
          out.take().value_or("{}")};
}

}  // namespace raftctl
