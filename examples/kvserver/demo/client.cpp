#include "demo/client.hpp"

#include <libraft/http/json.hpp>

#include <fmt/format.h>
#include <httplib.h>

#include <utility>

namespace kvserver {
namespace {

constexpr std::chrono::milliseconds kBetweenRequests{10};
/// A write is read back so many writes later. The last ones before a failure are at risk, so the next leader must
/// answer for them.
constexpr std::uint64_t kReadBackDistance = 100;
constexpr std::uint64_t kDemoKeys = 1000;

/// Returns a field of a JSON reply, or an empty string.
std::string field_of(const httplib::Result& reply, const char* name) {
  std::string ignored;
  const auto body = reply ? libraft::http::json::parse(reply->body, ignored) : std::nullopt;
  const auto* const field = body ? body->find(name) : nullptr;
  return field != nullptr && field->string() != nullptr ? *field->string() : std::string();
}

}  // namespace

Client::Client(std::vector<std::string> urls)
    : urls_(std::move(urls)), thread_([this](const std::stop_token& stop) { run(stop); }) {}

Client::~Client() = default;

Client::Report Client::report() const {
  const std::lock_guard lock(mutex_);
  return report_;
}

void Client::run(const std::stop_token& stop) {
  connect(urls_.front());
  std::uint64_t written = 0;
  std::uint64_t read = 0;
  for (; !stop.stop_requested(); std::this_thread::sleep_for(kBetweenRequests)) {
    if (written - read > kReadBackDistance) {
      const std::optional<bool> is_there = read_back(read + 1);
      if (!is_there) continue;
      ++read;
      const std::lock_guard lock(mutex_);
      ++(*is_there ? report_.verified : report_.lost);
    }
    if (!write(written + 1)) continue;
    const Clock::time_point now = Clock::now();
    const std::lock_guard lock(mutex_);
    if (std::exchange(is_interrupted_, false) && written != 0) report_.interruption = now - report_.acknowledged_at;
    report_.acknowledged = ++written;
    report_.acknowledged_at = now;
    report_.leader = url_;
  }
}

bool Client::write(std::uint64_t number) {
  const httplib::Result reply = connection_->Put(
      "/set", fmt::format(R"({{"key":"demo-{}","value":"{}"}})", number % kDemoKeys, number), "application/json");
  if (reply && reply->status == 200) return true;
  turn_from(reply);
  return false;
}

std::optional<bool> Client::read_back(std::uint64_t number) {
  const httplib::Result reply =
      connection_->Get(fmt::format("/get?key=demo-{}&consistency=linearizable", number % kDemoKeys));
  if (reply && (reply->status == 200 || reply->status == 404))
    return field_of(reply, "value") == std::to_string(number);
  turn_from(reply);
  return std::nullopt;
}

void Client::turn_from(const httplib::Result& reply) {
  is_interrupted_ = true;
  std::string leader = field_of(reply, "leader");
  if (leader.empty()) leader = urls_[++turns_ % urls_.size()];
  connect(std::move(leader));
}

void Client::connect(std::string url) {
  url_ = std::move(url);
  connection_ = std::make_unique<httplib::Client>(url_);
  connection_->set_read_timeout(std::chrono::seconds(1));
  connection_->set_keep_alive(true);
  connection_->set_tcp_nodelay(true);
}

}  // namespace kvserver
