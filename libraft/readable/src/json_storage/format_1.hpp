// Reads the parts of the files in which format 1 differs from format 2. Nothing writes format 1.
#pragma once

#include "schema/fields.hpp"

#include <libraft/configuration.hpp>
#include <libraft/entry.hpp>
#include <libraft/http/node_names.hpp>

namespace libraft::readable::storage {

/// Reads the member `configuration`, and adds the names beside the ids to `names`. The incarnations and the founder
/// are zero, as in a bootstrap configuration, so the next leader records them.
[[nodiscard]] ConfigurationAt read_format_1_configuration(json::Fields& from, NodeNames& names);

/// Reads the kind and the data of an entry. Returns false if format 1 has no such kind. That is also an error of
/// `from`.
[[nodiscard]] bool read_format_1_content(json::Fields& from, Entry& entry);

}  // namespace libraft::readable::storage
