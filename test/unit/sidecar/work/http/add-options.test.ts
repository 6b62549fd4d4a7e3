import { expect, test } from "vitest";
import { parsePreferWait } from "../../../../../sidecar/work/http/add-options.ts";

test("a preference with a long row of blanks takes no time", () => {
  const beganMs = performance.now();
  const prefer = `wait=${" ".repeat(100_000)}x x, wait = "5" `;
  expect(parsePreferWait(prefer)).toEqual({ ok: true, value: 5_000 });
  expect(performance.now() - beganMs).toBeLessThan(500);
});
