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

// The macro removes members from the state that Asio keeps for each thread. The linker mixes the program's code for
// that class with the library's, so both need the same layout.
#if !defined(__cpp_exceptions)
#if defined(ASIO_DETAIL_THREAD_INFO_BASE_HPP)
#error "Without exceptions, include libraft before Asio."
#endif
#include <asio/detail/memory.hpp>
#include <asio/detail/throw_exception.hpp>
#pragma push_macro("ASIO_NO_EXCEPTIONS")
#undef ASIO_NO_EXCEPTIONS
#include <asio/detail/thread_info_base.hpp>
#pragma pop_macro("ASIO_NO_EXCEPTIONS")
#endif
