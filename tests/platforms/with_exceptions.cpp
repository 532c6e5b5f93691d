// Is compiled with exceptions, like the library, and linked with no_exceptions.cpp.
#include "with_exceptions.hpp"

#include <asio/detail/thread_info_base.hpp>

std::size_t asio_thread_bytes_with_exceptions() {
  return sizeof(asio::detail::thread_info_base);
}
