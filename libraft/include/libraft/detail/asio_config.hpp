// Include this before Asio. It tells Asio if the program is built without exceptions or RTTI, which older versions of
// Asio do not find out themselves.
#pragma once

#include <libraft/detail/throw_exception.hpp>

#if !defined(__cpp_rtti) && !defined(ASIO_NO_TYPEID)
#define ASIO_NO_TYPEID
#endif

// A program that defines the macro itself also defines the function.
#if !defined(__cpp_exceptions) && !defined(ASIO_NO_EXCEPTIONS)
#define ASIO_NO_EXCEPTIONS
#include <asio/detail/throw_exception.hpp>

/// The linker may choose this copy for the library too, so it throws all the same.
template <class Exception>
void asio::detail::throw_exception(const Exception& exception
#if defined(ASIO_SOURCE_LOCATION_PARAM)
                                       ASIO_SOURCE_LOCATION_PARAM
#endif
) {
  ::libraft::detail::throw_exception(exception);
}
#endif
