// LIBRAFT_EXPORT marks the symbols that a shared library of libraft exports.
#pragma once

#if !defined(_WIN32)
#define LIBRAFT_EXPORT __attribute__((visibility("default")))
#elif defined(LIBRAFT_BUILDS_DLL)
#define LIBRAFT_EXPORT __declspec(dllexport)
#else
#define LIBRAFT_EXPORT  // libraft exports no variables, so its users need no dllimport
#endif
