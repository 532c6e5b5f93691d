#!/usr/bin/env bash
# Tests that dependency_rule.sh finds each kind of forbidden #include.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
failed=0

# put FILE INCLUDE...: writes a file with these includes.
put() {
  local file=$tree/$1
  shift
  mkdir -p "$(dirname "$file")"
  printf '#include %s\n' "$@" >"$file"
}

plant_clean() {
  rm -rf "${tree:?}"/*
  put libraft/include/libraft/transport.hpp '<libraft/types.hpp>' '<span>'
  put libraft/include/libraft/transport/tcp_transport.hpp '<asio/ip/tcp.hpp>'
  put libraft/src/base/assert.cpp '"base/assert.hpp"' '<libraft/error.hpp>'
  put libraft/src/core/log.cpp '"core/term_runs.hpp"' '"base/assert.hpp"' '<libraft/core.hpp>'
  put libraft/src/codec/data.cpp '"codec/old_versions.hpp"'
  put libraft/src/node/state/replay_rules.hpp '"codec/old_versions.hpp"'
  put libraft/src/core/context.hpp '"core/state.hpp"'
  put libraft/src/core/impairments.hpp '"core/context.hpp"'
  put libraft/src/core/queries.cpp '"core/state.hpp"'
  put libraft/testkit/src/checks/checks.cpp '"core/state.hpp"'
  echo 'core::state_of(core);' >>"$tree/libraft/testkit/src/checks/checks.cpp"
  put libraft/src/node/node.cpp '"core/log.hpp"' '"core/queries.hpp"' '<libraft/storage.hpp>'
  put libraft/src/node/driver.hpp '"node/log/subsystem.hpp"' '"protocol/protocol.hpp"'
  put libraft/src/node/log/subsystem.hpp '"node/log/log_writer.hpp"' '"node/sender.hpp"'
  put libraft/src/runtime/raft_node.cpp '<asio/post.hpp>' '"node/node.hpp"'
  put libraft/src/transport/local_transport.cpp '<libraft/codec.hpp>' '<vector>'
  put libraft/testkit/src/run/world.cpp '"node/node.hpp"' '"simulation/clock.hpp"' '<libraft/testkit/conformance.hpp>'
  put libraft/readable/include/libraft/storage/json_storage.hpp '<libraft/storage.hpp>' '<libraft/http/json.hpp>'
  put libraft/http/src/json/json.cpp '<rapidjson/reader.h>' '"json/hex.hpp"' '"base/digest.hpp"'
  put examples/kv/transport/http.hpp '<httplib.h>'
  put examples/kv/main.cpp '<libraft/libraft.hpp>' '"transport/http.hpp"'
}

# expect_breach FILE INCLUDE: fails unless the violation is reported with the name of the file.
expect_breach() {
  plant_clean
  put "$1" "$2"
  local output
  if output=$("$here/dependency_rule.sh" "$tree" 2>&1); then
    echo "not found: $1 includes $2"
    failed=1
  elif [[ $output != *"$1"* && $output != *"includes itself"* ]]; then
    echo "reported without the name of the file: $1 includes $2: $output"
    failed=1
  fi
}

plant_clean
if ! "$here/dependency_rule.sh" "$tree"; then
  echo "correct includes were rejected"
  failed=1
fi
expect_breach examples/kv/bad.cpp '"core/log.hpp"'
expect_breach examples/kv/bad.cpp '"transport/local_transport.hpp"'
expect_breach examples/kv/bad.cpp '<libraft/detail/completion.hpp>'
expect_breach libraft/include/libraft/storage.hpp '<libraft/core.hpp>'
expect_breach libraft/include/libraft/codec.hpp '<libraft/transport.hpp>'
expect_breach libraft/testkit/include/libraft/testkit/bad.hpp '<catch2/catch.hpp>'
expect_breach libraft/testkit/include/libraft/testkit/bad.hpp '<libraft/raft_node.hpp>'
expect_breach libraft/include/libraft/novelty.hpp '<vector>'
expect_breach libraft/src/base/bad.cpp '"core/log.hpp"'
expect_breach libraft/src/codec/bad.cpp '<libraft/core.hpp>'
expect_breach libraft/src/core/bad.cpp '"node/node.hpp"'
expect_breach libraft/src/core/bad.cpp '<asio/post.hpp>'
expect_breach libraft/src/core/bad.cpp '<libraft/raft_node.hpp>'
expect_breach libraft/src/core/quorum.hpp '"core/log.hpp"'
expect_breach libraft/src/core/progress.cpp '"core/state.hpp"'
expect_breach libraft/src/core/timers.cpp '"core/commit.hpp"'
expect_breach libraft/src/core/commit.cpp '"core/core.hpp"'
expect_breach libraft/src/node/bad.cpp '<asio/post.hpp>'
expect_breach libraft/src/node/bad.cpp '<libraft/raft_node.hpp>'
expect_breach libraft/src/node/bad.cpp '"host/group_table.hpp"'
expect_breach libraft/src/node/bad.cpp '"core/state.hpp"'
expect_breach libraft/src/protocol/bad.hpp '"core/impairments.hpp"'
expect_breach libraft/src/node/bad.cpp $'<libraft/core.hpp>\nauto& state = core::state_of(core);'
expect_breach libraft/src/storage/bad.cpp '"core/log.hpp"'
expect_breach libraft/src/storage/bad.cpp '<libraft/transport/local_transport.hpp>'
expect_breach libraft/src/storage/bad.cpp '"storage/segment/record.hpp"'
expect_breach libraft/src/storage/segment/bad.cpp '"storage/wal/log.hpp"'
expect_breach libraft/src/storage/shared/bad.cpp '"storage/wal/log.hpp"'
expect_breach libraft/src/storage/wal/bad.cpp '"storage/shared/journal.hpp"'
expect_breach libraft/src/transport/bad.cpp '<asio/post.hpp>'
expect_breach libraft/src/transport/bad.cpp '"node/node.hpp"'
expect_breach libraft/testkit/src/bad.cpp '<libraft/transport/local_transport.hpp>'
expect_breach libraft/testkit/src/bad.cpp '"runtime/single_runtime.hpp"'
expect_breach libraft/http/include/libraft/http/bad.hpp '<httplib.h>'
expect_breach libraft/http/include/libraft/http/bad.hpp '<rapidjson/reader.h>'
expect_breach libraft/http/src/json/bad.cpp '<libraft/raft_node.hpp>'
expect_breach libraft/http/src/json/bad.cpp '"node/node.hpp"'
expect_breach libraft/admin/src/admin/bad.cpp '<libraft/storage/json_storage.hpp>'
expect_breach libraft/http/src/http/bad.cpp '"schema/fields.hpp"'
expect_breach libraft/src/protocol/bad.cpp '"node/sender.hpp"'
expect_breach libraft/src/protocol/bad.cpp '<libraft/detail/completion.hpp>'
expect_breach libraft/src/core/bad.cpp '"protocol/output.hpp"'
expect_breach libraft/src/node/apply/bad.cpp '"node/client/requests.hpp"'
expect_breach libraft/src/node/log/bad.cpp '"node/driver.hpp"'
expect_breach libraft/src/node/sender.cpp '"node/log/log_writer.hpp"'
expect_breach libraft/src/protocol/bad.cpp '"codec/old_versions.hpp"'
expect_breach libraft/testkit/src/bad.cpp '"codec/old_versions.hpp"'
expect_breach libraft/include/libraft/types.hpp '<libraft/format.hpp>'
expect_breach libraft/src/novelty/bad.cpp '<vector>'

# Handlers that include each other in a circle.
plant_clean
put libraft/src/core/commit.cpp '"core/election.hpp"'
put libraft/src/core/election.hpp '"core/following.hpp"'
put libraft/src/core/following.cpp '"core/commit.hpp"'
if "$here/dependency_rule.sh" "$tree" >/dev/null; then
  echo "a circle inside the core was not found"
  failed=1
fi
exit $failed
