# shellcheck shell=bash disable=SC2034,SC2154,SC2120,SC2119  # variables are shared with the calling script
# HTTP requests. Source common.sh first.

HTTP_STATUS=000
HTTP_BODY=

# http METHOD URL [BODY [CURL-OPTION...]]: sends a request and sets HTTP_STATUS (000 without a response) and HTTP_BODY.
http() {
  local method=$1 url=$2 answer
  local options=(-sS --noproxy '*' -D - -m "${HTTP_TIMEOUT:-8}" -X "$method")
  shift 2
  if [ $# -gt 0 ]; then
    [ -z "$1" ] || options+=(-H 'Content-Type: application/json' --data-binary "$1")
    shift
  fi
  answer=$(curl "${options[@]}" "$@" "$url" -w $'\n%{http_code}' 2>/dev/null | tr -d '\r')
  HTTP_STATUS=${answer##*$'\n'}
  answer=${answer%$'\n'*}
  # Skip an interim response (100 Continue), which has its own headers.
  while [[ "$answer" == 'HTTP/1.1 100'* ]]; do
    answer=${answer#*$'\n\n'}
  done
  HTTP_BODY=
  [[ "$answer" != *$'\n\n'* ]] || HTTP_BODY=${answer#*$'\n\n'}
}

# field NAME: prints a member of the last JSON body, or nothing.
field() { jq -r --arg name "$1" '.[$name] // empty' <<<"$HTTP_BODY" 2>/dev/null; }

# port_is_taken ADDRESS PORT: succeeds if a process listens on it.
port_is_taken() { (exec 3<>"/dev/tcp/$1/$2") 2>/dev/null; }
