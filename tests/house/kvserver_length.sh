#!/usr/bin/env bash
# kvserver_length.sh ROOT: checks that the kvserver stays a thin example. Its demo does not count.
set -euo pipefail
cd "${1:?the root of the project}/examples/kvserver"
lines_max=2200
lines=$(find . -path ./demo -prune -o -type f \( -name '*.cpp' -o -name '*.hpp' -o -name CMakeLists.txt \) \
  -exec cat {} + | wc -l)
echo "the kvserver has $lines lines"
if ((lines > lines_max)); then
  echo "it may have $lines_max. Move general code into the library"
  exit 1
fi
