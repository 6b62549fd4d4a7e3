import { beforeEach, expect, test, vi } from "vitest";
import type { ChangeResult } from "../../../../cli/console/api.ts";
import { LongChanges } from "../../../../cli/console/long-changes.ts";

beforeEach(() => {
  vi.useFakeTimers();
  return () => vi.useRealTimers();
});

test("a long change reports its count so far, and its result when it has ended", async () => {
  const changes = new LongChanges();
  const end = Promise.withResolvers<ChangeResult>();
  const starting = changes.start((onProgress) => {
    onProgress(7);
    return end.promise;
  });
  await vi.runAllTimersAsync();
  const { changed, runningId = "" } = await starting;
  expect(changed).toBe(7);
  end.resolve({ changed: 9, problems: [] });
  expect(await changes.progress(runningId)).toEqual({ changed: 9, problems: [] });
});

test("a change that fails halfway reports what it has changed, and otherwise it is refused", async () => {
  const failAfter = (changed: number) =>
    new LongChanges().start(async (onProgress) => {
      onProgress(changed);
      throw new Error("no token");
    });
  expect(await failAfter(7)).toEqual({ changed: 7, problems: [expect.stringContaining("token")] });
  await expect(failAfter(0)).rejects.toThrow("no token");
});
