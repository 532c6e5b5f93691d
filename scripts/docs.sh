#!/usr/bin/env bash
# Builds the documentation site in build/docs/html: the guides of docs/ and the reference of the public headers.
#
# Usage: scripts/docs.sh
#
# Every warning of Doxygen is an error. `scripts/setup.sh --docs` installs the tools that this needs.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
cd "$project_root"

case "${1:-}" in
  '') ;;
  -h | --help)
    print_usage
    exit 0
    ;;
  *) die "unknown option '$1' (see --help)" ;;
esac
need_programs doxygen python3

theme=/usr/share/doxygen-awesome-css
work=build/docs
rm -rf "$work/html"
mkdir -p "$work"

# Doxygen's own page header, with the scripts of the theme.
make_header() {
  doxygen -w html "$work/header.html" "$work/footer.html" "$work/default.css" docs/Doxyfile >/dev/null 2>&1
  local script
  for script in darkmode-toggle:DarkModeToggle fragment-copy-button:FragmentCopyButton paragraph-link:ParagraphLink \
    interactive-toc:InteractiveToc; do
    # shellcheck disable=SC2016  # Doxygen replaces $relpath^
    printf '<script src="$relpath^doxygen-awesome-%s.js"></script>\n' "${script%:*}"
    printf '<script>DoxygenAwesome%s.init()</script>\n' "${script#*:}"
  done >"$work/scripts.html"
  sed -i -e "/<\/head>/{
    r $work/scripts.html
    N
  }" "$work/header.html"
}

# Since release 1.9.8, Doxygen calls the groups "topics", and "modules" are those of C++20.
doxygen -l "$work/default-layout.xml"
groups=modules
if grep -q 'type="topics"' "$work/default-layout.xml"; then groups=topics; fi
sed "s/type=\"modules\"/type=\"$groups\"/" docs/site/layout.xml >"$work/layout.xml"

settings=("LAYOUT_FILE = $work/layout.xml")
if doxygen -g - | grep -q '^HTML_COLORSTYLE '; then
  settings+=("HTML_COLORSTYLE = LIGHT") # the theme brings the dark colors
fi
if [ -d "$theme" ]; then
  make_header
  settings+=(
    "HTML_HEADER = $work/header.html"
    "HTML_EXTRA_STYLESHEET = $theme/doxygen-awesome.css $theme/doxygen-awesome-sidebar-only.css \
      $theme/doxygen-awesome-sidebar-only-darkmode-toggle.css docs/site/style.css"
    "HTML_EXTRA_FILES = $theme/doxygen-awesome-darkmode-toggle.js $theme/doxygen-awesome-fragment-copy-button.js \
      $theme/doxygen-awesome-paragraph-link.js $theme/doxygen-awesome-interactive-toc.js"
  )
else
  echo "docs.sh: the package doxygen-awesome-css is not installed, so the site has the default look of Doxygen." >&2
  settings+=("HTML_EXTRA_STYLESHEET = docs/site/style.css")
fi

printf '%s\n' "@INCLUDE = docs/Doxyfile" "${settings[@]}" | doxygen -
python3 docs/site/search.py "$work/html"
python3 docs/site/links.py "$work/html"
echo "The documentation is in $work/html/index.html"
