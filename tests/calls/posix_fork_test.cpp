// What a child of fork() leaves to its parent, and what it may do.
#include "support/catch.hpp"
#include "support/host_cluster.hpp"

#include <libraft/start_node.hpp>
#include <libraft/storage/data_folder.hpp>
#include <libraft/storage/posix_file_system.hpp>

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <filesystem>
#include <optional>

namespace libraft::test::calls {
namespace {

/// Returns true if the calling process has the file open. It allocates nothing.
bool has_open(const struct stat& file) {
  for (int descriptor = 0; descriptor < 1024; ++descriptor) {
    struct stat open {};
    if (::fstat(descriptor, &open) == 0 && open.st_dev == file.st_dev && open.st_ino == file.st_ino) return true;
  }
  return false;
}

bool has_exited_well(pid_t child) {
  int status = 0;
  return ::waitpid(child, &status, 0) == child && WIFEXITED(status) && WEXITSTATUS(status) == 0;
}

struct Forking : hosts::HostCluster {
  [[nodiscard]] std::unique_ptr<RaftNode> start_single() const {
    const NodeSetup setup{.id = {2}, .folder = folder / "node", .members = {peers[1]}, .logger = lines};
    return start_node(setup, std::make_unique<Counter>()).value();
  }
};

}  // namespace

TEST_CASE_METHOD(Forking, "a forked child keeps neither the folder nor the port of a node or a host") {
  start(setup_alone());
  auto node = start_single();
  struct stat lock {};
  REQUIRE(::stat((folder / "node/lock").c_str(), &lock) == 0);
  REQUIRE(has_open(lock));
  std::array<int, 2> may_end{};
  REQUIRE(::pipe(may_end.data()) == 0);
  const pid_t child = ::fork();
  if (child == 0) {
    char byte = 0;
    ::close(may_end[1]);
    // If it had the lock, a crash of the parent would not release that.
    ::_exit(::read(may_end[0], &byte, 1) == 0 && !has_open(lock) ? 0 : 1);
  }
  node.reset();
  running[1].reset();
  CHECK_NOTHROW(start_single());
  CHECK_NOTHROW(start(setup_alone()));
  for (const int descriptor : may_end) ::close(descriptor);
  CHECK(has_exited_well(child));
}

TEST_CASE_METHOD(Forking, "a forked child may destroy what it has inherited, as exit() does, and its calls fail") {
  GroupHost& host = start(setup_alone());
  create_on_all({{1}});
  auto node = start_single();
  auto logger = default_logger();
  std::optional client = node->ordered_client();
  std::optional job = node->while_leading([](const Leadership&) {});
  const pid_t child = ::fork();
  if (child == 0) {
    ::alarm(60);
    const bool are_refused = node->stop() == errc::stopped && host.query({1}, {}).error() == errc::stopped;
    job.reset();
    client.reset();
    node.reset();
    running[1].reset();
    logger.reset();
    ::_exit(are_refused ? 0 : 1);
  }
  CHECK(has_exited_well(child));
  CHECK(hosts::routed_count(host, 1) == "1");
  CHECK(node->submit(Bytes("up")));
}

TEST_CASE_METHOD(Forking, "a daemon uses the folder, the logger and the signals that its parent has prepared") {
  const bool does_parent_end = GENERATE(false, true);
  const std::string log = folder / "log";
  REQUIRE(start_single()->submit(Bytes("up")));
  const auto serve = [&](DataFolder& data, const std::shared_ptr<Logger>& logger, const StopSignals& signals) {
    if (!DataFolder(folder / "node").open()) return false;
    NodeSetup setup{.id = {2}, .members = {peers[1]}, .logger = logger};
    setup.make_storage = [&data] { return data.take_storage(); };
    const StartedNode node = start_node(setup, std::make_unique<Counter>());
    if (!node || hosts::reply_of(node->submit(Bytes("up"))) != "2" || !DataFolder(folder / "node").open()) return false;
    logger->log(LogLevel::error, "a line");
    ::kill(::getpid(), SIGTERM);
    return hosts::comes_true([&] { return std::filesystem::file_size(log) != 0; }) &&
           signals.wait_for(std::chrono::seconds(60));
  };
  const pid_t parent = ::fork();  // this process must not block the signals
  if (parent == 0) {
    ::dup2(::open(log.c_str(), O_WRONLY | O_CREAT, 0600), STDERR_FILENO);
    const StopSignals signals;
    std::shared_ptr<Logger> logger = default_logger(LogLevel::error);
    auto data = std::make_unique<DataFolder>(folder / "node");
    std::array<int, 2> may_begin{};
    if (data->open() || ::pipe(may_begin.data()) != 0) ::_exit(1);
    const pid_t daemon = ::fork();
    if (daemon == 0) {
      ::alarm(120);
      ::close(may_begin[1]);
      char byte = 0;
      ::_exit(::read(may_begin[0], &byte, 1) == 0 && serve(*data, logger, signals) ? 0 : 1);
    }
    if (does_parent_end) data.reset();
    if (does_parent_end) logger.reset();
    ::close(may_begin[1]);
    ::_exit(has_exited_well(daemon) ? 0 : 1);
  }
  CHECK(has_exited_well(parent));
}

TEST_CASE_METHOD(Forking, "a forked child keeps a descriptor of the program that has the number of a former lock") {
  const std::string path = folder / "lock";
  REQUIRE(posix_file_system()->lock(path));
  const int own = ::open(path.c_str(), O_RDONLY);
  const pid_t child = ::fork();
  if (child == 0) ::_exit(::fcntl(own, F_GETFD) == -1 ? 1 : 0);
  CHECK(has_exited_well(child));
  ::close(own);
}

TEST_CASE_METHOD(Forking, "a program that has closed the descriptor of a lock keeps the file that gets its number") {
  const int other = ::open("/dev/null", O_RDONLY);
  const int number = ::dup(other);  // the lowest one that is free
  ::close(number);
  std::unique_ptr<FileLock> lock = posix_file_system()->lock(folder / "lock").value();
  REQUIRE(::fcntl(number, F_GETFD) != -1);
  REQUIRE(::dup2(other, number) == number);
  const pid_t child = ::fork();
  if (child == 0) ::_exit(::fcntl(number, F_GETFD) == -1 ? 1 : 0);
  CHECK(has_exited_well(child));
  lock.reset();
  CHECK(::close(number) == 0);
  ::close(other);
}

}  // namespace libraft::test::calls
