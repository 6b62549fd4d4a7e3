#!/bin/bash
# Builds the programs of the cluster into $KB. The Go modules in modules/ pin their versions.
#   build.sh [PROGRAM...]   Without arguments it builds all of them.
# With KUBERNETES=1.34 it builds nothing, and downloads all of them.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
. "$here/env.sh"
[ "$KUBERNETES" = 1.36 ] || exec "$here/download.sh"
mkdir -p "$KB/cni"
# Go 1.21 or later fetches the toolchain that a module requires.
export CGO_ENABLED=0 GOFLAGS=-mod=readonly GOTOOLCHAIN=auto

# build MODULE OUTPUT PACKAGE [LINKER_FLAGS [FLAG...]]
build() {
  local started=$SECONDS
  (cd "$here/modules/$1" && go build -trimpath -ldflags="-s -w${4:+ $4}" "${@:5}" -o "$KB/$2" "$3")
  printf '%-26s %4d s\n' "$2" $((SECONDS - started))
}

[ $# -gt 0 ] || set -- kube-apiserver kubectl kube-controller-manager kube-scheduler kubelet \
  kube-proxy containerd etcd cni runc helm coredns
for program in "$@"; do
  case $program in
  kube*)
    v=k8s.io/component-base/version
    build k8s "$program" "k8s.io/kubernetes/cmd/$program" \
      "-X $v.gitVersion=v1.36.1 -X $v.gitMajor=1 -X $v.gitMinor=36"
    ;;
  containerd)
    for name in containerd ctr containerd-shim-runc-v2; do
      build containerd $name github.com/containerd/containerd/v2/cmd/$name
    done
    ;;
  etcd) build etcd etcd go.etcd.io/etcd/server/v3 ;;
  cni)
    for plugin in main/bridge main/loopback main/ptp ipam/host-local meta/portmap; do
      build cni "cni/${plugin##*/}" github.com/containernetworking/plugins/plugins/$plugin
    done
    ;;
  # This is the only program that needs gcc, libseccomp-dev and pkg-config.
  runc) CGO_ENABLED=1 build runc runc github.com/opencontainers/runc "" -tags=seccomp ;;
  helm) build helm helm helm.sh/helm/v4/cmd/helm "-X helm.sh/helm/v4/internal/version.version=v4.3.1" ;;
  coredns) build coredns coredns github.com/coredns/coredns ;;
  *)
    echo "build.sh does not know the program $program" >&2
    exit 1
    ;;
  esac
done
