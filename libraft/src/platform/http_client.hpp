// Includes cpp-httplib.
#pragma once

// It keeps regular expressions in thread-local variables, whose destructors would corrupt the heap; see compiler.hpp.
// As ordinary variables they only cost time.
#if defined(__MINGW32__) && !defined(__clang__)
#define thread_local
#include <httplib.h>
#undef thread_local
#else
#include <httplib.h>
#endif
