// The example `sharded`, with the line that an operator adds to keep the way back open during an upgrade.
#include <libraft/admin/host_pages.hpp>
#include <libraft/group_host.hpp>
#include <libraft/libraft.hpp>

#include <utility>

namespace libraft {
namespace {

auto start_holding_host(HostSetup setup) {
  setup.adjust = [](NodeOptions& options) { options.hold_versions = true; };
  return start_host(std::move(setup));
}

}  // namespace
}  // namespace libraft

#define start_host start_holding_host       // NOLINT(readability-identifier-naming)
#include "../../examples/sharded/main.cpp"  // NOLINT(bugprone-suspicious-include)
