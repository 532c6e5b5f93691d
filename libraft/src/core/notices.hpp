// Passes each notice to its handler. A notice has no effects: what follows from it happens with the next event.
#pragma once

#include "core/context.hpp"

namespace libraft::core {

void on_notice(Context& context, const Notice& notice);

}  // namespace libraft::core
