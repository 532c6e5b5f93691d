#include "admin/downloads.hpp"

#include "base/to_size.hpp"
#include "http/blocking.hpp"
#include "platform/condition.hpp"

#include <libraft/http/json.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <future>
#include <random>
#include <span>
#include <utility>
#include <vector>

namespace libraft::admin {
namespace {

using http::error_reply;
using http::HttpReply;
using http::HttpRequest;
using Clock = std::chrono::steady_clock;

constexpr std::uint64_t kPieceBytes = 1u << 20;
constexpr std::size_t kDownloadsMax = 4;
constexpr std::chrono::seconds kIdleMax{60};
constexpr std::chrono::minutes kStandstillMax{10};

std::string parameter(const HttpRequest& request, const char* name) {
  const auto found = request.query.find(name);
  return found == request.query.end() ? std::string() : found->second;
}

HttpReply too_many_downloads() {
  return error_reply(503, "overloaded", "Too many backups are being fetched.");
}

/// Waits for as long as the snapshot grows, because the size of a state has no bound.
Result<Backup> backup_of(RaftNode& node, bool is_local) {
  if (!is_local) {
    if (const auto error = node.read_index({.timeout = kStandstillMax}).error()) return error;
  }
  const auto made = std::make_shared<std::promise<Result<Backup>>>();
  std::future<Result<Backup>> result = made->get_future();
  node.async_backup({Consistency::local, std::chrono::days(7)}, [made](std::error_code error, Backup backup) {
    made->set_value(error ? Result<Backup>(error) : Result<Backup>(std::move(backup)));
  });
  for (WorkProgress before; !platform::is_ready_within(result, kStandstillMax);) {
    const WorkProgress saved = node.status().saving_bytes;
    if (std::exchange(before, saved) == saved) return errc::timeout;
  }
  return result.get();
}

}  // namespace

struct Downloads::Download {
  std::mutex mutex;
  Backup backup;
  std::uint64_t offset = 0;  ///< of the last piece, which a client may ask for again
  std::string last_piece;
  std::uint64_t size = 0;               ///< constant
  std::atomic<std::uint64_t> sent = 0;  ///< needs no lock, which a slow disk could hold for long
};

HttpReply Downloads::begin(const HttpRequest& request, RaftNode& node) {
  const std::string consistency = request.parameter("consistency", "linearizable");
  if (consistency != "linearizable" && consistency != "local") {
    return error_reply(400, "bad_consistency", "The consistency must be local or linearizable.");
  }
  return begin(request, [&]() -> std::variant<Backup, HttpReply> {
    auto backup = backup_of(node, consistency == "local");
    if (!backup) return error_reply(503, "unavailable", "There is no backup: " + backup.error().message() + ".");
    return *std::move(backup);
  });
}

HttpReply Downloads::begin(const HttpRequest& request, const Maker& make) {
  // A refusal must cost no snapshot, and a new snapshot may need the space of an old one.
  if (const std::lock_guard lock(mutex_); !make_room()) return too_many_downloads();
  auto made = make();
  if (auto* const refusal = std::get_if<HttpReply>(&made)) return std::move(*refusal);
  auto download = std::make_shared<Download>();
  download->backup = std::get<Backup>(std::move(made));
  const BackupInfo info = download->backup.info();
  download->size = info.size;
  std::random_device random;
  const std::string id = fmt::format("{:08x}{:08x}", random(), random());
  {
    const std::lock_guard lock(mutex_);
    if (!make_room()) return too_many_downloads();
    slots_[id] = {std::move(download), Clock::now(), request.connection};
  }
  http::json::Writer out;
  out.begin_object().member("ok", true).member("id", id).member("size", info.size);
  out.member("lastIndex", info.snapshot.last.index.value).end_object();
  return http::json_reply(200, out.take().value_or("{}"));
}

HttpReply Downloads::piece(const HttpRequest& request) {
  const std::shared_ptr<Download> download = find(request);
  if (!download) return error_reply(404, "no_backup", "This backup is unknown or has ended. Begin a new one.");
  const std::lock_guard lock(download->mutex);
  const std::string offset = parameter(request, "offset");
  const std::uint64_t next = download->offset + download->last_piece.size();
  if (offset == std::to_string(next)) {
    std::string piece(base::to_size(std::min(kPieceBytes, download->backup.info().size - next)), '\0');
    for (std::span<char> rest(piece); !rest.empty();) {
      const auto count = download->backup.read(rest);
      if (!count || *count == 0) {
        static_cast<void>(end(request));
        return error_reply(500, "unreadable", "The snapshot cannot be read: " + count.error().message() + ".");
      }
      rest = rest.subspan(*count);
    }
    download->offset = next;
    download->sent = next + piece.size();
    download->last_piece = std::move(piece);
  } else if (offset != std::to_string(download->offset)) {
    return error_reply(400, "bad_offset", fmt::format("The next piece has the offset {}.", next));
  }
  return {200, download->last_piece, {}, "application/octet-stream"};
}

HttpReply Downloads::end(const HttpRequest& request) {
  const std::lock_guard lock(mutex_);
  slots_.erase(parameter(request, "id"));
  return http::json_reply(200, R"({"ok":true})");
}

void Downloads::end_idle() {
  std::vector<std::shared_ptr<Download>> idle;
  {
    const std::lock_guard lock(mutex_);
    idle.reserve(slots_.size());
    for (auto& [id, slot] : slots_) {
      if (Clock::now() - slot.used_at > kIdleMax) idle.push_back(std::move(slot.download));
    }
    std::erase_if(slots_, [](const auto& slot) { return !slot.second.download; });
  }
  // A probe calls this, and it may take long to close a large file.
  if (!idle.empty()) http::try_blocking([&idle] { idle.clear(); });
}

std::vector<Work> Downloads::work() {
  std::vector<Work> all;
  const std::lock_guard lock(mutex_);
  for (const auto& [id, slot] : slots_) {
    if (slot.connection.expired()) continue;
    const std::string title = all.empty() ? "Backup" : fmt::format("Backup {}", all.size() + 1);
    all.push_back({"backup", title, "bytes", {slot.download->sent, slot.download->size}});
  }
  return all;
}

/// A client may also open a connection for each piece. So a closed one ends a download only if its place is needed, and
/// the download that was used least recently goes first.
bool Downloads::make_room() {
  if (slots_.size() < kDownloadsMax) return true;
  auto oldest = slots_.end();
  for (auto slot = slots_.begin(); slot != slots_.end(); ++slot) {
    if (!slot->second.connection.expired()) continue;
    if (oldest == slots_.end() || slot->second.used_at < oldest->second.used_at) oldest = slot;
  }
  if (oldest == slots_.end()) return false;
  slots_.erase(oldest);
  return true;
}

std::shared_ptr<Downloads::Download> Downloads::find(const HttpRequest& request) {
  const std::lock_guard lock(mutex_);
  const auto slot = slots_.find(parameter(request, "id"));
  if (slot == slots_.end()) return nullptr;
  slot->second.used_at = Clock::now();
  slot->second.connection = request.connection;
  return slot->second.download;
}

}  // namespace libraft::admin
