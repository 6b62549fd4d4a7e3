# Shared settings; every value can be set from outside.
KUBERNETES=${KUBERNETES:-1.36}        # 1.36 is built with Go, 1.34 is downloaded
SC=${SPILLWAY_CLUSTER_CACHE:-$HOME/.cache/spillway-cluster}   # what is built once; ../programs-folder.ts has the same rule
case $KUBERNETES in
1.36) ;;
1.34) SC=$SC-1.34 ;;
*) echo "KUBERNETES is $KUBERNETES. Set it to 1.34 or 1.36" >&2; exit 1 ;;
esac
KB=${KB:-$SC/bin}                     # binaries (build.sh)
KI=${KI:-$SC/images}                  # image archives (base-images.sh)
KC=${KC:-/tmp/kcluster}               # everything the cluster writes
NODES=${NODES:-1}                     # 1 or 2 (or more: one netns each)
MCAST=${MCAST:-0}                     # 1: the pod bridges of all nodes are joined, so UDP multicast crosses nodes
NET=${NET:-10.199.0}                  # /24 of the node network; host .1, node N .(10+N)
PODS=${PODS:-10.244}                  # node N has $PODS.N.0/24
SVC=${SVC:-10.96}                     # services: $SVC.0.0/16, DNS $SVC.0.10
PROXY_MODE=${PROXY_MODE:-nftables}    # iptables | nftables
CONTAINERD=${CONTAINERD:-$KB/containerd}
CTR=${CTR:-$KB/ctr}
ETCD=${ETCD:-$KB/etcd}
RUNC=${RUNC:-$KB/runc}
CNI=${CNI:-$KB/cni}
API=$NET.11
export KUBECONFIG=$KC/admin.conf
export PATH=$KB:$PATH
