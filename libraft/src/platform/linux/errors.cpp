#include "platform/errors.hpp"

namespace libraft::platform {

std::uint32_t to_linux_number(std::error_code error) {
  return static_cast<std::uint32_t>(error.value());
}

std::error_code from_linux_number(std::uint32_t number) {
  return {static_cast<int>(number), std::generic_category()};
}

}  // namespace libraft::platform
