import { expect, test } from "vitest";
import { batchesIn, onlyBatches } from "../../../../../sidecar/work/core/job-batches.ts";

const batch = { demand: "mails", id: "1.parent.0.send" };
const bytesOf = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));

test("only the name, the Demand and the id of a batch leave a checkpoint", () => {
  const entry = { name: "für alle", batch: { ...batch, more: "secret" }, failure: "secret" };
  const saved = bytesOf({ cursor: "secret", steps: [{ name: "secret", result: entry }, entry] });
  const retained = onlyBatches(saved);
  const expected = [{ name: "für alle", ...batch }];
  expect([batchesIn(saved), batchesIn(retained)]).toEqual([expected, expected]);
  expect(new TextDecoder().decode(retained)).not.toContain("secret");
});

test.each([
  ["no UTF-8", Buffer.of(0xff)],
  ["no JSON", Buffer.from('{"batch"')],
  ["deep nesting", Buffer.from(`{"steps":${"[".repeat(30_000)}"batch"${"]".repeat(30_000)}}`)],
  ["no list", bytesOf({ steps: "batch" })],
  ["other entries", bytesOf({ steps: [null, 1, { name: "a", batch: null }, { name: 1, batch }] })],
  ["a lone surrogate", bytesOf({ steps: [{ name: "\ud800", batch }] })],
  ["an invalid id", bytesOf({ steps: [{ name: "a", batch: { ...batch, id: "" } }] })],
])("a checkpoint with %s has no batches", (_what, saved) => {
  expect([batchesIn(saved), onlyBatches(saved)]).toEqual([[], undefined]);
});
