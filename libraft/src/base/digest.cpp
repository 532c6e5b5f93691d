#include "base/digest.hpp"

#include "base/avx2/digest_avx2.hpp"

#ifndef XXH_INLINE_ALL
#define XXH_INLINE_ALL
#endif
#include <xxhash.h>

#include <utility>

namespace libraft::base {

struct Digest::State {
  XXH3_state_t xxh;
};

namespace {

#ifdef LIBRAFT_HAS_AVX2_DIGEST
/// XXH3 uses no vector instructions for up to 240 bytes.
bool prefers_avx2(std::string_view bytes) {
  return bytes.size() > 240 && __builtin_cpu_supports("avx2");
}
#endif

/// The states for 64 and 128 bits are the same.
void add_to(XXH3_state_t& state, std::string_view bytes) {
#ifdef LIBRAFT_HAS_AVX2_DIGEST
  if (prefers_avx2(bytes)) return avx2::update(&state, bytes.data(), bytes.size());
#endif
  if (!bytes.empty()) XXH3_64bits_update(&state, bytes.data(), bytes.size());
}

Digest128 halves(XXH128_hash_t hash) {
  return {hash.low64, hash.high64};
}

}  // namespace

// Value-initialised: xxHash 0.8.1 reads the state's seed before it sets it.
Digest::Digest() : state_(std::make_unique<State>()) {
  XXH3_128bits_reset(&state_->xxh);
}

Digest::Digest(const Digest& other) : state_(std::make_unique<State>(*other.state_)) {}

Digest& Digest::operator=(const Digest& other) {
  if (this != &other) state_ = std::make_unique<State>(*other.state_);
  return *this;
}

Digest::Digest(Digest&&) noexcept = default;
Digest& Digest::operator=(Digest&&) noexcept = default;
Digest::~Digest() = default;

void Digest::update(std::string_view bytes) {
  add_to(state_->xxh, bytes);
}

Digest128 Digest::value() const {
  return halves(XXH3_128bits_digest(&state_->xxh));
}

Digest128 digest128(std::string_view bytes) {
  return halves(XXH3_128bits(bytes.data(), bytes.size()));
}

std::uint64_t digest64(std::string_view bytes, std::uint64_t seed) {
#ifdef LIBRAFT_HAS_AVX2_DIGEST
  if (prefers_avx2(bytes)) return avx2::hash64(bytes.data(), bytes.size(), seed);
#endif
  return XXH3_64bits_withSeed(bytes.data(), bytes.size(), seed);
}

std::uint64_t digest64(std::span<const std::string_view> pieces) {
  if (pieces.size() == 1) return digest64(pieces.front());
  XXH3_state_t state{};
  XXH3_64bits_reset(&state);
  for (const std::string_view piece : pieces) add_to(state, piece);
  return XXH3_64bits_digest(&state);
}

}  // namespace libraft::base
