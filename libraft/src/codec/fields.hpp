// Lets one function describe the fields of a value for both directions: fields(io, value), where `io` is an Encoder
// or a Decoder. Limits matter only to a Decoder.
#pragma once

#include "codec/reader.hpp"
#include "codec/rpc.hpp"
#include "codec/writer.hpp"

#include <concepts>
#include <limits>
#include <string>
#include <type_traits>

namespace libraft::codec {

/// `Value` is one of `Plain`, which is const for an Encoder.
template <class Value, class... Plain>
concept MaybeConst = (std::same_as<std::remove_const_t<Value>, Plain> || ...);

struct Encoder {
  Writer out;

  void fixed(const auto&... numbers) { (out.fixed(numbers), ...); }
  void varint(const auto&... numbers) { (out.varint(numbers), ...); }
  void boolean(const auto&... values) { (out.boolean(values), ...); }
  void duration(const auto&... values) { (out.varint(static_cast<std::uint64_t>(values.count())), ...); }
  void choice(auto value, auto /*last*/) { out.byte(static_cast<std::uint8_t>(value)); }
  void text(const std::string& value, std::size_t /*bytes_max*/) { out.text(value); }
  void text(const Bytes& value) { out.text(value.view()); }
  /// Returns true if the fields of the value follow.
  bool presence(const auto& optional) {
    out.boolean(optional.has_value());
    return optional.has_value();
  }
  /// Returns the list, whose items follow.
  const auto& count(const auto& list, std::size_t /*count_max*/, std::size_t /*item_bytes_min*/) {
    out.varint(list.size());
    return list;
  }
  /// A value in its own encoding, with its length.
  void nested(const auto& value, auto /*decode*/) {
    std::string bytes;
    encode(value, bytes);
    out.text(bytes);
  }
};

struct Decoder {
  Reader& in;

  void fixed(auto&... numbers) { ((numbers = in.fixed("a number")), ...); }
  template <class... Numbers>
  void varint(Numbers&... numbers) {
    const auto at_most = [this](std::uint64_t number, std::uint64_t most) {
      if (number > most) in.fail(errc::malformed, "a number that is too large");
      return number;
    };
    ((numbers = static_cast<Numbers>(at_most(in.varint("a number"), std::numeric_limits<Numbers>::max()))), ...);
  }
  void boolean(auto&... values) { ((values = in.boolean("a flag")), ...); }
  void duration(auto&... values) { ((values = Duration(static_cast<Duration::rep>(in.varint("a duration")))), ...); }
  template <class Enumeration>
  void choice(Enumeration& value, Enumeration last) {
    value = static_cast<Enumeration>(in.byte("a kind"));
    if (value > last) in.fail(errc::unknown_kind, "an unknown kind");
  }
  void text(std::string& value, std::size_t bytes_max) { value = in.bytes("a text", bytes_max).view(); }
  void text(Bytes& value) { value = in.bytes("data", in.limits().bytes_max); }
  bool presence(auto& optional) {
    if (in.boolean("a flag")) optional.emplace();
    return optional.has_value();
  }
  auto& count(auto& list, std::size_t count_max, std::size_t item_bytes_min) {
    list.resize(in.count("a count", count_max, item_bytes_min));
    return list;
  }
  void nested(auto& value, auto decode) {
    auto decoded = decode(in.bytes("a nested value", in.limits().bytes_max), in.limits(), nullptr);
    if (!decoded) return in.fail(errc::malformed, "a nested value that cannot be read");
    value = *std::move(decoded);
  }
};

/// The `starts` and `seen` of a handshake or of the metadata of a node.
void start_fields(auto& io, auto& value) {
  const auto start = [&io](auto& each) {
    io.varint(each.number);
    io.fixed(each.nonce);
  };
  for (auto& each : io.count(value.starts, rpc::Start::kCountMax, sizeof(rpc::Start::nonce))) start(each);
  for (auto& each : io.count(value.seen, rpc::SeenStart::kCountMax, sizeof(rpc::Start::nonce))) {
    io.fixed(each.node.value, each.incarnation.value);
    start(each.start);
  }
}

}  // namespace libraft::codec
