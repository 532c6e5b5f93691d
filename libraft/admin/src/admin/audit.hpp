// The log of administrative actions.
#pragma once

#include <libraft/http/http_server.hpp>
#include <libraft/logger.hpp>

#include <memory>
#include <string>

namespace libraft::admin {

/// Logs who asks for what before it is done, so that the log has it even if the process ends meanwhile. It keeps no
/// view of the request.
class AuditedAction {
 public:
  /// `logger` may be null.
  AuditedAction(std::shared_ptr<Logger> logger, const http::HttpRequest& request);

  /// Logs the outcome.
  void end(const http::HttpReply& reply) const;

 private:
  std::shared_ptr<Logger> logger_;
  std::string action_;
};

}  // namespace libraft::admin
