// Expected<T>: a value, or an error with its reason. It is the library's one type for that.
#pragma once

#include <libraft/error.hpp>

#include <expected>
#include <string>
#include <system_error>
#include <utility>

namespace libraft {

template <class T = void>
using Expected = std::expected<T, Failure>;

/// Returns what converts to each Expected that has failed.
[[nodiscard]] inline std::unexpected<Failure> failed(std::error_code error, std::string reason = {}) {
  return std::unexpected(Failure{error, std::move(reason)});
}

}  // namespace libraft
