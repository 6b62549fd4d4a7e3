import { mkdtempDisposableSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { realTimers, silentLogger } from "../../../../runtime/index.ts";
import { maintainUnsavedFile } from "../../../../sidecar/process/file-source.ts";

test("unsaved jobs are counted 250 ms after a queue has run, or else after 10 s", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  using folder = mkdtempDisposableSync(join(tmpdir(), "sw-unsaved-"));
  const path = join(folder.path, "unsaved.json");
  let mail = 1;
  const node = { incarnation: 1, unsavedJobs: () => new Map([["mail", mail]]) };
  const file = maintainUnsavedFile(path, node, { timers: realTimers, logger: silentLogger });
  const countAfter = (ms: number): unknown => {
    vi.advanceTimersByTime(ms);
    return JSON.parse(readFileSync(path, "utf8")).jobs.mail;
  };
  expect(countAfter(250)).toBe(1);
  mail = 2;
  expect([countAfter(9_999), countAfter(1)]).toEqual([1, 2]);

  mail = 3;
  file.writeSoon();
  expect(countAfter(200)).toBe(2);
  // A busy queue does not put the write off.
  file.writeSoon();
  expect(countAfter(50)).toBe(3);

  file.end();
  file.writeSoon();
  expect(vi.getTimerCount()).toBe(0);
});
