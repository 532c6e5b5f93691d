#!/usr/bin/env bash
# monotonic_waits.sh ROOT: checks that no timed wait can depend on the wall clock (libraft/src/platform/condition.hpp).
set -euo pipefail
cd "${1:?the root of the project}"
waits='[.>]wait_(for|until)\(|sleep_until|try_(lock|lock_shared|acquire)_(for|until)|timed_mutex'
waits+='|system_timer\b|high_resolution_timer|deadline_timer'
waits+='|(pthread_[a-z]+_timed[a-z]+|sem_timedwait|cnd_timedwait|mtx_timedlock|gai_suspend)\b'
# StopSignals uses a Condition, and a wait of zero only looks.
harmless='signals\.wait_for\(|\.wait_for\(std::chrono::seconds\(0\)\)'

forbidden() { sed -E "s/$harmless//g" | grep -E "$waits"; }

for line in 'changed_.wait_for(lock, time);' 'future->wait_until(end);' 'signals.wait_for(a) || end.wait_for(b);'; do
  forbidden <<<"$line" >/dev/null || {
    echo "the search misses: $line"
    exit 1
  }
done

found=$(grep -rnE --include='*.[ch]pp' "$waits" libraft examples |
  grep -vE '^libraft/src/platform/(posix/)?condition\.' | forbidden || true)
if [[ -n $found ]]; then
  echo "$found"
  echo "these waits may use the wall clock. Use platform::Condition::timed_wait, platform::is_ready_within or sleep_for"
  exit 1
fi
