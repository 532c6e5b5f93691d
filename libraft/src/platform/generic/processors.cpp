#include "platform/processors.hpp"

#include <algorithm>
#include <thread>

namespace libraft::platform {

std::size_t usable_processors() {
  return std::max(1U, std::thread::hardware_concurrency());
}

}  // namespace libraft::platform
