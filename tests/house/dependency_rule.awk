# Checks that #include lines follow the layers of docs/internals/architecture.md. Prints each violation, and exits with 1
# if there is one.

# allow(layer, groups): what the files of a layer may include, besides the standard library.
function allow(layer, groups,   list, n, i) {
  n = split(groups, list, " ")
  for (i = 1; i <= n; ++i) allowed[layer, list[i]] = 1
  known_layer[layer] = 1
}

BEGIN {
  # Public headers.
  allow("header:data", "data interface")
  allow("header:interface", "data interface")
  allow("header:protocol", "data interface protocol")
  allow("header:codec", "data")
  allow("header:format", "data fmt")
  allow("header:completion", "data")
  allow("header:detail", "data completion detail asio")
  allow("header:node", "data interface format completion detail node asio")
  allow("header:host", "data interface detail node host storage transport")
  allow("header:storage", "data interface codec storage")
  allow("header:transport", "data interface codec transport")
  allow("header:tcp", "data interface codec transport asio")
  allow("header:testkit", "data interface protocol codec testkit")
  allow("header:http", "data interface http")
  allow("header:readable", "data interface http readable")
  allow("header:admin", "data interface node host http admin")
  # Sources of the library.
  allow("src:base", "data interface src:base xxhash")
  allow("src:codec", "data codec src:codec src:base")
  allow("src:core", "data interface protocol codec src:core src:base")
  allow("src:protocol", "data interface protocol codec src:protocol src:core src:codec src:base fmt")
  allow("src:node", "data interface protocol codec completion src:node src:protocol src:core src:codec src:base fmt")
  allow("src:routing", "data interface src:routing src:platform src:node src:core src:codec src:base")
  allow("src:task", "data interface completion src:task src:base")
  allow("src:placement", "data interface src:placement src:task src:routing src:core src:codec src:base fmt")
  allow("src:platform", "data interface src:platform fmt asio httplib system")
  allow("src:threads", "data interface src:threads src:platform src:base asio")
  allow("src:runtime", "data interface protocol completion detail node asio src:runtime src:threads src:node src:platform src:base fmt")
  allow("src:setup", "data interface node storage transport src:setup src:node src:storage src:platform src:base fmt")
  # The simulator runs all of a host but its threads.
  allow("src:host", "data interface codec node host storage src:host src:storage src:placement src:task src:routing src:node src:protocol src:core src:codec src:base fmt")
  allow("src:host_threads", "data interface node host storage transport src:host_threads src:host src:storage src:transport src:placement src:task src:routing src:runtime src:node src:threads src:platform src:base fmt asio")
  allow("src:storage", "data interface codec storage src:storage src:platform src:base fmt")
  allow("src:transport", "data interface codec transport src:transport src:base fmt")
  allow("src:tcp", "data interface codec transport src:transport src:tls src:threads src:codec src:platform src:base fmt asio openssl")
  allow("src:tls", "data interface src:tls src:threads src:platform src:base fmt asio openssl")
  allow("src:testkit", "data interface protocol codec completion storage host testkit src:testkit src:host src:placement src:routing src:node src:protocol src:storage src:core src:codec src:platform src:base fmt")
  allow("src:http", "data interface http src:http src:base src:threads src:tls src:platform fmt asio openssl rapidjson")
  allow("src:readable", "data interface codec storage http readable src:readable src:http src:base src:storage src:tls src:platform fmt httplib xxhash")
  allow("src:admin", "data interface node host storage http admin src:admin src:http src:placement src:platform src:base fmt")
  # Examples use public headers only, like any user.
  allow("example", "data interface format protocol codec node host storage transport http readable admin testkit own asio fmt xxhash httplib rapidjson system other")

  split("bytes configuration divergence entry error export feed identity message moves options problem result status tls types versions", names, " ")
  for (i in names) group_of_header[names[i]] = "data"
  split("transport storage salvage backup file_system state_machine components logger observer leader_job", names, " ")
  for (i in names) group_of_header[names[i]] = "interface"
  group_of_header["copy_on_write_map"] = "data"
  group_of_header["snapshot_scanner"] = "interface"
  group_of_header["durable_state"] = "interface"
  group_of_header["core"] = group_of_header["core_start"] = "protocol"
  group_of_header["format"] = "format"
  group_of_header["codec"] = "codec"
  group_of_header["raft_node"] = group_of_header["start_node"] = group_of_header["libraft"] = "node"
  group_of_header["ordered_client"] = "node"
  group_of_header["group_host"] = group_of_header["placement"] = "host"
  group_of_header["detail/completion"] = "completion"
  group_of_header["detail/throw_exception"] = group_of_header["detail/one_of"] = "data"
  group_of_header["storage/json_storage"] = group_of_header["transport/http_transport"] = "readable"

  # In the core, a file includes files of its own or a lower level, without circles.
  split("members quorum term_runs log_sizes entry_cache inflight_window snapshot_window marks tombstone input", names, " ")
  for (i in names) core_level[names[i]] = 1
  split("log progress vote_tally address_history attributes", names, " ")
  for (i in names) core_level[names[i]] = 2
  split("progress_tracker configuration_history", names, " ")
  for (i in names) core_level[names[i]] = 3
  split("state context", names, " ")
  for (i in names) core_level[names[i]] = 4
  split("role_transition timers followers cluster_version impairments availability grace_period", names, " ")
  for (i in names) core_level[names[i]] = 5
  core_level["core"] = 7  # all other files, the handlers, have level 6
}

