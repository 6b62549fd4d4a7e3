import { expect, test } from "vitest";
import {
  describeWaits,
  formatProgress,
  readProgress,
} from "../../../../cli/inspect/explain-steps.ts";
import type { OpsResult, SidecarEndpoint } from "../../../../cli/inspect/index.ts";

const id = "1.abc.0.send";
const counts = { added: 4, open: 0, done: 3, dead: 1, cancelled: 0, expired: 0 };
const record = { id, pages: 2, ...counts, isSealed: true, wasCancelled: false };
const entry = { name: "send", batch: { demand: "mails", id, pages: 2 } };

const responding = (result: OpsResult): SidecarEndpoint => ({
  name: "web",
  nodeId: "web",
  request: async () => result,
});

const withBody = (body: object): OpsResult => ({ ok: true, status: 200, body });

function read(saved: object, batch: OpsResult) {
  const checkpoint = Buffer.from(JSON.stringify(saved)).toString("base64");
  const owner = responding(withBody({ checkpoint }));
  return readProgress(owner, { id: "abc", sizeBytes: 1 }, async () => [responding(batch)]);
}

test.for([
  ["has fewer pages than its parent has saved", withBody({ ...record, pages: 1 })],
  ["is gone", { ok: true, status: 404, body: { code: "UNKNOWN_BATCH" } }],
  ["is at a queue that does not respond", { ok: false, reason: "no response" }],
] as const)("a batch that %s has no counts, and says why", async ([, response]) => {
  const [step] = (await read({ steps: [entry] }, response))?.steps ?? [];
  expect(step).toMatchObject({ state: "unknown", problem: expect.any(String) });
  expect(step).not.toHaveProperty("counts");
});

test("a batch without open jobs has not ended until it is sealed", async () => {
  const progress = await read({ steps: [entry] }, withBody({ ...record, isSealed: false }));
  expect(progress?.steps).toMatchObject([{ state: "adding", counts }]);
});

test("a job waits only for batches without a result, and for sleeps that have not ended", async () => {
  const ended = { ...entry, name: "ended", result: record };
  const failed = { ...entry, name: "failed", failure: { code: "BAD", message: "" } };
  const sleeps = [
    { name: "past", untilEpochMs: 1 },
    { name: "coming", untilEpochMs: 3 },
  ];
  const progress = await read({ steps: [ended, failed, entry, ...sleeps] }, withBody(record));
  expect(describeWaits(progress, 2)?.match(/"\w+"/g)).toEqual(['"send"', '"coming"']);
});

test("a checkpoint of another form is shown by its size only", async () => {
  const progress = await read({ secret: 1 }, withBody(record));
  expect(progress && formatProgress(progress)).toEqual(["checkpoint  12 bytes"]);
});
