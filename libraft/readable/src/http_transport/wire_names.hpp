// The names of nodes in messages.
//
// The id of a node is usually the hash of its name, so a message only needs the name. Any other id is written as "#"
// and 16 hexadecimal digits.
#pragma once

#include <libraft/http/node_names.hpp>
#include <libraft/types.hpp>

#include <string>
#include <string_view>

namespace libraft::http {

[[nodiscard]] std::string wire_name(const NodeNames& names, NodeId id);
/// Reads the output of wire_name(). An empty name is no node.
[[nodiscard]] NodeId id_on_wire(std::string_view name);

}  // namespace libraft::http
