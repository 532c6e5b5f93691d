// Compiles only with a compiler and a standard library that libraft supports.
#include <version>

// Cross compilers appear later than native ones: those of conda-forge are GCC 15, and zig is clang 20.
#if LIBRAFT_CROSS
#define OLDEST_GCC 15
#define OLDEST_CLANG 20
#else
#define OLDEST_GCC 16
#define OLDEST_CLANG 22
#endif

#if defined(__GNUC__) && !defined(__clang__) && __GNUC__ < OLDEST_GCC
#error "This GCC is too old."
#elif defined(__clang__) && !defined(__apple_build_version__) && __clang_major__ < OLDEST_CLANG
#error "This clang is too old."
#elif defined(_GLIBCXX_RELEASE) && _GLIBCXX_RELEASE < OLDEST_GCC
#error "This clang uses the library of an older GCC. Name a newer one with --gcc-install-dir."
#elif !defined(__cpp_lib_expected) || !defined(__cpp_lib_ranges_contains) || !defined(__cpp_lib_ranges_to_container)
#error "This standard library lacks parts of C++23."
#endif

// Apple and Microsoft count their versions differently, so they are judged by what they can do.
struct Deducing {
  int value(this auto&& /*self*/) { return 0; }
};
