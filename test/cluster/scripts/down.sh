#!/bin/bash
# Ends what up.sh started, by recorded pid, and removes its namespaces, cgroups and bridge. KEEP=1 keeps the data.
set -uo pipefail
here=$(cd "$(dirname "$0")" && pwd); . "$here/env.sh"
t0=$(date +%s.%N)
alive() { [ -n "$1" ] && ! grep -qs '^State:.Z' "/proc/$1/status" && [ -d "/proc/$1" ]; }   # a zombie counts as dead, because pid 1 of a container may reap late
end() { # pid-file: TERM, then KILL after 5 s
  local p; p=$(cat "$1") || return; alive "$p" && kill "$p" 2>/dev/null
  for _ in $(seq 25); do alive "$p" || break; sleep 0.2; done; alive "$p" && kill -9 "$p"; rm -f "$1"; }
for f in "$KC"/pids/node*; do [ -f "$f" ] || continue
  # the recorded pid is `unshare --kill-child`; its only child is the node's pid 1, whose end takes the whole pid namespace along
  c=$(pgrep -P "$(cat "$f")"); for x in $c; do kill "$x" 2>/dev/null; done
  end "$f"
done
for n in kube-scheduler kube-controller-manager kube-apiserver etcd; do [ -f "$KC/pids/$n" ] || continue
  [ "${KEEP:-0}" = 1 ] || kill -9 "$(cat "$KC/pids/$n")" 2>/dev/null      # a throw-away cluster has nothing to save
  end "$KC/pids/$n"; done
for ns in $(ip netns list | awk '/^kc-node/{print $1}'); do
  # Sockets that are still closing keep a deleted namespace alive, and its links would block the next cluster.
  for link in kcv kcm; do ip link del "$link${ns#kc-node}" 2>/dev/null; done
  ip netns del "$ns"
done
ip route del "$SVC.0.0/16" 2>/dev/null; ip link del kcbr0 2>/dev/null; ip link del kcbr1 2>/dev/null
for _ in 1 2 3 4 5; do   # cgroup v2 has one hierarchy, and v1 has one for each controller
  left=0; for h in /sys/fs/cgroup /sys/fs/cgroup/*/; do [ -d "$h/kc" ] && { find "$h/kc" -depth -type d -delete 2>/dev/null; [ -d "$h/kc" ] && left=1; }; done
  [ $left = 0 ] && break; sleep 0.5; done
[ "${KEEP:-0}" = 1 ] || rm -rf --one-file-system "$KC"
rmdir "$KC/pids" 2>/dev/null
printf 'down in %.1f s\n' "$(echo "$(date +%s.%N) - $t0" | bc)"
