#include "admin/audit.hpp"

#include <fmt/format.h>

#include <cstddef>
#include <string_view>
#include <utility>

namespace libraft::admin {
namespace {

/// Enough for each valid request. Bounds the lines of a client that sends more.
constexpr std::size_t kAuditedBytesMax = 1024;

/// Returns the text in single quotes, on one line, and in ASCII, so that it cannot imitate the rest of the log.
std::string audited_text(std::string_view text) {
  std::string shown = "'";
  for (const char c : text.substr(0, kAuditedBytesMax)) {
    const auto byte = static_cast<unsigned char>(c);
    shown += byte < 0x20 || byte >= 0x7f || c == '\'' || c == '\\' ? fmt::format("\\x{:02x}", byte) : std::string(1, c);
  }
  return shown + (text.size() > kAuditedBytesMax ? "'..." : "'");
}

std::string action_of(const http::HttpRequest& request) {
  std::string query;
  for (const auto& [name, value] : request.query)
    query += fmt::format("{}{}={}", query.empty() ? "" : "&", name, value);
  std::string action = fmt::format("{} {}", request.method, request.path);
  if (!query.empty()) action += " query " + audited_text(query);
  if (!request.body.empty()) action += " body " + audited_text(request.body);
  const http::ClientIdentity& client = request.client;
  action += client.serial.empty() ? " by a client without a certificate"
                                  : fmt::format(" by {} (serial {})", audited_text(client.name), client.serial);
  return client.address.empty() ? action : action + " from " + client.address;
}

}  // namespace

AuditedAction::AuditedAction(std::shared_ptr<Logger> logger, const http::HttpRequest& request)
    : logger_(std::move(logger)), action_(action_of(request)) {
  if (logger_ && logger_->is_enabled(LogLevel::info)) logger_->log(LogLevel::info, "audit: " + action_ + ": requested");
}

void AuditedAction::end(const http::HttpReply& reply) const {
  const LogLevel level = reply.status == 403 ? LogLevel::warning : LogLevel::info;
  if (logger_ && logger_->is_enabled(level))
    logger_->log(level, fmt::format("audit: {}: status {}", action_, reply.status));
}

}  // namespace libraft::admin
