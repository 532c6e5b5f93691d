# shellcheck shell=bash disable=SC2034  # variables are shared with the calling script
# Messages, for the scripts that also run with bash 3.2 of macOS: setup.sh and demo.sh. The others source common.sh.

unset CDPATH # otherwise cd may print the folder
project_root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
# setup.sh puts a compiler and CMake there if those of the system do not fit. The presets look there too.
[[ $PATH == "$project_root/build/tools/bin:"* ]] || PATH=$project_root/build/tools/bin:$PATH

note() { printf '%s\n' "$*"; }

# die MESSAGE: exits with 2, after a wrong call or when something is missing.
die() {
  printf '%s: %s\n' "$(basename "$0")" "$*" >&2
  exit 2
}

# print_usage: prints the first comment of the calling script.
print_usage() {
  printf '%s\n' "$(sed -n '2,${/^[^#]/q; /^$/q; /^# shellcheck/q; s/^# \{0,1\}//p;}' "$0")"
}
