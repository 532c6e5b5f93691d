// The address of a peer without the name that may stand before it.
#pragma once

#include <string_view>

namespace libraft::base {

/// "n1@10.0.0.1:7000" -> "10.0.0.1:7000"
inline std::string_view without_name(std::string_view address) {
  const std::size_t at = address.rfind('@');
  return at == std::string_view::npos ? address : address.substr(at + 1);
}

/// "n1@10.0.0.1:7000" -> "n1@"
inline std::string_view without_place(std::string_view address) {
  return address.substr(0, address.size() - without_name(address).size());
}

inline bool has_place(std::string_view address) {
  return !without_name(address).empty();
}

inline bool is_same_place(std::string_view one, std::string_view other) {
  return without_name(one) == without_name(other);
}

}  // namespace libraft::base
