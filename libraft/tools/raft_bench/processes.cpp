#include "processes.hpp"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <stdexcept>
#include <system_error>

namespace libraft::bench {
namespace {

/// Throws the error of the last system call if `is_done` is false.
void require(bool is_done, const char* what) {
  if (!is_done) throw std::system_error(errno, std::generic_category(), what);
}

/// Returns a socket that is bound to a free port of 127.0.0.1, and its address.
std::pair<int, sockaddr_in> bound_socket() {
  const int socket = ::socket(AF_INET, SOCK_STREAM, 0);
  require(socket >= 0, "cannot create a socket");
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof address;
  auto* const generic = reinterpret_cast<sockaddr*>(&address);
  require(::bind(socket, generic, size) == 0 && ::getsockname(socket, generic, &size) == 0, "cannot find a free port");
  return {socket, address};
}

}  // namespace

pid_t start_process(const std::string& name, const std::function<void()>& work) {
  const pid_t process = ::fork();
  require(process >= 0, "cannot start a process");
  if (process != 0) return process;
  int status = 0;
  try {
    work();
  } catch (const std::exception& error) {
    fmt::print(stderr, "raft_bench: {}: {}\n", name, error.what());
    status = 1;
  }
  std::_Exit(status);
}

void wait_for(std::size_t processes, const std::function<void()>& on_failure) {
  bool has_failed = false;
  for (; processes > 0; --processes) {
    int status = 0;
    require(::waitpid(-1, &status, 0) > 0, "cannot wait for a process");
    if (WIFEXITED(status) && WEXITSTATUS(status) == 0) continue;
    has_failed = true;
    on_failure();
  }
  if (has_failed) throw std::runtime_error("a process failed");
}

std::vector<std::uint16_t> free_ports(std::size_t count) {
  std::vector<std::uint16_t> ports;
  std::vector<int> sockets;
  while (ports.size() < count) {
    const auto [socket, address] = bound_socket();
    sockets.push_back(socket);
    ports.push_back(ntohs(address.sin_port));
  }
  for (const int socket : sockets) ::close(socket);
  return ports;
}

std::pair<int, int> connected_sockets() {
  const auto [listener, address] = bound_socket();
  require(::listen(listener, 1) == 0, "cannot listen");
  const int client = ::socket(AF_INET, SOCK_STREAM, 0);
  require(client >= 0 && ::connect(client, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0,
          "cannot connect");
  const int server = ::accept(listener, nullptr, nullptr);
  require(server >= 0, "cannot accept a connection");
  ::close(listener);
  const int on = 1;
  for (const int socket : {client, server}) ::setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  return {client, server};
}

bool read_all(int file, void* data, std::size_t size) {
  auto* at = static_cast<char*>(data);
  while (size > 0) {
    const ssize_t count = ::read(file, at, size);
    require(count >= 0, "cannot read from a connection");
    if (count == 0) return false;
    at += count;
    size -= static_cast<std::size_t>(count);
  }
  return true;
}

void write_all(int file, const void* data, std::size_t size) {
  const auto* at = static_cast<const char*>(data);
  while (size > 0) {
    const ssize_t count = ::write(file, at, size);
    require(count > 0, "cannot write to a connection");
    at += count;
    size -= static_cast<std::size_t>(count);
  }
}

void* shared_memory(std::size_t size) {
  void* const memory = ::mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  require(memory != MAP_FAILED, "cannot share memory");
  return memory;
}

}  // namespace libraft::bench
