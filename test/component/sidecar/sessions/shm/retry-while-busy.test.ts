import { expect, test } from "vitest";
import { busy } from "../../../../../sidecar/sessions/table/index.ts";
import { retryWhileBusy } from "../../../../../sidecar/sessions/shm/index.ts";

test("a busy operation is retried many times, even if this process was paused meanwhile", async () => {
  let tries = 0;
  const found = await retryWhileBusy(() => {
    tries += 1;
    if (tries === 1) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 120);
    return tries < 10 ? busy : "free";
  });
  expect(found).toBe("free");
});

test("an operation that stays busy fails with TABLE_BUSY, or with the table's own error", async () => {
  await expect(retryWhileBusy(() => busy)).rejects.toMatchObject({ code: "TABLE_BUSY" });
  const gone = new Error("the table is gone");
  await expect(
    retryWhileBusy(
      () => busy,
      () => gone,
    ),
  ).rejects.toBe(gone);
});
