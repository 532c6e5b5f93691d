// Changes the options of a running core, and adapts the timers that depend on them.
#pragma once

#include "core/context.hpp"

namespace libraft::core {

void on_options_changed(Context& context, const LiveOptions& change);

}  // namespace libraft::core
