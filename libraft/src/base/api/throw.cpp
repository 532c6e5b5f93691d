// The only place where the core, the codec and the public headers throw.
#include "base/assert.hpp"

#include <libraft/detail/throw_exception.hpp>
#include <libraft/error.hpp>

#include <cstdio>
#include <cstdlib>
#include <stdexcept>
#include <string>

namespace libraft {
namespace {

template <class Exception>
[[noreturn]] void throw_or_abort(const Exception& exception) {
#if defined(__cpp_exceptions)
  throw exception;
#else
  std::fprintf(stderr, "libraft: %s\n", exception.what());
  std::abort();
#endif
}

}  // namespace

void base::assertion_failed(const char* condition, const char* rule, const char* file, int line) {
  throw_or_abort(
      InvariantViolation(std::string(rule) + " (" + condition + ", " + file + ":" + std::to_string(line) + ")"));
}

void detail::throw_exception(const std::system_error& exception) {
  throw_or_abort(exception);
}

void detail::throw_exception(const std::bad_alloc& exception) {
  throw_or_abort(exception);
}

void detail::throw_exception(const std::exception& exception) {
  throw_or_abort(std::runtime_error(exception.what()));
}

}  // namespace libraft
