// Describes an exception of any type.
#pragma once

#include <exception>
#include <string>

namespace libraft::base {

/// Call it only in a catch block.
[[nodiscard]] inline std::string exception_text() {
  try {
    throw;
  } catch (const std::exception& exception) {
    return exception.what();
  } catch (...) {
    return "it is not derived from std::exception";
  }
}

}  // namespace libraft::base
