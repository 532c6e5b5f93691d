// ChangeRequest: reads a request that changes the members or the leader, and refuses one that could be misread.
#pragma once

#include "admin/labels.hpp"

#include <libraft/admin/admin_pages.hpp>
#include <libraft/configuration.hpp>
#include <libraft/http/http_server.hpp>
#include <libraft/http/json.hpp>

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::admin {

/// Whether an endpoint reads fields from the body of a request.
enum class Body { none, fields };

/// Refuses a request whose query has another parameter than `parameters`, a list such as "id, offset". With
/// Body::none, it also refuses each field of the body. The caller would believe that these had an effect.
[[nodiscard]] std::optional<http::HttpReply> refusal_of_unknown(const http::HttpRequest& request,
                                                                std::string_view parameters, Body body);

/// The first mistake is kept as refusal(), and later results are then meaningless.
class ChangeRequest {
 public:
  /// A node that the request names.
  struct Node {
    NodeId id;  ///< zero if the request names none
    bool is_member = false;
  };

  ChangeRequest(const Labels& labels, const Configuration& members);

  /// Reads a JSON object that may have these fields, and refuses any other.
  void read_body(std::string_view body, std::initializer_list<std::string_view> fields,
                 const http::json::ReadLimits& limits = {.values_max = kValuesMax});
  [[nodiscard]] const http::json::Value& body() const { return body_; }
  /// Refuses the request if an object within its body has another field than these.
  void allow_only(const http::json::Value& object, std::initializer_list<std::string_view> fields);
  /// Returns false if the field is missing or null.
  [[nodiscard]] bool has(std::string_view field) const;
  /// Returns a field. Empty if it is missing or null. `word` names the error.
  [[nodiscard]] std::string text(std::string_view field, std::string_view word);
  /// Returns a whole number, or zero if the field is missing or null.
  [[nodiscard]] std::uint64_t number(std::string_view field, std::string_view word);
  /// Returns the groups of a list such as "1-64,70", which may be empty.
  [[nodiscard]] std::vector<GroupId> groups(std::string_view list);
  [[nodiscard]] Node node(const std::string& name);
  /// Returns a sentence that lists the members.
  [[nodiscard]] std::string known_ids() const;
  /// Returns the node of the fields `id` and `raftUrl`, and remembers its name. Read all other fields before.
  [[nodiscard]] Peer new_node(const AdminOptions& options);

  void refuse(std::string_view word, const std::string& sentence);
  [[nodiscard]] const std::optional<http::HttpReply>& refusal() const { return refusal_; }

 private:
  /// Far more than a flat object needs. It bounds the memory for a body that has something else.
  static constexpr std::size_t kValuesMax = 1024;

  const Labels& labels_;
  std::vector<NodeId> members_;  // also those that are joining or leaving
  http::json::Value body_;
  std::optional<http::HttpReply> refusal_;
};

}  // namespace libraft::admin
