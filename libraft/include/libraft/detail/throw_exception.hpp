// Throws from within the library, so that the headers compile without exceptions, and to the same code as with them.
#pragma once

#include <libraft/export.hpp>

#include <exception>
#include <new>
#include <system_error>

namespace libraft::detail {

/// If the core itself was built without exceptions, these print the text and abort.
[[noreturn]] LIBRAFT_EXPORT void throw_exception(const std::system_error& exception);
[[noreturn]] LIBRAFT_EXPORT void throw_exception(const std::bad_alloc& exception);
/// Throws a std::runtime_error with the same text.
[[noreturn]] LIBRAFT_EXPORT void throw_exception(const std::exception& exception);

}  // namespace libraft::detail
