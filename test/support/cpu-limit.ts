/** Limits the CPU time of processes, as a container's limit does. It needs root. */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const isVersion1 = existsSync("/sys/fs/cgroup/cpu/cpu.cfs_quota_us");
const root = isVersion1 ? "/sys/fs/cgroup/cpu" : "/sys/fs/cgroup";
const periodUs = 100_000;

/** Gives each process a quota of its own, until the result is disposed. */
export function limitCpu(pids: readonly number[], millicores: number): Disposable {
  const quotaUs = String((millicores * periodUs) / 1_000);
  // A high weight makes the quota the only limit, also on a busy machine.
  const settings = isVersion1
    ? { "cpu.shares": "8192", "cpu.cfs_quota_us": quotaUs }
    : { "cpu.weight": "800", "cpu.max": quotaUs };
  const groups = pids.map((pid) => {
    const group = join(root, `spillway-test-${String(pid)}`);
    const home = join(root, groupOf(pid));
    mkdirSync(group, { recursive: true });
    for (const [file, text] of Object.entries(settings)) writeFileSync(join(group, file), text);
    writeFileSync(join(group, "cgroup.procs"), String(pid));
    return { group, home };
  });
  return {
    [Symbol.dispose]() {
      for (const { group, home } of groups) {
        // The process may have ended meanwhile.
        const pid = readFileSync(join(group, "cgroup.procs"), "utf8").trim();
        if (pid !== "") writeFileSync(join(home, "cgroup.procs"), pid);
        rmdirSync(group);
      }
    },
  };
}

function groupOf(pid: number): string {
  const line = isVersion1 ? /^\d+:(?:\w+,)*cpu(?:,\w+)*:(.*)$/m : /^0::(.*)$/m;
  const path = line.exec(readFileSync(`/proc/${String(pid)}/cgroup`, "utf8"))?.[1] ?? "";
  // A container may see its own group as the root.
  return existsSync(join(root, path)) ? path : "";
}
