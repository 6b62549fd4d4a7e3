import { expect, test } from "vitest";
import { measureWaits } from "../../torture/session-recovery-times.ts";

// The sessions benchmark compares the waits with their bounds.
test("no call fails in a planned stop or a fault of another front", {
  timeout: 600_000,
}, async () => {
  for (const { fault, mayFail, errors } of await measureWaits(1)) {
    if (!mayFail) expect.soft(errors, fault).toBe(0);
  }
});
