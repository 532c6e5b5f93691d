#include "demo/node_process.hpp"

#include "config.hpp"
#include "demo/demo_node.hpp"

#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <system_error>
#include <utility>

extern "C" char** environ;  // not all systems declare it

namespace kvserver {
namespace {

void require(int error, const char* what) {
  if (error != 0) throw std::system_error(error, std::generic_category(), what);
}

/// Returns the variables of this process that are no settings of the kvserver.
std::vector<std::string> other_variables() {
  std::vector<std::string> others;
  for (char** at = environ; *at != nullptr; ++at) {
    const std::string_view variable = *at;
    const std::string_view name = variable.substr(0, variable.find('='));
    const auto is_it = [name](const Variable& setting) { return setting.name == name; };
    if (std::none_of(variables().begin(), variables().end(), is_it)) others.emplace_back(variable);
  }
  return others;
}

}  // namespace

NodeProcess::NodeProcess(std::string program, std::string name, std::vector<std::string> settings,
                         std::filesystem::path folder)
    : program_(std::move(program)),
      name_(std::move(name)),
      settings_(std::move(settings)),
      log_(std::move(folder) / (name_ + ".log")) {
  start();
}

void NodeProcess::start() {
  std::vector<std::string> variables = other_variables();
  variables.insert(variables.end(), settings_.begin(), settings_.end());
  variables.push_back(std::string(kDemoVariable) + "=" + log_.parent_path().string());
  std::vector<char*> environment;
  for (std::string& variable : variables) environment.push_back(variable.data());
  environment.push_back(nullptr);

  std::array<int, 2> pipe{};
  require(::pipe(pipe.data()) == 0 ? 0 : errno, "cannot make a pipe");
  for (const int end : pipe) ::fcntl(end, F_SETFD, FD_CLOEXEC);  // the demo starts one node at a time
  posix_spawn_file_actions_t files;
  require(::posix_spawn_file_actions_init(&files), "cannot start a node");
  ::posix_spawn_file_actions_adddup2(&files, pipe[0], STDIN_FILENO);
  ::posix_spawn_file_actions_addopen(&files, STDERR_FILENO, log_.c_str(), O_WRONLY | O_CREAT | O_APPEND, 0600);
  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
#ifndef __linux__
  // If the demo is killed, the group is orphaned, and the system wakes a paused node. See also demo_node.cpp.
  ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP);
#endif
  std::error_code has_no_proc;
  std::string program = std::filesystem::read_symlink("/proc/self/exe", has_no_proc);
  if (has_no_proc) program = program_;
  std::array<char*, 2> arguments{program.data(), nullptr};
  const int error = ::posix_spawnp(&pid_, program.c_str(), &files, &attributes, arguments.data(), environment.data());
  ::posix_spawnattr_destroy(&attributes);
  ::posix_spawn_file_actions_destroy(&files);
  ::close(pipe[0]);
  if (error != 0) ::close(pipe[1]);
  require(error, "cannot start a node");
  control_ = pipe[1];
  state_ = "running";
}

std::string_view NodeProcess::state() {
  if (state_ != "killed" && ::waitpid(pid_, nullptr, WNOHANG) == pid_) {  // it has ended by itself
    ::close(control_);
    state_ = "killed";
  }
  return state_;
}

void NodeProcess::kill() {
  if (state() == "killed") return;
  ::kill(pid_, SIGKILL);
  ::waitpid(pid_, nullptr, 0);
  ::close(control_);
  state_ = "killed";
}

void NodeProcess::pause() {
  if (state() != "running") return;
  ::kill(pid_, SIGSTOP);
  state_ = "paused";
}

void NodeProcess::cut_off() {
  if (state() != "running" || ::write(control_, &kCutOff, 1) != 1) return;
  state_ = "cut off";
}

void NodeProcess::repair() {
  const std::string_view state = this->state();
  if (state == "killed") return start();
  if (state == "paused") ::kill(pid_, SIGCONT);
  if (state == "cut off" && ::write(control_, &kConnect, 1) != 1) return;
  state_ = "running";
}

}  // namespace kvserver
