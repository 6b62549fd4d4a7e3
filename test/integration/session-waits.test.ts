/** It runs only with CI_FULL=1, because it waits for every timeout of the protocol. */
import { expect, test } from "vitest";
import { measureWaits } from "../torture/session-waits.ts";

/** Other processes may delay a call by this much. A wait for one more lease would take longer. */
const noiseMs = 400;

test("after one fault, no call waits longer than promised", { timeout: 600_000 }, async () => {
  for (const { fault, promisedMs, mayFail, errors, ...waits } of await measureWaits(3)) {
    const median = (list: number[]) => list.toSorted((one, other) => one - other)[1];
    expect.soft(median(waits.waitsMs), fault).toBeLessThan(promisedMs + noiseMs);
    // Otherwise the fault has met no call.
    if (promisedMs > 1_000) expect.soft(median(waits.waitsMs), fault).toBeGreaterThan(500);
    if (!mayFail) expect.soft(errors, fault).toBe(0);
    if (!fault.includes("front")) continue;
    expect.soft(median(waits.uncachedWaitsMs), `${fault}, other keys`).toBeLessThan(noiseMs);
  }
});
