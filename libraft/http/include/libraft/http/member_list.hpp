// The members of a cluster by their names and URLs: from the lists that people type to the addresses of a transport.
#pragma once

#include <libraft/configuration.hpp>
#include <libraft/export.hpp>
#include <libraft/http/url.hpp>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace libraft::http {

/// @addtogroup http
/// @{

/// A member of a cluster, as people know it.
struct NamedMember {
  std::string name;      ///< the id of the node is node_id_of() this name
  std::string raft_url;  ///< the URL of its admin endpoints, such as http://10.0.0.1:9080

  friend bool operator==(const NamedMember&, const NamedMember&) = default;
};

/// The settings of a node that describe its cluster, for resolve_members().
struct TypedMembers {
  /// The URLs of the members, each once. That of this node is optional, so that all nodes can have the same list.
  std::vector<NodeUrl> urls = {};
  std::optional<std::vector<std::string>> names = {};  ///< one name for each URL, in the same order
  /// Without `names`, returns the name of the member with this port. By default, the name is the number of the port.
  std::function<std::string(std::uint16_t port)> name_of_port = {};
  bool allows_quotes = false;  ///< accepts a name with a quote or a bracket at its edge, which is mostly a typing error

  std::string own_name = {};     ///< the name of this node
  NodeUrl listen = {};           ///< the scheme, the IP address and the port of the admin endpoints of this node
  std::string public_host = {};  ///< the host by which others know this node; required if it listens on all addresses

  std::string urls_setting = "urls";          ///< the name of the setting for `urls`, for messages
  std::string names_setting = "names";        ///< the same for `names`
  std::string own_name_setting = "own name";  ///< the same for `own_name`
};

/// The result of resolve_members().
struct MemberList {
  NamedMember self;                ///< this node; with the URL from the list, if that has one
  std::vector<NamedMember> peers;  ///< the other members, in the order of the list
};

/// Pairs the URLs with their names, and finds this node among them. Looks up no host name.
///
/// Returns nullopt if the settings contradict each other, for example if two nodes would have the same name. `why` is
/// then a sentence that names the setting and the remedy.
[[nodiscard]] LIBRAFT_EXPORT std::optional<MemberList> resolve_members(const TypedMembers& typed, std::string& why);

/// Converts between the URLs of members and the addresses for their transport. Use it for AdminOptions::url_of and
/// AdminOptions::address_of too.
struct LIBRAFT_EXPORT MemberAddresses {
  /// For tcp_transport(): each node listens on the port of its URL plus this number. An address then has the form
  /// name\@host:port, so that all nodes learn the names that certificates need. For http_transport(), leave it empty:
  /// the address is then the URL.
  std::optional<int> tcp_port_offset = {};
  std::string scheme = "http";  ///< the scheme of the URLs; only needed with `tcp_port_offset`

  /// Returns the address of a member, or an empty string if its URL is invalid.
  [[nodiscard]] std::string address_of(const NamedMember& member) const;
  /// Returns the member with this address. Its name or its URL is empty if the address does not tell it.
  [[nodiscard]] NamedMember member_at(const std::string& address) const;
  /// Returns the ids and the addresses of the members, sorted by name, so that all founders begin with the same list.
  [[nodiscard]] std::vector<Peer> peers_of(std::vector<NamedMember> members) const;
};

/// @}

}  // namespace libraft::http
