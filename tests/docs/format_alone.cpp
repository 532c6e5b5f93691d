// fmt prints the types of libraft also if it is included last, and a program can keep formatters of its own.
#include <libraft/libraft.hpp>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <fmt/std.h>

#include <cstdlib>
#include <format>
#include <iostream>
#include <string>

template <>
struct fmt::formatter<libraft::GroupId> : fmt::formatter<fmt::string_view> {
  auto format(libraft::GroupId /*group*/, fmt::format_context& context) const {
    return fmt::formatter<fmt::string_view>::format("own", context);
  }
};

template <>
struct std::formatter<libraft::GroupId> : std::formatter<std::string> {
  auto format(libraft::GroupId /*group*/, std::format_context& context) const {
    return std::formatter<std::string>::format("own", context);
  }
};

int main() {
  const libraft::GroupId group{1};
  const std::string text = fmt::format("{:03} {} {:>7} {} {} {} {}", libraft::NodeId{7}, libraft::LogId{{7}, {2}},
                                       libraft::Role::leader, libraft::Failure{libraft::errc::cancelled, "why"},
                                       libraft::Bytes("text"), group, std::format("{}", group));
  std::cout << text << '\n';
  return text == "007 7 of term 2  leader cancelled: why text own own" ? EXIT_SUCCESS : EXIT_FAILURE;
}
