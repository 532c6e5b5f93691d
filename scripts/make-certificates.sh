#!/usr/bin/env bash
# Makes a certificate authority and a certificate for each node, for tests and first steps with TLS.
#
# Usage: scripts/make-certificates.sh FOLDER NAME[=HOST,...]...
#   FOLDER  receives ca.pem and ca.key, and NAME.pem and NAME.key for each node; created if it is missing
#   NAME    the DNS name that identifies the node; for tcp_transport, this is its id unless certificate_name says otherwise
#   HOST    a host name or an IP address at which HTTPS clients reach the node
#
# If FOLDER contains an authority, it signs the new certificates. So you can add and renew nodes later. Everything is valid
# for ten years. Keep ca.key away from the nodes: anyone who has it can join your cluster.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"

case "${1:-}" in
  -h | --help)
    print_usage
    exit 0
    ;;
esac
[ "$#" -ge 2 ] || die "needs a folder and at least one name (see --help)"
need_programs openssl
folder=$1
shift
days=3650

umask 077 # the keys are secret
mkdir -p "$folder"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# quietly COMMAND...: prints the output only if the command fails.
quietly() {
  "$@" >"$work/output" 2>&1 || fail "$1 $2 failed: $(cat "$work/output")"
}

# new_key FILE
new_key() { quietly openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out "$1"; }

if [ ! -e "$folder/ca.key" ]; then
  new_key "$folder/ca.key"
  quietly openssl req -x509 -new -key "$folder/ca.key" -days "$days" -subj "/CN=libraft test authority" \
    -addext "keyUsage=critical,keyCertSign,cRLSign" -out "$folder/ca.pem"
  note "$folder/ca.pem: the authority, for all nodes"
fi

for argument in "$@"; do
  name=${argument%%=*} names=DNS:${argument%%=*}
  read -ra hosts <<<"$(tr ',\r\n' '   ' <<<"${argument:${#name}+1}")"
  for host in "${hosts[@]}"; do
    [[ $host =~ ^[A-Za-z0-9._:-]+$ ]] || die "'$host' is neither a host name nor an IP address"
    if [[ $host =~ ^[0-9.]+$ || $host == *:* ]]; then names+=,IP:$host; else names+=,DNS:$host; fi
  done
  [[ $name =~ ^[A-Za-z0-9_-][A-Za-z0-9._-]*$ ]] || die "'$name' is not a DNS name"
  printf '%s\n' "subjectAltName=$names" "extendedKeyUsage=serverAuth,clientAuth" "basicConstraints=CA:FALSE" \
    >"$work/extensions"
  # Both files are complete before they replace others that a node may use.
  new_key "$work/key"
  quietly openssl req -new -key "$work/key" -subj "/CN=$name" -out "$work/request"
  quietly openssl x509 -req -in "$work/request" -CA "$folder/ca.pem" -CAkey "$folder/ca.key" -days "$days" \
    -set_serial "0x$(openssl rand -hex 16)" -extfile "$work/extensions" -out "$work/certificate"
  cp "$work/key" "$folder/$name.key.new"
  cp "$work/certificate" "$folder/$name.pem.new"
  mv "$folder/$name.key.new" "$folder/$name.key"
  mv "$folder/$name.pem.new" "$folder/$name.pem"
  note "$folder/$name.pem and $name.key: node $name"
done
