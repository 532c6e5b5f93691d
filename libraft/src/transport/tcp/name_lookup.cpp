#include "transport/tcp/name_lookup.hpp"

#include "platform/socket_api.hpp"
#include "platform/sockets.hpp"

#include <algorithm>
#include <cstring>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

namespace libraft::transport {

/// All that the thread of a look-up shares with the transport.
struct NameLookup::Mailbox {
  std::mutex mutex;
  NameLookup* owner = nullptr;  ///< changes on the executor, under the mutex; null once it is destroyed
};

struct NameLookup::Found {
  std::vector<Tcp::endpoint> endpoints;
  std::string problem;
};

NameLookup::NameLookup(Shared& shared, std::function<void(bool)> on_result)
    : shared_(shared), on_result_(std::move(on_result)), mailbox_(std::make_shared<Mailbox>()) {
  mailbox_->owner = this;
}

NameLookup::~NameLookup() {
  const std::lock_guard lock(mailbox_->mutex);
  mailbox_->owner = nullptr;
}

void NameLookup::refresh(const HostAndPort& name) {
  if (is_running_) return;
  const auto work = [mailbox = mailbox_, name] {
    Found found = look_up(name);
    const std::lock_guard lock(mailbox->mutex);
    if (mailbox->owner == nullptr) return;
    Shared& shared = mailbox->owner->shared_;
    shared.pool.schedule(shared.executor, [mailbox, &shared, in_use = shared.in_use, found = std::move(found)] {
      if (mailbox->owner != nullptr) shared.guard([&] { mailbox->owner->take(found); });
    });
  };
  try {
    std::thread(work).detach();
    is_running_ = true;
  } catch (const std::system_error& exception) {  // too many threads
    problem_ = exception.what();
  }
}

NameLookup::Found NameLookup::look_up(const HostAndPort& name) {
  addrinfo wanted{};
  wanted.ai_socktype = SOCK_STREAM;
  wanted.ai_flags = AI_NUMERICSERV;
  addrinfo* first = nullptr;
  const int error = ::getaddrinfo(name.host.c_str(), std::to_string(name.port).c_str(), &wanted, &first);
  if (error != 0) return {{}, platform::lookup_error_text(error)};
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> list(first, &::freeaddrinfo);
  Found found;
  for (const addrinfo* each = first; each != nullptr; each = each->ai_next) {
    Tcp::endpoint endpoint;
    if ((each->ai_family != AF_INET && each->ai_family != AF_INET6) || each->ai_addrlen > endpoint.capacity()) continue;
    std::memcpy(endpoint.data(), each->ai_addr, each->ai_addrlen);
    found.endpoints.push_back(endpoint);
  }
  if (found.endpoints.empty()) found.problem = "it has no IP address";
  return found;
}

void NameLookup::take(Found found) {
  is_running_ = false;
  problem_ = std::move(found.problem);
  const bool has_changed =
      !found.endpoints.empty() &&
      !std::is_permutation(found.endpoints.begin(), found.endpoints.end(), endpoints_.begin(), endpoints_.end());
  if (!found.endpoints.empty()) endpoints_ = std::move(found.endpoints);
  on_result_(has_changed);
}

}  // namespace libraft::transport
