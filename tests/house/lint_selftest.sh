#!/usr/bin/env bash
# lint_selftest.sh ROOT: tests in a small repository that lint.py reports new files, and only those.
set -u
# shellcheck source=scripts/lib/common.sh
. "${1:?the root of the project}/scripts/lib/common.sh"
catch_exit
make_scratch lint
cd "$scratch" || exit 1
export GIT_CONFIG_GLOBAL=/dev/null GIT_CEILING_DIRECTORIES=${scratch%/*} XDG_CACHE_HOME=$scratch/build/cache

expect_equal() { [ "$2" = "$3" ] || fail "$1: found '$2', wanted '$3'"; }
expect_contains() { [[ "$2" == *"$3"* ]] || fail "$1: there is no '$3' in '$2'"; }
commit() { git add --all && git -c user.name=test -c user.email=test@localhost commit --quiet --message "$1"; }
# needless_copy NAME: prints a function that clang-tidy objects to.
needless_copy() { printf 'struct %s { %s(const %s&); int n; };\ninline int of_%s(%s a) { return a.n; }\n' "$1" "$1" "$1" "$1" "$1"; }
lint() {
  output=$(python3 scripts/lint.py "$@" 2>&1)
  status=$?
}

mkdir -p scripts/lib
cp "$project_root"/{.clang-tidy,.flake8,.gitignore,mypy.ini} .
cp "$project_root"/scripts/{lint.py,old-release.sh,python.sh} scripts
cp "$project_root"/scripts/lib/{common.sh,portable.sh,__init__.py,lint_cache.py} scripts/lib
echo '{"version": 3, "configurePresets": [{"name": "clang", "generator": "Ninja"}]}' >CMakePresets.json
printf '%s\n' 'cmake_minimum_required(VERSION 4.4)' 'project(small CXX)' 'set(CMAKE_EXPORT_COMPILE_COMMANDS ON)' \
  'file(GLOB sources *.cpp)' "add_library(small \${sources})" >CMakeLists.txt
needless_copy Old >old.hpp
needless_copy Moved >before.cpp
printf 'import os\n\n\ndef old(a):\n    return a\n' >old.py
git init --quiet . && commit release || exit 1

note "- without the history"
lint
expect_equal "the exit status" "$status" 2
expect_contains "the message" "$output" "the git history is missing"
sed -i "s/=912d36e[0-9a-f]*/=$(git rev-parse HEAD)/" scripts/old-release.sh

note "- old and moved files have faults, and new ones have none"
mv before.cpp moved.cpp
echo '#include "old.hpp"' >clean.cpp
printf 'def test_untyped(a):\n    assert a\n' >test_new.py
lint --list
expect_equal "the new files" "$output" $'clean.cpp\ntest_new.py'
commit clean
lint
expect_equal "the exit status after: $output" "$status" 0

note "- a clean result holds until a header changes"
touch -d '1 minute ago' later.hpp
echo '#include "later.hpp"' >>clean.cpp
lint clean.cpp later.hpp
lint clean.cpp later.hpp
expect_contains "the summary" "$output" "1 of 1 batches were unchanged"
needless_copy Later >later.hpp
lint clean.cpp later.hpp
expect_equal "the exit status" "$status" 1
: >later.hpp

note "- new C++ files with faults"
needless_copy Alone >alone.hpp
needless_copy Included >included.hpp
{ echo '#include "included.hpp"' && needless_copy Source; } >source.cpp
lint
expect_equal "the exit status" "$status" 1
expect_equal "the files with findings" "$(sed -n 's/^.*\/\([a-z.]*\):.* warning: .*/\1/p' <<<"$output" | sort | xargs)" \
  "alone.hpp included.hpp source.cpp"

note "- findings name the right file and line, also if two sources define the same name"
{ echo && echo && needless_copy Third; } >third.cpp
for clash in '' 'static int same_name;'; do
  echo "$clash" | tee -a clean.cpp >>third.cpp
  lint clean.cpp source.cpp third.cpp
  expect_equal "the findings" "$(sed -n 's/^.*\/\([a-z.]*:[0-9]*\):.* \(warning\|error\): .*/\1/p' <<<"$output" | sort | xargs)" \
    "source.cpp:3 third.cpp:4"
done

note "- new Python files with faults"
printf 'def untyped(a):\n    return a\n' >new.py
lint new.py
expect_equal "the exit status" "$status" 1
expect_contains "mypy" "$output" "new.py:1: error: Function is missing a type annotation"
echo 'import os' >test_new.py
lint test_new.py
expect_equal "the exit status" "$status" 1
expect_contains "flake8" "$output" "test_new.py:1:1: F401"
