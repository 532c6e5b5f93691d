#!/usr/bin/env bash
# errors.sh ROOT: checks that docs/reference/errors.md lists each errc and each condition as in the code.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cd "${1:?the root of the project}"
awk -f "$here/errors.awk" libraft/include/libraft/error.hpp libraft/src/base/api/error.cpp docs/reference/errors.md
