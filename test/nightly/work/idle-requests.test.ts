/** Idle sidecars use less CPU and memory than a pod requests for them by default. */
import { readFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { chartValues } from "../../../tools/chart/chart-values.ts";
import { millicores, quantityBytes } from "../../../resources/index.ts";
import { eventually } from "../../support/eventually.ts";
import { copyExample, startFolder } from "../../support/running-folder.ts";

/** Long enough for every periodic task of a sidecar that runs each few seconds. */
const windowMs = 10_000;

/** User and system time of all threads. Source: proc(5), which counts in ticks of 10 ms. */
function cpuMs(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1)?.split(" ") ?? [];
  return (Number(fields[11]) + Number(fields[12])) * 10;
}

/** Without the pages of files, which the kernel takes back, and the shared-memory volume. */
function anonymousBytes(pid: number): number {
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  return Number(/^RssAnon:\s+(\d+) kB/m.exec(status)?.[1]) * 1_024;
}

test("idle sidecars of producers, workers and relief pods use less than they request", async () => {
  const { cpuRequest = "", memoryRequest = "" } = chartValues.parse({ sidecar: {} }).sidecar ?? {};
  const { folder, port } = await copyExample("thumbnails");
  const running = await startFolder(folder, port);
  onTestFinished(() => running.remove());
  const { programs } = await eventually(() => {
    const status = running.status();
    expect(status.problems).toEqual([]);
    return status;
  });
  expect(new Set(programs.map(({ name }) => name))).toEqual(new Set(["web", "worker", "relief"]));
  const pids = programs.map(({ sidecar }) => sidecar.pid ?? 0);

  // The first windows may still have work of the start.
  const samples: { readonly atMs: number; readonly usedMs: readonly number[] }[] = [];
  await eventually(
    () => {
      const now = { atMs: performance.now(), usedMs: pids.map(cpuMs) };
      samples.push(now);
      const before = samples.findLast(({ atMs }) => now.atMs - atMs >= windowMs);
      if (before === undefined) return false;
      for (const [index, pid] of pids.entries()) {
        const usedMs = (now.usedMs[index] ?? Number.NaN) - (before.usedMs[index] ?? Number.NaN);
        // Half, since a request that only covers idling leaves nothing for the first call.
        expect((usedMs / (now.atMs - before.atMs)) * 1_000).toBeLessThan(
          millicores(cpuRequest) / 2,
        );
        expect(anonymousBytes(pid)).toBeLessThan(quantityBytes(memoryRequest));
      }
      return true;
    },
    { intervalMs: 1_000, what: "sidecars that use less than they request" },
  );
});
