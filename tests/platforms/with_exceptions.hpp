// What Asio looks like in code that has exceptions.
#pragma once

#include <cstddef>

/// The size of the state that Asio keeps for each thread.
std::size_t asio_thread_bytes_with_exceptions();
