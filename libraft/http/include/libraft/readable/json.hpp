// The path of <libraft/http/json.hpp> in releases before 0.4.0.
#pragma once

#include <libraft/http/json.hpp>
