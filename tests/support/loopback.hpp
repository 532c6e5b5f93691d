// A loopback address for each test process, so that tests that run side by side can use the same ports.
#pragma once

#include "platform/process.hpp"

#include <string>

namespace libraft::test {

/// Linux answers on all of 127.0.0.0/8.
inline std::string loopback_address() {
  const auto pid = static_cast<unsigned>(platform::process_id());
  return "127.72." + std::to_string(pid / 250 % 250) + "." + std::to_string(1 + pid % 250);
}

}  // namespace libraft::test
