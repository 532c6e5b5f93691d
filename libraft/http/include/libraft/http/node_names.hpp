// NodeNames: what people call the nodes of a cluster.
#pragma once

#include <libraft/export.hpp>
#include <libraft/http/namespace.hpp>
#include <libraft/types.hpp>

#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

/// Tools for human-readable files and messages: names, JSON and HTTP.
namespace libraft::http {

/// @addtogroup http
/// @{

/// Returns an id for the node with this name: the XXH3-64 of the name, but never zero. It is the same on every machine
/// and in every release.
[[nodiscard]] LIBRAFT_EXPORT NodeId node_id_of(std::string_view name);
/// Returns an id for the cluster with this name, from the same hash.
[[nodiscard]] LIBRAFT_EXPORT ClusterId cluster_id_of(std::string_view name);

/// Describes a node.
struct NodeCard {
  std::string name;          ///< the name in files and messages; it never changes
  std::string display_name;  ///< the name in logs and pages; a node may change it when it restarts
  std::string client_url;    ///< where clients reach the node; empty if unknown

  friend bool operator==(const NodeCard&, const NodeCard&) = default;
};

/// What people call the nodes of a cluster.
///
/// libraft identifies a node by a number. If you pass these names to json_storage() and http_transport(), they write
/// names in place of the numbers.
///
/// ```cpp
/// auto names = std::make_shared<libraft::http::NodeNames>();
/// for (const char* name : {"orders-1", "orders-2", "orders-3"}) names->add(node_id_of(name), name);
/// ```
///
/// **Thread safety.** Any thread may call any function.
class LIBRAFT_EXPORT NodeNames {
 public:
  /// Adds a node. Changes nothing if the id is already known, or if the name is empty or not UTF-8.
  void add(NodeId id, std::string_view name);
  /// Stores the display name and the client URL of a node. Ignores texts that are empty or not UTF-8. Adds the node if
  /// it is unknown.
  void learn(NodeId id, std::string_view display_name, std::string_view client_url);

  /// Returns the description of a node, or nullopt if it is unknown.
  [[nodiscard]] std::optional<NodeCard> card(NodeId id) const;
  /// Returns the descriptions of all nodes.
  [[nodiscard]] std::map<NodeId, NodeCard> cards() const;
  /// Returns the name, or the id in hexadecimal if the node is unknown. Empty for nullopt.
  [[nodiscard]] std::string name(std::optional<NodeId> id) const;
  /// Returns the display name, or the name if two nodes have the same display name, or the id in hexadecimal if the
  /// node is unknown. Empty for nullopt. Control characters are escaped, as by printable().
  [[nodiscard]] std::string display_name(std::optional<NodeId> id) const;
  /// Returns the URL for clients. Empty if it is unknown, and for nullopt.
  [[nodiscard]] std::string client_url(std::optional<NodeId> id) const;

 private:
  mutable std::mutex mutex_;
  std::map<NodeId, NodeCard> cards_;  // guarded by mutex_
};

/// @}

}  // namespace libraft::http
