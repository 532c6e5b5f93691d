// Describes an exception of any type.
#pragma once

#include <exception>
#include <new>
#include <string>
#include <string_view>

namespace libraft::base {

/// Returns `prefix` and the text of the current exception. Call it only in a catch block.
[[nodiscard]] inline std::string exception_text(std::string_view prefix = {}) {
  const char* what = "it is not derived from std::exception";
  try {
    throw;
  } catch (const std::bad_alloc&) {
    what = "the process ran out of memory (std::bad_alloc)";
  } catch (const std::exception& exception) {
    what = exception.what();  // lives until the catch block of the caller ends
  } catch (...) {             // NOLINT(bugprone-empty-catch): it has no text
  }
  return std::string(prefix).append(what);
}

}  // namespace libraft::base
