import { expect, onTestFinished, test, vi } from "vitest";
import { memoryLimitBytes } from "../../../../runtime/process/memory-limit.ts";

test("the memory limit follows the container's, and stays while that cannot be read", () => {
  const read = vi.spyOn(process, "constrainedMemory");
  onTestFinished(() => read.mockRestore());
  const limits = [2_000, 1_000, 0, 3_000].map((bytes) => {
    read.mockReturnValue(bytes);
    return memoryLimitBytes();
  });
  expect(limits).toEqual([2_000, 1_000, 1_000, 3_000]);
});
