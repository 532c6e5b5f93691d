#!/usr/bin/env bash
# handler_error.sh ROOT COMPILER: a completion handler with the wrong signature gives one error, which names the right one.
# Exit 77: no such compiler.
set -euo pipefail
root=${1:?the root of the project}
# shellcheck source=scripts/lib/compilers.sh
. "$root/scripts/lib/compilers.sh"
use_compiler "${2:?a compiler}" || exit 77

errors_of() { # statements
  printf '#include <libraft/raft_node.hpp>\nvoid call(libraft::RaftNode& node) {\n%s\n}\n' "$1" |
    "${compiler[@]}" -std=c++23 -fsyntax-only -x c++ -DASIO_STANDALONE -DASIO_NO_DEPRECATED -I"$root/libraft/include" - 2>&1 |
    grep -E '(^|[^_a-z])error: ' || true
}

expect() { # statements, signatures that the errors name, in order and without any other error
  local errors named
  errors=$(errors_of "$1")
  named=$(sed -nE 's/.*error: .*the completion handler must be callable as ([^"]*).*/\1/p' <<<"$errors")
  if [ "$named" != "$2" ] || [ "$(grep -c . <<<"$errors")" -ne "$(grep -c . <<<"$2")" ]; then
    printf 'these calls:\n%s\nshould give one error for each of:\n%s\nbut give:\n%s\n' "$1" "$2" "$errors"
    exit 1
  fi
}

expect 'node.async_start([](std::error_code, int) {});
node.async_propose(libraft::Bytes("x"), [](int) {});
node.async_read_index([] {});
node.async_wait_leader({}, 5);
node.async_snapshot({}, [](std::error_code) {});
node.async_query("x", [](std::error_code, const libraft::Applied&) {});' \
  'void(std::error_code)
void(std::error_code, libraft::Applied)
void(std::error_code, libraft::LogIndex)
void(std::error_code, libraft::NodeId)
void(std::error_code, libraft::LogId)'
