/** Creates and removes cgroups that limit the memory of test processes. */
import { existsSync, mkdirSync, rmdirSync, writeFileSync } from "node:fs";
import { onTestFinished } from "vitest";
import { isRoot } from "./skip-unless.ts";

/** The root folder and the limit file of cgroups version 1 and version 2. */
const kinds = [
  { root: "/sys/fs/cgroup/memory", limit: "memory.limit_in_bytes" },
  { root: "/sys/fs/cgroup", limit: "memory.max" },
] as const;

const name = `spillway-test-${String(process.pid)}`;

function createCgroup(): { readonly folder: string; readonly limit: string } | undefined {
  for (const { root, limit } of kinds) {
    const folder = `${root}/${name}`;
    try {
      mkdirSync(folder);
    } catch {
      continue;
    }
    if (existsSync(`${folder}/${limit}`)) return { folder, limit: `${folder}/${limit}` };
    rmdirSync(folder);
  }
  return undefined;
}

/** @returns whether this process can limit the memory of other processes. */
export function canLimitMemory(): boolean {
  if (!isRoot()) return false;
  const group = createCgroup();
  if (group === undefined) return false;
  rmdirSync(group.folder);
  return true;
}

/**
 * Creates a cgroup that is removed when the test ends.
 * @returns a shell command that moves the shell into it.
 */
export function limitMemory(limitBytes: number): string {
  const group = createCgroup();
  if (group === undefined) throw new Error("no control group can be made");
  onTestFinished(() => {
    rmdirSync(group.folder);
  });
  writeFileSync(group.limit, String(limitBytes));
  return `echo $$ > ${group.folder}/cgroup.procs`;
}

/** Changes the limit of that cgroup under its processes, as the resize of a pod in place does. */
export function changeMemoryLimit(limitBytes: number): void {
  const file = kinds.map(({ root, limit }) => `${root}/${name}/${limit}`).find(existsSync);
  if (file === undefined) throw new Error("call limitMemory first");
  writeFileSync(file, String(limitBytes));
}
