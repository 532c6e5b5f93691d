// Router: finds the handler for a request.
#pragma once

#include "http/http_head.hpp"

#include <libraft/http/http_server.hpp>

#include <functional>
#include <map>
#include <string>
#include <string_view>

namespace libraft::readable {

/// Thread-safe, except for add().
class Router {
 public:
  void add(std::string method, std::string path, HttpHandler handler);

  /// Calls the handler, or answers with an error if there is none.
  void handle(const HttpHead& head, std::string_view body, bool is_local, HttpAnswer answer) const;

 private:
  using Methods = std::map<std::string, HttpHandler, std::less<>>;

  [[nodiscard]] static HttpReply method_refused(const Methods& methods);

  std::map<std::string, Methods, std::less<>> paths_;
};

}  // namespace libraft::readable
