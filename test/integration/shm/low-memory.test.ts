/**
 * A table that does not fit in memory is refused with an error. No process is killed, and nothing
 * is left behind.
 */
import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { limitMemory, canLimitMemory } from "../../support/memory-cgroup.ts";
import { shmTable } from "../../support/shm-folder.ts";
import { smallVolume } from "../../support/small-volume.ts";
import { isRoot, skipUnless } from "../../support/skip-unless.ts";

const mib = 1_048_576;
const room = new URL("../../../sidecar/sessions/shm/index.ts", import.meta.url).href;

/** Makes a table in a process of its own. @returns what it prints: "made", or code and words. */
function make(file: string, tableMib: number, before = "true"): string {
  const entryCount = Math.floor((tableMib * mib) / (1_024 * 1.25));
  const program = `
    import { SharedTable } from ${JSON.stringify(room)};
    const request = { entryCount: ${String(entryCount)}, entrySizeBytes: 1024 };
    try {
      const table = await SharedTable.open({ file: ${JSON.stringify(file)}, request, isCreator: true });
      await table.close();
      console.log("made");
    } catch (error) {
      console.log(error.code + ": " + error.message);
    }`;
  const node = `exec "$0" --input-type=module -e "$1"`;
  const command = `${before} && ${node}`;
  return execFileSync("sh", ["-c", command, process.execPath, program], {
    encoding: "utf8",
  }).trim();
}

skipUnless(isRoot(), "needs root: it mounts a volume")("a volume that is nearly full", () => {
  test("refuses a table that is too large, with both sizes, and accepts one that fits", () => {
    const folder = smallVolume(24);
    expect(make(join(folder, "large"), 40)).toMatch(/^VOLUME_TOO_SMALL: .*40\.\d MiB.* 24\.0 MiB/);
    expect(readdirSync(folder)).toEqual(["large.lock"]);
    expect(make(join(folder, "small"), 8)).toBe("made");
    // Beside it there is no room for a second generation, and the first one stays.
    expect(make(join(folder, "small"), 20)).toBe("made");
    expect(readdirSync(folder)).toContain("small.1");
  });
});

skipUnless(canLimitMemory(), "needs root and control groups: it bounds a process's memory")(
  "a container's memory limit",
  () => {
    test("refuses a table that would exceed it, and reports both sizes", () => {
      const before = limitMemory(160 * mib);
      const file = shmTable();
      expect(make(file, 200, before)).toMatch(
        /^MEMORY_LIMIT_TOO_SMALL: .*20\d\.\d MiB .* \d+\.\d MiB/,
      );
      expect(readdirSync(dirname(file))).toEqual(["sessions.lock"]);
      expect(make(file, 16, before)).toBe("made");
    });
  },
);
