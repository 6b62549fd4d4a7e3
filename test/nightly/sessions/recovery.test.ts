import { expect, test } from "vitest";
import { measureWaits } from "../../torture/session-recovery-times.ts";

// test/sim/sessions.test.ts checks the upper bounds on the waits, in simulated time.
test("no call fails in a planned stop or a fault of another front", {
  timeout: 600_000,
}, async () => {
  for (const { fault, mayFail, errors, promisedMs, waitsMs } of await measureWaits(1)) {
    // Otherwise the fault has met no call.
    if (promisedMs > 1_000) expect.soft(waitsMs[0], fault).toBeGreaterThan(500);
    if (!mayFail) expect.soft(errors, fault).toBe(0);
  }
});
