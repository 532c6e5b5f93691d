// The path of <libraft/http/http_server.hpp> in releases before 0.4.0.
#pragma once

#include <libraft/http/http_server.hpp>
