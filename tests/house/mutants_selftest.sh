#!/usr/bin/env bash
# mutants_selftest.sh ROOT: tests that mutants.sh interprets reports correctly and rejects invalid patches.
set -euo pipefail
cd "${1:?the root of the project}"
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

# judged EXPECTED: compares the summary of the report on standard input. "|" stands for a tab.
judged() {
  local said
  said=$(awk -f scripts/lib/mutant_report.awk | tr '\t' '|')
  [ "$said" = "$1" ] || {
    echo "the summary is '$said', not '$1'"
    exit 1
  }
}

judged 'passed|-|-|-' <<'END'
    <TestCase name="a rule" filename="a.cpp" line="1">
      <OverallResult success="true"/>
END
judged 'failed|a &quot;rule&quot; of two|-|-' <<'END'
    <TestCase name="another" filename="a.cpp" line="1">
    <TestCase name="a &quot;rule&quot; of two" tags="[x]" filename="a.cpp" line="1">
      <Expression success="false" type="CHECK" filename="a.cpp" line="2">
END
judged 'rule|schedules|iS6: on the disks of a quorum|19' <<'END'
    <TestCase name="schedules" filename="a.cpp" line="1">
      <Info>
        seed := 19 (0x13)
      </Info>
      <Expression success="false" type="REQUIRE_NOTHROW" filename="a.cpp" line="2">
        <Exception filename="a.cpp" line="2">
          violated: iS6: on the disks of a quorum
        </Exception>
END
judged 'rule|t|one vote for each term (§3.4)|-' <<'END'
    <TestCase name="t" filename="a.cpp" line="1">
      <Exception filename="a.cpp" line="2">
        one vote for each term (§3.4) (state.vote == before.vote, ../core/invariants.cpp:71)
      </Exception>
END
judged 'crashed|t|bad optional access|-' <<'END'
    <TestCase name="t" filename="a.cpp" line="1">
      <Exception filename="a.cpp" line="2">
        bad optional access
      </Exception>
END
judged 'crashed|t|-|-' <<'END'
    <TestCase name="t" filename="a.cpp" line="1">
      <Expression success="false" type="CHECK" filename="a.cpp" line="2">
      <FatalErrorCondition filename="a.cpp" line="2">
        SIGSEGV - Segmentation violation signal
      </FatalErrorCondition>
END
judged 'failed|t|-|-' <<'END'
    <TestCase name="t" filename="a.cpp" line="1">
      <Expression success="false" type="REQUIRE" filename="a.cpp" line="2">
      </Expression>
      <Expression success="false" type="CHECK" filename="a.cpp" line="3">
        <Exception filename="a.cpp" line="3">
          Exception translation was disabled by CATCH_CONFIG_FAST_COMPILE
        </Exception>
END
judged 'none|-|-|-' <<'END'
<Catch name="t"/>
END

# shellcheck source=scripts/lib/mutant_runs.sh
source scripts/lib/mutant_runs.sh
named() { names_check "$1" "$2" || { echo "'$1' should match '$2'" && exit 1; }; }
unnamed() { ! names_check "$1" "$2" || { echo "'$1' should not match '$2'" && exit 1; }; }
named 'iS6 (commit on a quorum) by seed 7' 'iS6'
named 'iD1: at 2 s: not on disk' 'iD7|iD1'
named 'a test' 'a test'
unnamed 'iS11 (steps follow the specification)' 'iD7|iS1'
unnamed 'a test' 'a test, and another'

# A mock of raft_sim. With the mutant, seed 2 crashes, seed 3 violates iS11, and each later one iS1.
project_root=$PWD work=$scratch folder=$scratch minutes=1 SEED=0 verdict=''
mkdir "$scratch/bin"
cat >"$scratch/bin/raft_sim" <<'END'
#!/usr/bin/env bash
[[ -n $LD_PRELOAD$IS_BROKEN && $5 -gt 1 ]] || exit 0
[ "$5" -ne 2 ] || kill -SEGV $$
echo "VIOLATION of $([ "$5" -eq 3 ] && echo iS11 || echo iS1) (a name) by seed $5"
exit 1
END
chmod +x "$scratch/bin/raft_sim"
told() { [[ $verdict == *"$1"* ]] || { echo "the verdict is '$verdict', without '$1'" && exit 1; }; }
kill_mutant 'sim --hosts' iS1 || { echo "the mutant survived: $verdict" && exit 1; }
told 'iS1 (a name) by seed 4'
! IS_BROKEN=1 kill_mutant sim iS1 || { echo "a seed that fails without the mutant counts" && exit 1; }
told 'does not pass without the mutant'
minutes=0
! kill_mutant sim iS1 || { echo "the search ignores its time" && exit 1; }
told 'did not report iS1'

mkdir -p "$scratch/scripts/lib" "$scratch/tests/mutants" "$scratch/libraft/src"
cp scripts/mutants.sh "$scratch/scripts/"
cp scripts/lib/{common,portable,mutant_runs}.sh "$scratch/scripts/lib/"
printf 'old\n' | tee "$scratch/libraft/src/a.hpp" >"$scratch/libraft/src/a.cpp"
patch_of() { # the line that the patch replaces
  printf 'mX9: a bug\nKiller: sim\nCheck: iS1\n\n'
  printf 'diff --git a/FILE b/FILE\n--- a/FILE\n+++ b/FILE\n@@ -1,1 +1,1 @@\n-%s\n+new\n' "$1" | sed 's|FILE|libraft/src/a.cpp|g'
}
patch_of old >"$scratch/tests/mutants/mX9-a-bug.patch"
bash "$scratch/scripts/mutants.sh" --check >/dev/null || { echo "a valid patch is rejected" && exit 1; }
patch_of other >"$scratch/tests/mutants/mX9-a-bug.patch"
! bash "$scratch/scripts/mutants.sh" --check 2>/dev/null >&2 || { echo "a patch that does not apply is accepted" && exit 1; }
patch_of old | sed '/^Check:/d' >"$scratch/tests/mutants/mX9-a-bug.patch"
! bash "$scratch/scripts/mutants.sh" --check 2>/dev/null >&2 || { echo "a patch without a check is accepted" && exit 1; }
for killer in 'sim 60' 'sim --hosts --first 7' 'sim --seed 7'; do
  patch_of old | sed "s/^Killer: .*/Killer: $killer/" >"$scratch/tests/mutants/mX9-a-bug.patch"
  ! bash "$scratch/scripts/mutants.sh" --check 2>/dev/null >&2 || { echo "the killer '$killer' is accepted" && exit 1; }
done
patch_of old | sed 's/a\.cpp/a.hpp/g' >"$scratch/tests/mutants/mX9-a-bug.patch"
! bash "$scratch/scripts/mutants.sh" --check 2>/dev/null >&2 || { echo "a patch of a header is accepted" && exit 1; }
patch_of old | tee "$scratch/tests/mutants/mX9-a-bug.patch" >"$scratch/tests/mutants/mX9-again.patch"
! bash "$scratch/scripts/mutants.sh" --check 2>/dev/null >&2 || { echo "two mutants with the same id are accepted" && exit 1; }
