import { expect, test } from "vitest";
import { parseCheckpoint } from "../../../../cli/inspect/steps.ts";

const batch = { demand: "mails", id: "1.abc.0.send", pages: 3 };
const counts = { added: 5, done: 4, dead: 1, cancelled: 0, expired: 0, wasCancelled: false };

test("steps, sleeps, batches and the cursor are read in their order", () => {
  const steps = [
    { name: "render", result: { url: "a" } },
    { name: "nothing" },
    { name: "null", result: null },
    { name: "send", batch: { ...batch, movedEpochMs: 1 }, result: { id: batch.id, ...counts } },
    { name: "wait", untilEpochMs: 1_000 },
  ];
  expect(parseCheckpoint(Buffer.from(JSON.stringify({ cursor: [7], steps })))).toEqual({
    sizeBytes: expect.any(Number),
    cursor: "[7]",
    steps: [
      { type: "step", name: "render", result: '{"url":"a"}' },
      { type: "step", name: "nothing" },
      { type: "step", name: "null", result: "null" },
      { type: "batch", name: "send", ...batch, result: counts },
      { type: "sleep", name: "wait", untilAtMs: 1_000 },
    ],
  });
});

test("a large integer keeps its digits", () => {
  const { cursor } = parseCheckpoint(Buffer.from('{"cursor":9007199254740993,"steps":[]}'));
  expect(cursor).toBe("9007199254740993");
});

test.for([
  "\xff",
  "row 17",
  "null",
  '{"offset":17}',
  '{"steps":[{"name":""}]}',
  '{"steps":[{"name":"a","untilEpochMs":1e300}]}',
  '{"steps":[{"name":"a","batch":{"demand":"../x","id":"1.abc.0.a","pages":0}}]}',
  `{"steps":[],"cursor":${"[".repeat(30_000)}${"]".repeat(30_000)}}`,
])("a checkpoint of another form is only measured (%#)", (text) => {
  expect(parseCheckpoint(Buffer.from(text, "latin1"))).toEqual({ sizeBytes: text.length });
});
