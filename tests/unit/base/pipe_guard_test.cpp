#include "platform/signals.hpp"
#include "support/catch.hpp"

#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>

TEST_CASE("a write to a closed connection raises no signal under a guard, or after it") {
  const auto handler = std::signal(SIGPIPE, SIG_DFL);
  std::array<int, 2> ends{};
  REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()) == 0);
  ::close(ends[1]);
  {
    const libraft::platform::PipeGuard guard;
    const int error = ::send(ends[0], "x", 1, 0) < 0 ? errno : 0;
    CHECK(error == EPIPE);
  }
  sigset_t blocked;
  pthread_sigmask(SIG_BLOCK, nullptr, &blocked);
  CHECK(sigismember(&blocked, SIGPIPE) == 0);
  ::close(ends[0]);
  std::signal(SIGPIPE, handler);
}
