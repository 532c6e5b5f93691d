#!/usr/bin/env bash
# The durable storage loses nothing acknowledged when its process is killed or the power fails.
# Usage: storage_crash_test.sh PROGRAM kills|power ROUNDS
#
# Power failures need root and an ext4 file system on a loop device. Without them, the test is skipped (exit status 77).
set -u
# shellcheck source=tests/process/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
catch_exit
make_scratch storage-crash
program=$1 kind=$2 rounds=$3
seed=$SEED
note "seed $seed"

if [ "$kind" = kills ]; then
  "$program" "$scratch" "$rounds" "$seed" || fail "see above"
  exit 0
fi

skip() {
  note "SKIPPED: $1"
  exit 77
}
[ "$(id -u)" -eq 0 ] || skip "power failures need root"
truncate -s 64M "$scratch/disk"
mkfs.ext4 -q -F "$scratch/disk" || skip "mkfs.ext4 does not work here"
device=$(losetup --find --show "$scratch/disk") || skip "there are no loop devices"
detach() {
  umount "$scratch/mounted" 2>/dev/null
  losetup --detach "$device"
}
on_exit detach
mkdir "$scratch/mounted"
mount "$device" "$scratch/mounted" || skip "the loop device cannot be mounted"
"$program" "$scratch/mounted" "$rounds" "$seed" "$device" || fail "see above"
