import { expect, test } from "vitest";
import { Hints } from "../../../../../sidecar/sessions/ring/hints.ts";

test("a hint for a small write does not retain the large buffer that the write came in", () => {
  const version = { high: 1, low: 1 };
  const value = Buffer.alloc(65_536, 7).subarray(100, 110);
  const record = { firstVersion: version, version, expiresAtMs: 1, hardExpiresAtMs: 1, value };
  const view = { epoch: { number: 1, members: [] }, generations: new Map() };
  const hints = new Hints();
  hints.add(1, { entry: ["session", record], view, unacknowledged: new Set(["c"]) }, 0);
  const request = hints.advance(2_000)[0]?.request;
  const kept = request?.type === "write" ? request.entry[1].value : undefined;
  expect(kept?.buffer.byteLength).toBe(10);
  expect([...(kept ?? [])]).toEqual([...value]);
});
