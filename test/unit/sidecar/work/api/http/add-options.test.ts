import { expect, test } from "vitest";
import { parsePreferWait } from "../../../../../../sidecar/work/api/http/add-options.ts";

test("a Prefer header with a long run of spaces is parsed quickly", () => {
  // Quadratic time would be many minutes, and the test would time out.
  const prefer = `wait=${" ".repeat(2_000_000)}x x, wait = "5" `;
  expect(parsePreferWait(prefer)).toEqual({ ok: true, value: 5_000 });
});
