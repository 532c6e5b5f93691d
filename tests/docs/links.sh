#!/usr/bin/env bash
# links.sh ROOT: checks that the files and headings exist to which the documents link, and the paths that the documents and
# public headers mention. Links to web sites are ignored.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cd "${1:?the root of the project}"

mapfile -t sources < <(find . -path ./build -prune -o -path '*/.*' ! -name . -prune -o \
  -type f \( -name '*.md' -o -path "./libraft/*include/*.hpp" \) -print | sed 's|^\./||' | sort)
facts=$(LC_ALL=C awk -f "$here/links.awk" "${sources[@]}")

failures=0
complain() {
  echo "$*"
  failures=$((failures + 1))
}

declare -A anchors
while read -r _ file name; do anchors[$file#$name]=1; done < <(grep '^anchor ' <<<"$facts")

# Prints the target of a link, relative to the root. Fails if it is outside of the project.
resolved() { # file, target
  local path
  path=$(realpath -ms --relative-to=. "$(dirname "$1")/$2")
  [[ $path != ../* && $path != .. ]] && echo "$path"
}

check_link() { # file, line, target
  local path=${3%%#*} anchor="" file=$1
  if [[ $3 == *#* ]]; then anchor=${3#*#}; fi
  if [[ -n $path ]]; then
    if [[ $path == /* ]] || ! file=$(resolved "$1" "$path"); then
      complain "$1:$2: $3 is outside of the project"
      return
    fi
    if [[ ! -e $file ]]; then
      complain "$1:$2: $file does not exist"
      return
    fi
  fi
  if [[ -n $anchor && ! -v "anchors[$file#$anchor]" ]]; then complain "$1:$2: $file has no heading #$anchor"; fi
}

# A path in the text starts at the root, at the public headers or in libraft/.
check_path() { # file, line, path
  local place
  for place in "$3" "libraft/include/$3" "libraft/testkit/include/$3" "libraft/http/include/$3" "libraft/readable/include/$3" "libraft/admin/include/$3" "libraft/$3"; do
    if [[ -e $place ]]; then return; fi
  done
  complain "$1:$2: $3 does not exist"
}

while read -r kind file line target; do
  "check_$kind" "$file" "$line" "$target"
done < <(grep -E '^(link|path) ' <<<"$facts")

echo "${#sources[@]} files, $(grep -cE '^(link|path) ' <<<"$facts") links and paths, $failures of them broken"
[[ $failures -eq 0 ]]
