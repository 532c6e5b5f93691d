// The path of <libraft/http/url.hpp> in releases before 0.4.0.
#pragma once

#include <libraft/http/url.hpp>
