#include "runtime/stop_tokens.hpp"

#include "platform/signals.hpp"

#include <libraft/state_machine.hpp>

#include <exception>
#include <thread>

namespace libraft {

void runtime::request_stop_aside(const std::stop_source& source) noexcept {
  if (source.stop_requested()) return;
  const auto request = [source] { std::stop_source(source).request_stop(); };
  try {
    platform::thread_without_signals(request).detach();
  } catch (const std::exception&) {
    request();
  }
  while (!source.stop_requested()) std::this_thread::yield();  // it is set before the first callback runs
}

// This function and request() each write first and read then. So at least one of them stops the source.
std::stop_token StopFlag::stop_token() const {
  stop_tokens_ = &runtime::request_stop_aside;
  if (requested_) runtime::request_stop_aside(source_);
  return source_.get_token();
}

}  // namespace libraft
