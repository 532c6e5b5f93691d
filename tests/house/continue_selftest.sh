#!/usr/bin/env bash
# continue_selftest.sh ROOT: tests which results test.sh --continue counts, in a small repository with mock stages.
set -u
# shellcheck source=scripts/lib/common.sh
. "${1:?the root of the project}/scripts/lib/common.sh"
catch_exit
make_scratch continue
mkdir -p "$scratch/clone/scripts"
cd "$scratch/clone" || exit 1
unset SEED

cp -r "$project_root"/scripts/{test.sh,lib} scripts
touch scripts/setup.sh
echo /build/ >.gitignore
# Each stage notes that it ran, and then does what the variable DO_stage says.
cat >>scripts/lib/test_stages.sh <<'END'
for name in "${all_stages[@]}"; do
  eval "stage_${name//-/_}() { echo $name >>../ran; echo \$SEED >>../seeds; eval \"\${DO_${name//-/_}:-}\"; }"
done
END
commit() { git add --all && git -c user.name=test -c user.email=test@example.com commit --quiet --message "$1"; }
git init --quiet
commit first || fail "cannot create a repository"

expect() { # the exit status, the stages that run, the options of test.sh
  : >../ran
  (setsid --wait bash scripts/test.sh "${@:3}" && exit) &>../output
  [ $? -eq "$1" ] || fail "the exit status of test.sh ${*:3} is not $1 after: $(cat ../output)"
  [ "$(xargs <../ran)" = "$2" ] || fail "test.sh ${*:3} ran '$(xargs <../ran)' instead of '$2'"
}
says() { grep -qxE -- "$1" ../output || fail "there is no line '$1' in: $(cat ../output)"; }
both=(--stage docs --stage lint)

note "- a stage counts for its commit and mode, and a failed one runs again"
DO_lint=false expect 1 'lint docs' --ci "${both[@]}"
expect 0 lint --ci --continue "${both[@]}"
says 'docs +[0-9]+ +[0-9]+  passed'
expect 0 '' --ci --continue "${both[@]}"
expect 0 'lint docs' --ci "${both[@]}"

note "- it does not count in another mode, and the summary tells the modes apart"
expect 0 docs --full --continue --stage docs
says "passed on $(git rev-parse --short=12 HEAD) in mode ci: lint docs"
says "passed on $(git rev-parse --short=12 HEAD) in mode full: docs"
says '  still missing: setup .* lint .*mutants.*'
expect 0 docs --continue --stage docs

note "- it does not count for another commit, or for changes that are not committed"
echo one >file
expect 0 docs --ci --continue --stage docs
expect 0 '' --ci --continue --stage docs
echo two >file
expect 0 docs --ci --continue --stage docs
commit second
expect 0 docs --ci --continue --stage docs
says "passed on $(git rev-parse --short=12 HEAD) in mode ci: docs"
echo three >file
expect 0 docs --ci --continue --stage docs
git checkout --quiet --force HEAD^
expect 0 '' --ci --continue "${both[@]}"

note "- a stage does not pass if the sources change while it runs"
DO_docs='touch file' expect 1 docs --ci --stage docs
rm file
expect 0 docs --ci --continue --stage docs

note "- the gate counts the default stages only if warnings were errors"
expect 0 'setup build test seeds failover'
expect 0 'build failover' --ci --continue --stage failover
expect 0 'setup build test seeds failover' --strict
expect 0 '' --ci --continue --stage test --stage seeds

note "- a run that was killed goes on with its seed, and brings the programs up to date"
: >../seeds
DO_seeds='kill -TERM 0' expect 143 'build test seeds' --full --continue --stage test --stage seeds
expect 0 'build seeds' --full --continue --stage test --stage seeds
[ "$(sort -u ../seeds | wc -l)" -eq 1 ] || fail "the stages got different seeds: $(xargs <../seeds)"

note "- without git, nothing counts"
rm -rf .git
expect 0 docs --ci --stage docs
expect 0 docs --ci --continue --stage docs
