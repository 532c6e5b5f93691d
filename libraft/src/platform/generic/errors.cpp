#include "platform/errors.hpp"

namespace libraft::platform {
namespace {

/// Up to this number, all systems agree, except about EAGAIN.
constexpr int kCommonNumberMax = 34;

struct LinuxNumber {
  int here;
  std::uint32_t on_linux;
};
constexpr LinuxNumber kLinuxNumbers[] = {
    {EAGAIN, 11},          {EDEADLK, 35},      {ENAMETOOLONG, 36}, {ENOLCK, 37},        {ENOSYS, 38},
    {ENOTEMPTY, 39},       {ELOOP, 40},        {ENOMSG, 42},       {EIDRM, 43},         {ENOLINK, 67},
    {EPROTO, 71},          {EBADMSG, 74},      {EOVERFLOW, 75},    {EILSEQ, 84},        {ENOTSOCK, 88},
    {EDESTADDRREQ, 89},    {EMSGSIZE, 90},     {EPROTOTYPE, 91},   {ENOPROTOOPT, 92},   {EPROTONOSUPPORT, 93},
    {ENOTSUP, 95},         {EOPNOTSUPP, 95},   {EAFNOSUPPORT, 97}, {EADDRINUSE, 98},    {EADDRNOTAVAIL, 99},
    {ENETDOWN, 100},       {ENETUNREACH, 101}, {ENETRESET, 102},   {ECONNABORTED, 103}, {ECONNRESET, 104},
    {ENOBUFS, 105},        {EISCONN, 106},     {ENOTCONN, 107},    {ETIMEDOUT, 110},    {ECONNREFUSED, 111},
    {EHOSTUNREACH, 113},   {EALREADY, 114},    {EINPROGRESS, 115}, {ECANCELED, 125},    {EOWNERDEAD, 130},
    {ENOTRECOVERABLE, 131}};

}  // namespace

std::uint32_t to_linux_number(std::error_code error) {
  const std::error_condition condition = error.default_error_condition();
  if (condition.category() != std::generic_category()) return EIO;
  for (const LinuxNumber& each : kLinuxNumbers) {
    if (each.here == condition.value()) return each.on_linux;
  }
  return static_cast<std::uint32_t>(condition.value() <= kCommonNumberMax ? condition.value() : EIO);
}

std::error_code from_linux_number(std::uint32_t number) {
  for (const LinuxNumber& each : kLinuxNumbers) {
    if (each.on_linux == number) return {each.here, std::generic_category()};
  }
  return {number <= kCommonNumberMax ? static_cast<int>(number) : EIO, std::generic_category()};
}

}  // namespace libraft::platform
