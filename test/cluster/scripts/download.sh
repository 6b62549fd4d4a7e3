#!/bin/bash
# Downloads the programs of Kubernetes 1.34 into $KB: containerd from Debian 12, and all others from conda-forge.
# The Debian package is only unpacked, because installing it would start a service.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
KUBERNETES=1.34
. "$here/env.sh"

conda=(kubernetes-{server,node,client}=1.34.3 kubernetes-helm=4.2.0 etcd=3.4.16 runc=1.4.1 cni-plugins=1.3.0 coredns=1.8.4)
# Debian's revision stays open, because its mirrors drop the older ones.
debian='containerd=1.6.20*'
versions="${conda[*]} $debian"
[ "$(cat "$KB/versions" 2>/dev/null)" != "$versions" ] || exit 0
command -v micromamba >/dev/null || { echo "KUBERNETES=1.34 needs micromamba in the PATH" >&2; exit 1; }

rm -rf "$SC/conda" "$SC/debian"
mkdir -p "$KB" "$SC/debian"
micromamba create -q -y -p "$SC/conda" --override-channels -c conda-forge "${conda[@]}"
cd "$SC/debian"
# A new machine may have no package lists yet.
apt-get download -qq "$debian" || { apt-get update -qq && apt-get download -qq "$debian"; }
dpkg -x containerd_*.deb .

ln -sf "$SC"/conda/bin/{kube-{apiserver,controller-manager,scheduler,proxy},kubelet,kubectl,helm,etcd,runc,coredns} \
  "$SC"/conda/lib/cni "$SC"/debian/usr/bin/{containerd,containerd-shim-runc-v2,ctr} "$KB/"
echo "$versions" > "$KB/versions"
