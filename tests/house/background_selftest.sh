#!/usr/bin/env bash
# background_selftest.sh ROOT: tests the stages that test.sh runs in the background, with mocks of ctest and the stages.
set -u
# shellcheck source=scripts/lib/common.sh
. "${1:?the root of the project}/scripts/lib/common.sh"
catch_exit
make_scratch background
cd "$scratch" || exit 1

mkdir scripts mocks
cp -r "$project_root"/scripts/{test.sh,lib} scripts
# The mock of ctest ends only after the stage docs has begun, so both must run at once.
printf '%s\n' '#!/usr/bin/env bash' '. scripts/lib/common.sh' 'wait_until 60 test -s docs.pid' >mocks/ctest
chmod +x mocks/ctest
echo 'stage_build_release() { :; }' >>scripts/lib/test_stages.sh
echo 'echo "setup $*"' >scripts/setup.sh
echo 'echo the headers compile' >scripts/platforms.sh

begin_run() { # the commands of the stage docs
  rm -f docs.pid output
  echo "echo \$\$ >docs.pid; $1" >scripts/docs.sh
  PATH=$scratch/mocks:$PATH setsid bash scripts/test.sh --stage test-release --stage docs --stage portability &>output &
  run=$!
}

expect() { # the exit status, patterns of lines
  local line
  wait "$run"
  [ $? -eq "$1" ] || fail "the exit status is not $1 after: $(cat output)"
  for line in "${@:2}"; do
    grep -qxE "$line" output || fail "there is no line '$line' in: $(cat output)"
  done
}

has_ended() { [[ $(ps -o stat= -p "$1") != [!Z]* ]]; }

note "- stages run beside the tests with the lowest priority, and their output is shown"
# shellcheck disable=SC2016  # the mock expands it
begin_run 'echo "niceness $(nice)"'
expect 0 'setup --test --docs' 'niceness 19' 'the headers compile' 'test-release +[0-9]+ +[0-9]+  passed' 'docs +[0-9]+ +[0-9]+  passed'

note "- a failed stage fails the run, and the next one still runs"
begin_run 'echo a broken link; exit 1'
expect 1 'a broken link' 'failed: the stage docs' 'portability +[0-9]+ +[0-9]+  passed' '0 passed, 1 failed, 0 skipped'

note "- if the background is killed, its remaining stages fail"
begin_run 'kill -KILL 0'
expect 1 'failed: the stage docs' 'failed: the stage portability'

note "- the background ends with the run"
begin_run 'exec sleep 120'
wait_until 60 grep -qs '^in the background' output || fail "the run does not wait for the stage: $(cat output)"
kill "$run"
expect 143
wait_until 60 has_ended "$(cat docs.pid)" || fail "the stage docs still runs"
