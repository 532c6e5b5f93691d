// Entries and configurations as JSON. Files and messages write them in the same way. See docs/internals/formats.md.
#pragma once

#include "schema/fields.hpp"

#include <libraft/configuration.hpp>
#include <libraft/entry.hpp>
#include <libraft/http/json.hpp>
#include <libraft/http/node_names.hpp>
#include <libraft/types.hpp>

#include <cstdint>
#include <string_view>

namespace libraft::readable {

/// Returns the version that a file or message with this entry must state. Older releases ignore members that they do
/// not know, so only that version keeps them from misreading the entry.
[[nodiscard]] std::uint32_t version_of(const Entry& entry);

// The functions that read add the names beside the ids to `names`, if it is given.

/// Writes the kind of an entry, and its command or its configuration. The configuration must be valid.
void write_content(json::Writer& to, const Entry& entry, const NodeNames& names);
/// Reads the output of write_content() into `entry`. Returns false if this release does not know the kind. That is also
/// an error of `from`.
[[nodiscard]] bool read_content(json::Fields& from, Entry& entry, NodeNames* names = nullptr);

/// Writes the member `configuration`, which includes the position of its log entry.
void write_configuration(json::Writer& to, const ConfigurationAt& configuration, const NodeNames& names);
[[nodiscard]] ConfigurationAt read_configuration(json::Fields& from, NodeNames* names = nullptr);

/// Reads the id of a node in the member `id`, whose name is in the member `name`.
[[nodiscard]] NodeId read_node(json::Fields& from, std::string_view id, std::string_view name, NodeNames* names);

}  // namespace libraft::readable
