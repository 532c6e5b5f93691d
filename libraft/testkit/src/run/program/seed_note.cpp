#include "run/program/seed_note.hpp"

#include "platform/signals.hpp"

#include <array>
#include <charconv>
#include <cstddef>
#include <cstdio>

namespace libraft::testkit {
namespace {

constexpr std::string_view kCrashWords = ": crashed in seed ";
constexpr std::size_t kProgramBytesMax = 255;

// A signal handler has no other way to its data.
thread_local volatile std::uint64_t seed_in_flight = 0;
thread_local volatile bool has_seed_in_flight = false;
std::array<char, kProgramBytesMax> program_name;
std::size_t program_name_size = 0;

/// Allocates nothing, because the heap may be corrupt. The standard error has no buffer.
void write_seed_note() {
  if (!has_seed_in_flight) return;
  const std::uint64_t seed = seed_in_flight;
  std::array<char, kProgramBytesMax + 64> line{};
  char* end = line.data();
  end += std::string_view(program_name.data(), program_name_size).copy(end, kProgramBytesMax);
  end += kCrashWords.copy(end, kCrashWords.size());
  end = std::to_chars(end, &line.back(), seed).ptr;
  *end++ = '\n';
  static_cast<void>(std::fwrite(line.data(), 1, static_cast<std::size_t>(end - line.data()), stderr));
}

}  // namespace

SeedNote::SeedNote(std::string_view program) {
  program_name_size = program.copy(program_name.data(), program_name.size());
  platform::set_crash_handler(write_seed_note);
}

SeedNote::~SeedNote() {
  has_seed_in_flight = false;
  platform::set_crash_handler(nullptr);
}

void SeedNote::note(std::uint64_t seed) {
  seed_in_flight = seed;
  has_seed_in_flight = true;
}

}  // namespace libraft::testkit