# The group of a public header, given as "error" or "storage/memory_storage".
function header_group(name) {
  sub(/\.hpp$/, "", name)
  if (name in group_of_header) return group_of_header[name]
  if (match(name, /^(storage|transport|testkit|http|admin|detail)\//)) return substr(name, 1, RLENGTH - 1)
  return "unknown"
}

function layer_of(path,   rest, group) {
  if (path ~ /^examples\//) return "example"
  if (path ~ /^libraft\/testkit\/include\//) return "header:testkit"
  if (path ~ /^libraft\/testkit\/src\//) return "src:testkit"
  if (path ~ /^libraft\/http\/include\//) return "header:http"
  if (path ~ /^libraft\/http\/src\//) return "src:http"
  if (path ~ /^libraft\/readable\/include\//) return "header:readable"
  if (path ~ /^libraft\/readable\/src\//) return "src:readable"
  if (path ~ /^libraft\/admin\/include\//) return "header:admin"
  if (path ~ /^libraft\/admin\/src\//) return "src:admin"
  if (path ~ /^libraft\/include\/libraft\/transport\/tcp_/) return "header:tcp"
  if (path ~ /^libraft\/include\/libraft\//) {
    rest = path
    sub(/^libraft\/include\/libraft\//, "", rest)
    return "header:" header_group(rest)
  }
  if (path ~ /^libraft\/src\/transport\/tcp\//) return "src:tcp"
  if (path ~ /^libraft\/src\/host\/threads\//) return "src:host_threads"
  if (match(path, /^libraft\/src\/[a-z_]+\//)) return "src:" substr(path, 13, RLENGTH - 13)
  return "unknown"
}

# The group of an included file. It is empty for the standard library.
function group_of(target, quote,   dir) {
  if (quote == "\"") {
    if (layer == "example") return is_library_dir(target) ? "src:" directory(target) : "own"
    dir = directory(target)
    if (target ~ /^host\/threads\//) return "src:host_threads"
    if (dir == "json") return "src:http"
    if (dir ~ /^(http_transport|json_storage|schema)$/) return "src:readable"
    return "src:" (layer == "src:testkit" && dir ~ /^(checks|conformance|disk|linearizability|placed|run|simulation|specification)$/ ? "testkit" : dir)
  }
  if (target ~ /^libraft\//) return header_group(substr(target, 9))
  if (target ~ /^asio(\/|\.hpp)/) return "asio"
  if (target ~ /^fmt\//) return "fmt"
  if (target ~ /^openssl\//) return "openssl"
  if (target == "xxhash.h") return "xxhash"
  if (target == "httplib.h") return "httplib"
  if (target ~ /^rapidjson\//) return "rapidjson"
  if (target ~ /^[a-z_0-9]+$/) return ""
  if (target ~ /^(arpa|linux|net|netinet|sys)\// ||
      target ~ /^(dirent|errno|fcntl|netdb|poll|pthread|sched|signal|unistd)\.h$/ ||
      target ~ /^(crt_externs|mstcpip|pthread_np|windows|winsock2|ws2tcpip)\.h$/) return "system"
  return "other"
}

function directory(target) {
  sub(/\/.*/, "", target)
  return target
}

# An example may have a folder with the same name as one of the library, such as transport/.
function is_library_dir(target,   dir, own) {
  dir = directory(target)
  if (target !~ /\// || !(("src:" dir) in known_layer)) return 0
  own = FILENAME
  sub(root "/", "", own)
  split(own, parts, "/")
  return system("test -e '" root "/examples/" parts[2] "/" target "'") != 0
}

function breach(text) {
  print path ":" FNR ": " text
  failed = 1
}

function stem(name) {
  sub(/.*\//, "", name)
  sub(/\.[a-z]+$/, "", name)
  return name
}

function level(name) {
  return name in core_level ? core_level[name] : 6
}

function check_core_arrow(target,   from, to) {
  from = stem(path)
  to = stem(target)
  if (from == to) return
  core_arrow[from, to] = 1
  if (path ~ /\.hpp$/) header_arrow[from, to] = 1
  core_stem[from] = core_stem[to] = 1
  if (level(to) > level(from)) breach("core/" from " may not include core/" to ", which has a higher level")
}

# Returns "wal" for "storage/wal/log.hpp", and "" for a file that is directly in storage/.
function storage_part(name,   steps) {
  return split(name, steps, "/") > 2 ? steps[2] : ""
}

# wal/ and shared/ stand on segment/, and do not know each other. The files beside these folders know none of them.
function check_storage_arrow(target,   from, to) {
  from = storage_part(substr(path, 13))
  to = storage_part(target)
  if (to != "" && to != from && (to != "segment" || from == "")) breach("storage/" from " may not include " target)
}

FNR == 1 {
  path = FILENAME
  sub(root "/", "", path)
  layer = layer_of(path)
  if (!(layer in known_layer)) breach("this folder belongs to no layer. Add it to dependency_rule.awk")
}

/^[ \t]*#[ \t]*include[ \t]*[<"]/ {
  line = $0
  sub(/^[ \t]*#[ \t]*include[ \t]*/, "", line)
  quote = substr(line, 1, 1)
  target = substr(line, 2)
  sub(/[>"].*/, "", target)
  if (layer == "src:codec" && target == "libraft/salvage.hpp") next  # for IndexRange
  if (layer ~ /^src:/ && target == "platform/compiler.hpp") next  # which calls no system
  if (target == "codec/previous_wire.hpp" && (layer == "src:readable" || path == "libraft/src/core/core.cpp")) next
  if (target == "codec/old_versions.hpp") {
    if (!knows_old_versions()) breach("only the codec, the readers of formats and the rules of replay know old versions")
    next
  }
  group = group_of(target, quote)
  if (group != "" && !((layer, group) in allowed)) breach(layer " may not include " target " (" group ")")
  if (layer == "src:node" && group == "src:node") check_node_arrow(target)
  if (layer == "src:storage" && group == "src:storage") check_storage_arrow(target)
  if (group != "src:core") next
  if (layer == "src:core") check_core_arrow(target)
  if (!sees_core_state()) core_header_at[path ":" FNR] = stem(target)
}

/^[ \t]*#[ \t]*(el)?if.*(_WIN32|_MSC_VER|__MINGW|__APPLE__|__FreeBSD__|__linux__|__unix__|__GLIBC__)/ {
  is_exempt = layer == "src:platform" || layer == "example" || path == "libraft/include/libraft/export.hpp"
  if (!is_exempt) breach("only platform/ may ask for the system")
}

# The codec, the readers of JSON, the rules of replay, and the edge at which a leader raises old data to the floor.
function knows_old_versions() {
  return layer == "src:codec" || path ~ /^libraft\/readable\/src\/(schema\/entry_json|http_transport\/message_json_[a-z]+)\.cpp$/ ||
         path == "libraft/src/node/state/replay_rules.hpp" || path == "libraft/src/core/cluster_version.cpp"
}

# Returns the folder below node/, or nothing for a file that all of node/ shares.
function subsystem_of(name) {
  return match(name, /node\/(apply|client|feed|health|log|snapshot|recovery)\//) ? substr(name, RSTART + 5, RLENGTH - 6) : ""
}

function is_above_subsystems(name) {
  return name ~ /node\/(node|life\/[a-z_]+|driver|inbox|status_board)\.[ch]pp$/
}

# A subsystem knows neither another one nor the driver. recovery/ runs instead of the driver, and serves snapshots too.
function check_node_arrow(target,   from, to) {
  if (is_above_subsystems(path)) return
  from = subsystem_of(path)
  to = subsystem_of(target)
  if (is_above_subsystems(target) || (to != "" && to != from && !(from == "recovery" && to == "snapshot"))) {
    breach("only the node and its driver may include " target ". Post a notice")
  }
}

# Only the core and the testkit see the private state of the core. The others have core/queries.hpp.
function sees_core_state() {
  return layer == "src:core" || layer == "src:testkit" || path == "libraft/include/libraft/core.hpp"
}

/core::state_of/ || (layer ~ /^src:/ && /(^|[^a-z_])state_of\(/) {
  if (!sees_core_state()) breach("only the core and the testkit may call state_of. Add a query to core/queries.hpp")
}

# Returns whether the header `name` of the core is state.hpp or includes it, also through other headers.
function shows_state(name,   to) {
  if (name == "state") return 1
  if (name in state_is_shown) return state_is_shown[name]
  state_is_shown[name] = 0
  for (to in core_stem) {
    if ((name, to) in header_arrow && shows_state(to)) state_is_shown[name] = 1
  }
  return state_is_shown[name]
}

# Returns whether the files that `at` includes lead back to `home`.
function leads_home(at, home, seen_key,   to) {
  for (to in core_stem) {
    if (!((at, to) in core_arrow)) continue
    if (to == home) return 1
    if ((seen_key, to) in seen) continue
    seen[seen_key, to] = 1
    if (leads_home(to, home, seen_key)) return 1
  }
  return 0
}

END {
  for (place in core_header_at) {
    if (!shows_state(core_header_at[place])) continue
    print place ": core/" core_header_at[place] ".hpp shows the private state of the core. Use core/queries.hpp"
    failed = 1
  }
  for (name in core_stem) {
    if (leads_home(name, name, name)) {
      print "libraft/src/core: " name " includes itself through other files"
      failed = 1
    }
  }
  exit failed
}
