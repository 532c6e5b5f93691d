// OneOf: a type from a list.
#pragma once

#include <concepts>

namespace libraft::detail {

template <class T, class... Types>
concept OneOf = (std::same_as<T, Types> || ...);

}  // namespace libraft::detail
