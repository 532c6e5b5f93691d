// Takes the place of the demo on Windows, which cannot pause a process with a signal.
#include "config.hpp"
#include "demo/demo.hpp"
#include "demo/demo_node.hpp"
#include "server.hpp"

namespace kvserver {

int run_demo(const char* /*program*/) {
  return report({kExitConfig, "the demo does not run on Windows. Start the nodes yourself; see 'kvserver --help'."});
}

std::unique_ptr<libraft::Transport> with_demo_commands(std::unique_ptr<libraft::Transport> transport) {
  return transport;
}

}  // namespace kvserver
