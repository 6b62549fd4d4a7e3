/** Folders in shared memory for tests, gone after each test. */
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { onTestFinished } from "vitest";

/** @returns the path of a table in a folder of its own. */
export function shmTable(): string {
  const folder = mkdtempSync("/dev/shm/spillway-test-");
  onTestFinished(() => {
    rmSync(folder, { recursive: true, force: true });
  });
  return join(folder, "sessions");
}
