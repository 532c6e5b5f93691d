#!/usr/bin/env bash
# Makes a certificate authority and a certificate for each node, for tests and first steps with TLS.
#
# Usage: scripts/make-certificates.sh [--administrator | --read-only | --revoke] FOLDER NAME[=HOST,...]...
#   FOLDER  receives ca.pem and ca.key, and NAME.pem and NAME.key for each node; created if it is missing
#   NAME    the DNS name that identifies the node; for tcp_transport, this is its id unless certificate_name says otherwise
#   HOST    a host name or an IP address at which HTTPS clients reach the node
#   --administrator  marks the certificates with OU=administrator, for nodes that require this mark
#   --read-only      makes certificates for monitoring, which allow no changes and no access to data
#   --revoke         adds the certificates NAME.pem to the revocation list crl.pem in FOLDER, and makes none
#
# If FOLDER contains an authority, it signs the new certificates. So you can add and renew nodes later. Everything is valid
# for ten years. Keep ca.key away from the nodes: anyone who has it can join your cluster.
set -euo pipefail
unset CDPATH

# This file is installed alone, as raft-make-certificates, so it uses nothing of scripts/lib.
die() { # message, exit status
  printf '%s: %s\n' "${0##*/}" "$1" >&2
  exit "${2:-2}"
}

command=raft-make-certificates
[[ $0 != *.sh ]] || command=scripts/make-certificates.sh
mode=unmarked
case "${1:-}" in
  -h | --help)
    sed -n '2,${/^[^#]/q; s/^# \{0,1\}//p;}' "$0" | sed "s|scripts/make-certificates.sh|$command|"
    exit 0
    ;;
  --administrator | --read-only | --revoke)
    mode=${1#--}
    shift
    ;;
esac
[ "$#" -ge 2 ] || die "needs a folder and at least one name (see --help)"
for argument in "$@"; do
  # An option in another place would become a name, and the certificate beside it that of an administrator.
  [[ $argument != --* ]] || die "'$argument' is not an option here (see --help)"
done
command -v openssl >/dev/null || die "the program 'openssl' is missing"
folder=$1
shift
days=3650

umask 077 # the keys are secret
[ "$mode" = revoke ] || mkdir -p "$folder"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# quietly COMMAND...: prints the output only if the command fails.
quietly() {
  "$@" >"$work/output" 2>&1 || die "$1 $2 failed: $(cat "$work/output")" 1
}

# new_key FILE
new_key() { quietly openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out "$1"; }

# revoke NAME...: revoked.txt is the database of "openssl ca", from which it makes the list.
revoke() {
  local name
  for name in ca "$@"; do
    [ -e "$folder/$name.pem" ] || die "there is no certificate $folder/$name.pem"
  done
  cd "$folder"
  touch revoked.txt
  printf '%s\n' "[ca]" "default_ca=own" "[own]" "database=revoked.txt" "unique_subject=no" "certificate=ca.pem" \
    "private_key=ca.key" "default_md=sha256" "default_crl_days=$days" "crl_extensions=list" \
    "[list]" "authorityKeyIdentifier=keyid" >"$work/settings"
  for name in "$@"; do
    quietly openssl verify -no_check_time -CAfile ca.pem "./$name.pem"
    grep -qw "$(openssl x509 -in "./$name.pem" -noout -serial | cut -d= -f2)" revoked.txt ||
      quietly openssl ca -config "$work/settings" -revoke "./$name.pem"
  done
  quietly openssl ca -config "$work/settings" -gencrl -out crl.pem.new
  mv crl.pem.new crl.pem
  echo "$folder/crl.pem: the revocation list. Append it to the authorities of each node"
}

if [ "$mode" = revoke ]; then
  revoke "$@"
  exit 0
fi

for argument in "$@"; do
  [[ ${argument%%=*} != @(ca|crl) ]] || die "'${argument%%=*}' would replace a file of the authority. Choose another name"
done
if [ ! -e "$folder/ca.key" ]; then
  [ ! -e "$folder/ca.pem" ] || die "$folder/ca.pem has no ca.key beside it. Bring that key back, or use another folder"
  new_key "$folder/ca.key"
  quietly openssl req -x509 -new -key "$folder/ca.key" -days "$days" \
    -subj "/CN=libraft test authority $(openssl rand -hex 4)" -addext "keyUsage=critical,keyCertSign,cRLSign" -out "$folder/ca.pem"
  echo "$folder/ca.pem: the authority, for all nodes"
fi

for argument in "$@"; do
  name=${argument%%=*} names=DNS:${argument%%=*}
  read -ra hosts <<<"$(tr ',\r\n' '   ' <<<"${argument:${#name}+1}")"
  for host in "${hosts[@]}"; do
    [[ $host =~ ^[A-Za-z0-9._:-]+$ ]] || die "'$host' is neither a host name nor an IP address"
    if [[ $host =~ ^[0-9.]+$ || $host == *:* ]]; then names+=,IP:$host; else names+=,DNS:$host; fi
  done
  [[ $name =~ ^[A-Za-z0-9_-][A-Za-z0-9._-]*$ ]] || die "'$name' is not a DNS name"
  subject=/CN=$name holder="$name, node or client"
  extensions=("subjectAltName=$names" "extendedKeyUsage=serverAuth,clientAuth")
  [ "$mode" != administrator ] || subject=/OU=administrator$subject holder="$name, administrator"
  if [ "$mode" = read-only ]; then
    subject=/OU=read-only$subject holder="$name, read-only" extensions=("extendedKeyUsage=clientAuth")
  fi
  # Strict clients need the identifiers of the keys, which OpenSSL 4 does not add by itself.
  printf '%s\n' "${extensions[@]}" "basicConstraints=CA:FALSE" "subjectKeyIdentifier=hash" \
    "authorityKeyIdentifier=keyid" >"$work/extensions"
  # Both files are complete before they replace others that a node may use.
  new_key "$work/key"
  quietly openssl req -new -key "$work/key" -subj "$subject" -out "$work/request"
  quietly openssl x509 -req -in "$work/request" -CA "$folder/ca.pem" -CAkey "$folder/ca.key" -days "$days" \
    -set_serial "0x$(openssl rand -hex 16)" -extfile "$work/extensions" -out "$work/certificate"
  cp "$work/key" "$folder/$name.key.new"
  cp "$work/certificate" "$folder/$name.pem.new"
  mv "$folder/$name.key.new" "$folder/$name.key"
  mv "$folder/$name.pem.new" "$folder/$name.pem"
  echo "$folder/$name.pem and $name.key: $holder"
done
