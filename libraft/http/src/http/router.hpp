// Router: finds the handler for a request.
#pragma once

#include "http/http_head.hpp"

#include <libraft/http/http_server.hpp>

#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

namespace libraft::http {

/// Counts a request that a read-only certificate does not allow, and returns its reply.
[[nodiscard]] LIBRAFT_EXPORT HttpReply refuse_read_only();

/// Thread-safe, except for add(), allow_read_only() and set_own_names().
class Router {
 public:
  struct Route {
    HttpHandler handler;
    bool has_priority = false;
  };

  void add(std::string method, std::string path, Route route);
  void allow_read_only(std::string method, std::string path) { read_only_.emplace(std::move(method), std::move(path)); }
  void set_own_names(std::function<bool(std::string_view)> is_own) { is_own_name_ = std::move(is_own); }

  [[nodiscard]] bool has_priority(const HttpHead& head) const;
  /// Returns true if the reply could show something to a page of the site `name`, which leads to this server.
  [[nodiscard]] bool may_leak(const HttpHead& head, std::string_view name) const;
  /// Calls the handler, or answers with an error if there is none.
  void handle(const HttpHead& head, std::string_view body, bool is_local, bool is_origin_known,
              HttpAnswer answer) const;

 private:
  using Methods = std::map<std::string, Route, std::less<>>;

  [[nodiscard]] static HttpReply method_refused(const Methods& methods);

  std::map<std::string, Methods, std::less<>> paths_;
  std::set<std::pair<std::string, std::string>> read_only_;  // methods and paths
  std::function<bool(std::string_view)> is_own_name_;        // may be empty
};

}  // namespace libraft::http
