#!/usr/bin/env bash
# Checks that all shell scripts pass shellcheck. The argument is the root of the project.
cd "${1:?the root of the project}" && shellcheck -x .ci/run scripts/*.sh scripts/lib/*.sh tests/*/*.sh
