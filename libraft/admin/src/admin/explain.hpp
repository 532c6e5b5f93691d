// Explains in words how a cluster stands.
#pragma once

#include "admin/labels.hpp"

#include <libraft/status.hpp>
#include <libraft/types.hpp>

#include <optional>
#include <string>

namespace libraft::admin {

/// Says who leads and what may still fail, with one or two sentences on each line. Diagnosis::lines() has the problems.
/// If `entry` is given, the last line says whether this log entry is committed.
[[nodiscard]] std::string explain(const Status& status, const Labels& labels, std::optional<LogIndex> entry);

}  // namespace libraft::admin
