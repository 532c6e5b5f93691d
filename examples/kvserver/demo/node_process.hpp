// NodeProcess: a kvserver that the demo can kill, pause and cut off.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

namespace kvserver {

/// Invariant: unless the state is "killed", `pid_` is a child of this process, and `control_` is connected to it.
class NodeProcess {
 public:
  /// Starts this program again, with `settings`, which have the form NAME=value. `program` is argv[0]. The log goes to
  /// a file in `folder`.
  NodeProcess(std::string program, std::string name, std::vector<std::string> settings, std::filesystem::path folder);
  ~NodeProcess() { kill(); }
  NodeProcess(const NodeProcess&) = delete;
  NodeProcess& operator=(const NodeProcess&) = delete;

  [[nodiscard]] const std::string& name() const { return name_; }
  /// Returns "running", "killed", "paused" or "cut off".
  [[nodiscard]] std::string_view state();

  void kill();
  void pause();
  void cut_off();
  /// Starts the node again, lets it continue, or connects it again.
  void repair();

 private:
  void start();

  const std::string program_;
  const std::string name_;
  const std::vector<std::string> settings_;
  const std::filesystem::path log_;
  pid_t pid_ = 0;
  int control_ = -1;  // see demo_node.hpp
  std::string_view state_ = "killed";
};

}  // namespace kvserver
