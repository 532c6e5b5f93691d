// Includes all of the library libraft::http.
#pragma once

#include <libraft/http/event_log.hpp>
#include <libraft/http/http_server.hpp>
#include <libraft/http/json.hpp>
#include <libraft/http/member_list.hpp>
#include <libraft/http/node_names.hpp>
#include <libraft/http/read_parameters.hpp>
#include <libraft/http/session_headers.hpp>
#include <libraft/http/settings.hpp>
#include <libraft/http/typed_input.hpp>
#include <libraft/http/url.hpp>
