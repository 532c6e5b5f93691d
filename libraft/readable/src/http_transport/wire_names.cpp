#include "http_transport/wire_names.hpp"

#include "json/hex.hpp"

#include <fmt/format.h>

namespace libraft::http {

std::string wire_name(const NodeNames& names, NodeId id) {
  std::string name = names.name(id);
  return id_on_wire(name) == id ? name : fmt::format("#{}", to_hex(id.value));
}

NodeId id_on_wire(std::string_view name) {
  if (name.starts_with('#')) {
    if (const auto number = from_hex(name.substr(1))) return {*number};
  }
  return name.empty() ? NodeId{} : node_id_of(name);
}

}  // namespace libraft::http
