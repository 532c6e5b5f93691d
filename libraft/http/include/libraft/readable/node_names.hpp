// The path of <libraft/http/node_names.hpp> in releases before 0.4.0.
#pragma once

#include <libraft/http/node_names.hpp>
