#include "run/seed_note.hpp"

#include <array>
#include <charconv>
#include <csignal>
#include <cstddef>
#include <cstdio>

namespace libraft::testkit {
namespace {

constexpr std::array kCrashSignals{SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV};
constexpr std::string_view kCrashWords = ": crashed in seed ";
constexpr std::size_t kProgramBytesMax = 255;

// A signal handler has no other way to its data.
thread_local volatile std::uint64_t seed_in_flight = 0;
thread_local volatile bool has_seed_in_flight = false;
std::array<struct sigaction, kCrashSignals.size()> actions_before;
std::array<char, kProgramBytesMax> program_name;
std::size_t program_name_size = 0;

/// Allocates nothing, because the heap may be corrupt. The standard error has no buffer.
void write_seed_note(std::uint64_t seed) {
  std::array<char, kProgramBytesMax + 64> line{};
  char* end = line.data();
  end += std::string_view(program_name.data(), program_name_size).copy(end, kProgramBytesMax);
  end += kCrashWords.copy(end, kCrashWords.size());
  end = std::to_chars(end, &line.back(), seed).ptr;
  *end++ = '\n';
  static_cast<void>(std::fwrite(line.data(), 1, static_cast<std::size_t>(end - line.data()), stderr));
}

void on_crash_signal(int signal, siginfo_t* info, void*) {
  if (has_seed_in_flight) write_seed_note(seed_in_flight);
  for (std::size_t i = 0; i < kCrashSignals.size(); ++i) {
    if (kCrashSignals[i] == signal) sigaction(signal, &actions_before[i], nullptr);
  }
  // A faulting instruction faults again after the return. A signal that somebody sent must be sent again.
  if (info->si_code <= 0) static_cast<void>(std::raise(signal));
}

}  // namespace

SeedNote::SeedNote(std::string_view program) {
  program_name_size = program.copy(program_name.data(), program_name.size());
  for (std::size_t i = 0; i < kCrashSignals.size(); ++i) {
    struct sigaction action {};
    action.sa_sigaction = on_crash_signal;
    action.sa_flags = SA_SIGINFO | SA_ONSTACK;
    sigemptyset(&action.sa_mask);
    sigaction(kCrashSignals[i], &action, &actions_before[i]);
  }
}

SeedNote::~SeedNote() {
  has_seed_in_flight = false;
  for (std::size_t i = 0; i < kCrashSignals.size(); ++i) sigaction(kCrashSignals[i], &actions_before[i], nullptr);
}

void SeedNote::note(std::uint64_t seed) {
  seed_in_flight = seed;
  has_seed_in_flight = true;
}

}  // namespace libraft::testkit
