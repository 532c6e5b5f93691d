// Compile-time checks that a type still has its released shape.
#pragma once

#include <cstddef>
#include <tuple>
#include <type_traits>
#include <utility>

namespace libraft::released {

template <class FieldType, std::size_t kFieldOffset>
struct Field {
  using Type = FieldType;
  static constexpr std::size_t kOffset = kFieldOffset;
};

/// Tells whether the struct begins with these fields, in this order and without others between them.
///
/// The offsets reveal fields that were swapped or inserted, even if they have the same type. The initialization by
/// position reveals a field that was inserted into padding, and a new last field without a default.
template <class Struct, class... Fields>
constexpr bool begins_with(std::tuple<Fields...>) {
  [[maybe_unused]] const auto by_position = [](typename Fields::Type&... values) {
    return Struct{std::move(values)...};
  };

  std::size_t end = 0;
  const auto is_next = [&end]<class Type, std::size_t kOffset>(Field<Type, kOffset>) {
    const std::size_t expected = (end + alignof(Type) - 1) / alignof(Type) * alignof(Type);
    end = kOffset + sizeof(Type);  // NOLINT(bugprone-sizeof-expression): a field may be a pointer
    return kOffset == expected;
  };
  return (is_next(Fields{}) && ...);
}

}  // namespace libraft::released

// RELEASED_EACH(macro, Type, a, b) becomes macro(Type, a) macro(Type, b). Each rescan expands one more name. The
// rescans suffice for more than 30 names.
#define RELEASED_EACH(macro, Type, ...) RELEASED_RESCAN_ALL(RELEASED_FIRST(macro, Type, __VA_ARGS__))
#define RELEASED_FIRST(macro, Type, name, ...) \
  macro(Type, name) __VA_OPT__(RELEASED_REST RELEASED_CALL(macro, Type, __VA_ARGS__))
#define RELEASED_REST() RELEASED_FIRST
#define RELEASED_CALL ()
#define RELEASED_RESCAN_ALL(...) RELEASED_RESCAN_16(RELEASED_RESCAN_16(__VA_ARGS__))
#define RELEASED_RESCAN_16(...) RELEASED_RESCAN_4(RELEASED_RESCAN_4(RELEASED_RESCAN_4(RELEASED_RESCAN_4(__VA_ARGS__))))
#define RELEASED_RESCAN_4(...) RELEASED_RESCAN(RELEASED_RESCAN(RELEASED_RESCAN(RELEASED_RESCAN(__VA_ARGS__))))
#define RELEASED_RESCAN(...) __VA_ARGS__

#define RELEASED_FIELD(Struct, name) Field<decltype(Struct::name), offsetof(Struct, name)>{},
#define RELEASED_FIELDS(Struct, ...)                                                                 \
  static_assert(begins_with<Struct>(std::tuple{RELEASED_EACH(RELEASED_FIELD, Struct, __VA_ARGS__)}), \
                #Struct " gets new fields only at its end")

// -Werror=switch reports a new enumerator.
#define RELEASED_CASE(Enum, name) case Enum::name:
#define RELEASED_ENUMERATORS(Enum, ...)                                       \
  static_assert([](Enum value) {                                              \
    switch (value) { RELEASED_EACH(RELEASED_CASE, Enum, __VA_ARGS__) break; } \
    return true;                                                              \
  }(Enum{}))

#define RELEASED_IMPLEMENTATION(Class) \
  static_assert(!std::is_abstract_v<Class>, "an interface gets no new pure virtual function")
