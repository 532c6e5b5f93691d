// What a child of fork() leaves to its parent, and what it may do.
#include "support/catch.hpp"
#include "support/host_cluster.hpp"

#include <libraft/start_node.hpp>

#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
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

}  // namespace libraft::test::calls
