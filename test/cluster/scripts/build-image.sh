#!/bin/bash
# `docker build` without docker and without a registry:  build-image.sh CONTEXT NAME:TAG OUT.tar [more buildah bud flags]
# chroot isolation: no cgroups, no network set-up (the "oci" kind makes a bridge, iptables rules and ip_forward=1 on this machine).
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd); . "$here/env.sh"
ctx=$1 name=$2 out=$3; shift 3
B=(buildah --root "$KI/storage" --runroot "$KI/storage-run" --storage-driver overlay)
"${B[@]}" inspect --type image localhost/node:26-trixie-slim >/dev/null 2>&1 || "${B[@]}" pull -q "oci-archive:$KI/node-26.tar" >/dev/null
trap '"${B[@]}" rm -a >/dev/null 2>&1' EXIT            # a failed build leaves its container mounted
v=(); ca=${NODE_EXTRA_CA_CERTS:-${SSL_CERT_FILE:-}}   # where this machine wants a CA file of its own for npm: for the RUNs only,
if [ -f "$ca" ]; then                                   # mounted, so not in the image
  echo "cafile=/run/host-ca.crt" > "$KI/npmrc"; v+=(-v "$ca:/run/host-ca.crt:ro" -v "$KI/npmrc:/usr/local/etc/npmrc:ro"); fi
"${B[@]}" bud --layers --isolation chroot --pull-never "${v[@]}" -t "$name" "$@" "$ctx"
rm -f "$out"; "${B[@]}" push -q "$name" "oci-archive:$out:$name"
