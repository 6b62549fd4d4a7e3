#!/bin/bash
# Makes the given cgroups with all controllers, under cgroup v1 or v2. Without arguments, it only
# makes sure that new children of the root cgroup get the controllers.
#   cgroups.sh [PATH...]      a parent must come before its children
set -euo pipefail
root=/sys/fs/cgroup

if [ ! -f $root/cgroup.controllers ]; then   # v1 has a hierarchy for each controller
  for hierarchy in $root/*/; do for path in "$@"; do
    mkdir -p "$hierarchy$path"
    [ -f "$hierarchy/cpuset.cpus" ] || continue
    for file in cpuset.cpus cpuset.mems; do cat "$hierarchy$file" > "$hierarchy$path/$file"; done
  done; done
  exit 0
fi

# One write enables all controllers or none.
delegate() { sed -E 's/\w+/+&/g' "$1/cgroup.controllers" > "$1/cgroup.subtree_control"; }

# Under v2, a cgroup that has processes cannot give controllers to its children. Only the machine's
# own root is exempt, and only that has no cgroup.type. So a container's processes move to a leaf.
# Some end or fork meanwhile. Source: Linux, "Control Group v2", "No Internal Process Constraint".
if [ -f $root/cgroup.type ]; then
  mkdir -p $root/init
  for _ in $(seq 20); do
    mapfile -t pids < $root/cgroup.procs
    [ ${#pids[@]} -gt 0 ] || break
    for pid in "${pids[@]}"; do echo "$pid" 2>/dev/null > $root/init/cgroup.procs || true; done
  done
fi
delegate $root
for path in "$@"; do mkdir -p "$root/$path"; delegate "$root/$path"; done
