import { closeSync, fstatSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { allocateFile, type FreeSpace } from "../../../../../sidecar/sessions/shm/allocation.ts";
import { createShared } from "../../../../../sidecar/sessions/shm/open-shared.ts";
import { shmTable } from "../../../../support/shm-folder.ts";

const mib = 1_048_576;
const rooms = (volumeMib: number, memoryMib = Infinity): FreeSpace => ({
  volumeBytes: () => volumeMib * mib,
  memoryBytes: () => memoryMib * mib,
});

function newFile(): number {
  const descriptor = createShared(shmTable());
  onTestFinished(() => {
    closeSync(descriptor);
  });
  return descriptor;
}

test("allocateFile sets the file's size and allocates all its blocks", async () => {
  const file = newFile();
  await allocateFile(file, 20 * mib);
  const { size, blocks } = fstatSync(file);
  expect([size, blocks * 512]).toEqual([20 * mib, 20 * mib]);
});

test("a volume that is too small is reported with both sizes, and nothing is allocated", async () => {
  const file = newFile();
  await expect(allocateFile(file, 20 * mib, rooms(12.5))).rejects.toMatchObject({
    code: "VOLUME_TOO_SMALL",
    message: expect.stringMatching(/20\.0 MiB.*12\.5 MiB/),
  });
  expect(fstatSync(file).size).toBe(0);
});

test("a memory limit that is too low is reported with both sizes, and nothing is allocated", async () => {
  const file = newFile();
  await expect(allocateFile(file, 20 * mib, rooms(100, 23))).rejects.toMatchObject({
    code: "MEMORY_LIMIT_TOO_SMALL",
    message: expect.stringMatching(/20\.0 MiB.*23\.0 MiB/),
  });
  expect(fstatSync(file).size).toBe(0);
});
