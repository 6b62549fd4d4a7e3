/**
 * Measures how much memory this process's container may still use. Touching a page beyond the limit
 * gets a process killed, so a table checks this first.
 *
 * Source: Linux, `cgroup-v2.rst` (memory.max, memory.stat) and `cgroup-v1/memory.rst`.
 */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** The file names of one cgroup version. */
interface CgroupFiles {
  readonly mount: string;
  readonly limit: string;
  readonly usage: string;
  /** The key in `memory.stat` for page cache that the kernel can reclaim. */
  readonly inactive: string;
}

const versions: readonly (CgroupFiles & { readonly matches: (controllers: string) => boolean })[] =
  [
    {
      mount: "/sys/fs/cgroup",
      limit: "memory.max",
      usage: "memory.current",
      inactive: "inactive_file",
      matches: (controllers) => controllers === "",
    },
    {
      mount: "/sys/fs/cgroup/memory",
      limit: "memory.limit_in_bytes",
      usage: "memory.usage_in_bytes",
      inactive: "total_inactive_file",
      matches: (controllers) => controllers.split(",").includes("memory"),
    },
  ];

/** Reads a file. Returns undefined if it is missing or unreadable. */
export type ReadText = (path: string) => string | undefined;

/**
 * The bytes that are left under the strictest limit of the process's cgroup and its ancestors.
 * @param read Reads files in /proc and /sys.
 * @returns Infinity if there is no limit.
 */
export function availableMemory(read: ReadText = readText): number {
  const groups = (read("/proc/self/cgroup") ?? "").split("\n").map((line) => line.split(":"));
  let available = Number.POSITIVE_INFINITY;
  for (const files of versions) {
    const group = groups.find(([, controllers = "-"]) => files.matches(controllers));
    if (group === undefined) continue;
    // In a container the path may be the host's, while the mount shows the container's own cgroup.
    for (let path = group.slice(2).join(":"); ; path = dirname(path)) {
      available = Math.min(available, availableIn(join(files.mount, path), files, read));
      if (path === "/" || path === "." || path === "") break;
    }
  }
  return available;
}

function availableIn(folder: string, files: CgroupFiles, read: ReadText): number {
  const limit = Number.parseInt(read(join(folder, files.limit)) ?? "", 10);
  const usage = Number.parseInt(read(join(folder, files.usage)) ?? "", 10);
  // No limit: "max", a missing file, or in cgroup v1 a number close to 2^63.
  if (Number.isNaN(limit) || Number.isNaN(usage) || limit > Number.MAX_SAFE_INTEGER) {
    return Number.POSITIVE_INFINITY;
  }
  const stat = read(join(folder, "memory.stat")) ?? "";
  const inactive = new RegExp(`^${files.inactive} (\\d+)$`, "m").exec(stat)?.[1] ?? "0";
  return Math.max(0, limit - usage + Number(inactive));
}

function readText(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return undefined;
  }
}
