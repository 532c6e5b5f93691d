#include "platform/process.hpp"

#include "platform/fork.hpp"
#include "platform/windows/win32.hpp"

#include <bit>
#include <cstdlib>

namespace libraft::platform {

std::uint64_t process_id() {
  return ::GetCurrentProcessId();
}

unsigned fork_count() {
  return 0;
}

void set_lock_unused(const std::string&, bool) {}

const char* const* environment() {
  return _environ;
}

// Windows Server 2016 offers the function only through GetProcAddress.
void name_this_thread(const std::string& name) {
  const FARPROC found = ::GetProcAddress(::GetModuleHandleW(L"KernelBase.dll"), "SetThreadDescription");
  if (found == nullptr) return;
  // NOLINTNEXTLINE(bugprone-bitwise-pointer-cast): g++ warns of a reinterpret_cast between types of functions
  std::bit_cast<HRESULT(WINAPI*)(HANDLE, PCWSTR)>(found)(::GetCurrentThread(), to_utf16(name).c_str());
}

std::size_t usable_descriptors() {
  return SIZE_MAX;
}

std::size_t raise_usable_descriptors(std::size_t) {
  return SIZE_MAX;
}

}  // namespace libraft::platform
