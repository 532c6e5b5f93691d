#include "platform/processors.hpp"

#include "platform/linux/cpu_quota.hpp"
#include "support/catch.hpp"
#include "support/temporary_directory.hpp"

#include <sched.h>

#include <cstdint>
#include <filesystem>
#include <fstream>
#include <future>
#include <map>
#include <string>

namespace libraft::platform {
namespace {

std::size_t quota_with(const std::string& groups, std::map<std::string, std::string> files) {
  const test::TemporaryDirectory root;
  files["../../../proc/self/cgroup"] = groups;
  for (const auto& [name, text] : files) {
    const auto path = std::filesystem::path(root / ("sys/fs/cgroup/" + name)).lexically_normal();
    std::filesystem::create_directories(path.parent_path());
    std::ofstream(path) << text << '\n';
  }
  return cpu_quota(root.path());
}

TEST_CASE("the CPU quota is the lowest one of the control group and its ancestors") {
  CHECK(quota_with("0::/", {}) == SIZE_MAX);
  CHECK(quota_with("0::/", {{"cpu.max", "max 100000"}}) == SIZE_MAX);
  CHECK(quota_with("0::/", {{"cpu.max", "400000 100000"}}) == 4);
  CHECK(quota_with("0::/", {{"cpu.max", "10000 100000"}}) == 1);
  CHECK(quota_with("0::/a/b:c", {{"a/cpu.max", "250000 100000"}, {"a/b:c/cpu.max", "800000 100000"}}) == 3);
  CHECK(quota_with("0::/a", {{"a/cpu.max", "max 100000"}, {"other/cpu.max", "100000 100000"}}) == SIZE_MAX);
  CHECK(quota_with("nonsense", {{"cpu.max", "1 0"}}) == SIZE_MAX);
}

TEST_CASE("the CPU quota is also read from version 1 of control groups") {
  const auto with = [](const std::string& groups, const char* quota) {
    return quota_with(groups, {{"cpu/cpu.cfs_quota_us", quota}, {"cpu/cpu.cfs_period_us", "50000"}});
  };
  CHECK(with("3:cpuset:/\n2:cpu,cpuacct:/docker/outside\n0::/", "100000") == 2);
  CHECK(with("2:cpu:/", "-1") == SIZE_MAX);
  CHECK(with("3:cpuset:/\n2:cpuacct:/", "100000") == SIZE_MAX);
}

#if defined(__linux__)
TEST_CASE("an affinity mask limits the usable processors") {
  const auto pinned = [] {
    cpu_set_t mask;
    CPU_ZERO(&mask);
    CPU_SET(static_cast<std::size_t>(::sched_getcpu()), &mask);
    return ::sched_setaffinity(0, sizeof mask, &mask) == 0 ? usable_processors() : 0;
  };
  CHECK(std::async(std::launch::async, pinned).get() == 1);
}
#endif

}  // namespace
}  // namespace libraft::platform
