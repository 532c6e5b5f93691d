#include "platform/processors.hpp"

#include "platform/linux/cpu_quota.hpp"

#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <fstream>
#include <thread>

namespace libraft::platform {
namespace {

/// Version 2 of cgroups has the quota and its period in one file, and version 1 in two. No limit is "max" or -1.
std::size_t quota_in(const std::string& group) {
  std::int64_t quota = 0;
  std::int64_t period = 0;
  std::ifstream(group + "/cpu.max") >> quota >> period;
  std::ifstream(group + "/cpu.cfs_quota_us") >> quota;
  std::ifstream(group + "/cpu.cfs_period_us") >> period;
  return quota > 0 && period > 0 ? static_cast<std::size_t>((quota - 1) / period + 1) : SIZE_MAX;
}

}  // namespace

std::size_t cpu_quota(const std::string& root) {
  std::size_t lowest = SIZE_MAX;
  std::ifstream groups(root + "/proc/self/cgroup");
  for (std::string id, controllers, path; getline(getline(getline(groups, id, ':'), controllers, ':'), path);) {
    if (!controllers.empty() && (',' + controllers + ',').find(",cpu,") == std::string::npos) continue;
    const std::string mount = root + (controllers.empty() ? "/sys/fs/cgroup" : "/sys/fs/cgroup/cpu");
    // Each ancestor limits the group too. A container may see only its own group, at the top.
    for (std::size_t end = path.size(); end != std::string::npos; end = path.rfind('/')) {
      path.resize(end);
      lowest = std::min(lowest, quota_in(mount + path));
    }
  }
  return lowest;
}

std::size_t usable_processors() {
  std::size_t count = std::max(1U, std::thread::hardware_concurrency());
  cpu_set_t mask;
  if (::sched_getaffinity(0, sizeof mask, &mask) == 0 && CPU_COUNT(&mask) < ::sysconf(_SC_NPROCESSORS_ONLN)) {
    count = static_cast<std::size_t>(CPU_COUNT(&mask));
  }
  return std::min(count, cpu_quota());
}

}  // namespace libraft::platform
