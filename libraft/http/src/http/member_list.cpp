#include <libraft/http/member_list.hpp>

#include <libraft/http/node_names.hpp>
#include <libraft/http/typed_input.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

namespace libraft::http {
namespace {

/// Each step returns a sentence about the first mistake, or an empty text.
class MemberResolver {
 public:
  explicit MemberResolver(const TypedMembers& typed) : typed_(typed) {
    NodeUrl own = typed.listen;
    if (own.host == "127.0.0.1") own.host = "localhost";
    if (is_wildcard_address(own.host)) own.host = typed.public_host;
    list_.self = {typed.own_name, own.text()};
  }

  std::optional<MemberList> resolve(std::string& why) {
    why = typed_.names ? check_names(*typed_.names) : "";
    for (std::size_t i = 0; i < typed_.urls.size() && why.empty(); ++i) {
      why = typed_.names ? add_named((*typed_.names)[i], typed_.urls[i]) : add_unnamed(typed_.urls[i]);
    }
    return why.empty() ? std::optional(std::move(list_)) : std::nullopt;
  }

 private:
  [[nodiscard]] std::string check_names(const std::vector<std::string>& names) const {
    const std::string& setting = typed_.names_setting;
    if (names.size() != typed_.urls.size()) {
      return fmt::format("{}: number of names: {}, number of URLs in {}: {}. Give one name for each URL.", setting,
                         names.size(), typed_.urls_setting, typed_.urls.size());
    }
    const bool is_listed = std::find(names.begin(), names.end(), typed_.own_name) != names.end();
    std::set<std::string> seen;
    for (const std::string& name : names) {
      const std::string problem = node_name_problem(name);
      if (!problem.empty()) return fmt::format("{}: {}.", setting, problem);
      const bool has_stray_sign = name.find_first_of("\"'[") == 0 || name.ends_with('"');
      if (has_stray_sign && !typed_.allows_quotes && name != typed_.own_name) {
        return fmt::format("{}: {} has a stray quote or bracket. Write the list as n1,n2,n3.", setting,
                           in_quotes(name));
      }
      if (!is_listed && in_lower_case(name) == in_lower_case(typed_.own_name)) {
        return fmt::format("{}: {} and the {} {} differ only in letter case. Write them alike.", setting,
                           in_quotes(name), typed_.own_name_setting, in_quotes(typed_.own_name));
      }
      if (!seen.insert(name).second) {
        return fmt::format("{}: {} is listed twice. Each node needs its own name.", setting, in_quotes(name));
      }
    }
    return {};
  }

  std::string add_named(const std::string& name, const NodeUrl& url) {
    if (name != typed_.own_name) {
      if (is_own(url)) {
        return fmt::format("{}: {} is called {}, but it is this node, and its {} is {}. Use one name.",
                           typed_.names_setting, url.text(), in_quotes(name), typed_.own_name_setting,
                           in_quotes(typed_.own_name));
      }
      list_.peers.push_back({name, url.text()});
      return {};
    }
    // A host name cannot be compared with an address. But the entry has the name of this node, so the URL belongs to
    // this node.
    const bool may_be_own =
        url.port == typed_.listen.port && (is_wildcard_address(typed_.listen.host) || !is_ip_address(url.host));
    if (is_own(url) || may_be_own) return add_self(url);
    return fmt::format("{}: {} is called {}, but that is the {} of this node. Each node needs its own name.",
                       typed_.names_setting, url.text(), in_quotes(name), typed_.own_name_setting);
  }

  std::string add_unnamed(const NodeUrl& url) {
    if (is_own(url)) return add_self(url);
    const std::string name = typed_.name_of_port ? typed_.name_of_port(url.port) : std::to_string(url.port);
    const auto has_name = [&name](const NamedMember& member) { return member.name == name; };
    if (has_name(list_.self) || std::any_of(list_.peers.begin(), list_.peers.end(), has_name)) {
      return fmt::format(
          "{}: {} has the same port as another node, so both would be called {}. Name the nodes with {}.",
          typed_.urls_setting, url.text(), name, typed_.names_setting);
    }
    list_.peers.push_back({name, url.text()});
    return {};
  }

  std::string add_self(const NodeUrl& url) {
    if (std::exchange(is_self_seen_, true)) {
      return fmt::format("{}: the URL of this node is listed twice.", typed_.urls_setting);
    }
    list_.self.raft_url = url.text();
    return {};
  }

  /// Returns whether `url` has the port of this node and one of its known addresses.
  [[nodiscard]] bool is_own(const NodeUrl& url) const {
    const std::string& bind = typed_.listen.host;
    if (url.port != typed_.listen.port) return false;
    if (url.host == bind || url.host == typed_.public_host) return true;
    const bool is_local = bind == "127.0.0.1" || bind == "::1" || is_wildcard_address(bind);
    return is_local && (url.host == "localhost" || url.host == "127.0.0.1" || url.host == "::1");
  }

  const TypedMembers& typed_;
  MemberList list_;
  bool is_self_seen_ = false;
};

}  // namespace

std::optional<MemberList> resolve_members(const TypedMembers& typed, std::string& why) {
  return MemberResolver(typed).resolve(why);
}

std::string MemberAddresses::address_of(const NamedMember& member) const {
  std::string why;
  auto url = parse_node_url(member.raft_url, why);
  if (!url) return {};
  if (!tcp_port_offset) return url->text();
  url->port = static_cast<std::uint16_t>(url->port + *tcp_port_offset);
  return member.name + "@" + url->authority();
}

NamedMember MemberAddresses::member_at(const std::string& address) const {
  const std::size_t at = address.rfind('@');
  const std::string name = at == std::string::npos ? "" : address.substr(0, at);
  const std::string place = address.substr(at == std::string::npos ? 0 : at + 1);
  if (!tcp_port_offset) return {name, place};
  std::string why;
  auto url = parse_node_url(scheme + "://" + place, why);
  if (!url) return {name, ""};
  url->port = static_cast<std::uint16_t>(url->port - *tcp_port_offset);
  return {name, url->text()};
}

std::vector<Peer> MemberAddresses::peers_of(std::vector<NamedMember> members) const {
  std::sort(members.begin(), members.end(), [](const auto& one, const auto& other) { return one.name < other.name; });
  std::vector<Peer> peers;
  peers.reserve(members.size());
  for (const NamedMember& member : members) peers.push_back({node_id_of(member.name), address_of(member)});
  return peers;
}

}  // namespace libraft::http
