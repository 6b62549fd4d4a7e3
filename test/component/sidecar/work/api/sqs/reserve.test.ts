import { expect, test } from "vitest";
import { Reserve } from "../../../../../../sidecar/work/api/sqs/reserve.ts";
import { sqsDemand } from "./sqs-client.ts";
import { queueManifests, SqsRig } from "./sqs-rig.ts";

const queue = { maxJobs: 1 };
const base64 = (json: object) => Buffer.from(JSON.stringify(json)).toString("base64");
const celery = (headers: object) => base64({ headers: { task: "t", retries: 0, ...headers } });
const isFull = { $metadata: { httpStatusCode: 503 } };

/** The pod holds the only message for which the queue has room. */
async function fullRig(more: object = {}): Promise<SqsRig> {
  const rig = await SqsRig.start("a", { queue: { ...queue, ...more } });
  await rig.send("first");
  await rig.receiveOne();
  return rig;
}

async function fillReserve(rig: SqsRig, jobs: number): Promise<void> {
  const caller = { withoutOutcome: true, reserveShare: 1 };
  const add = () => rig.work.add("jobs", Buffer.from("1"), {}, caller);
  await Promise.all(Array.from({ length: jobs }, add));
}

test("a producer gets no reserve, and Celery's gets none even in a worker's pod", async () => {
  const rig = await SqsRig.start("a", { queue });
  await rig.send("first");
  await expect(rig.send("second")).rejects.toMatchObject(isFull);
  await rig.receiveOne();
  await expect(rig.send(celery({ parent_id: null }))).rejects.toMatchObject(isFull);
});

test("a send that names no sender gets the reserve while its pod holds a message of any queue", async () => {
  const rig = await SqsRig.start("a");
  await rig.configure([...queueManifests("a"), sqsDemand("next", "b", { queue })]);
  const sendNext = () => rig.send("next", { QueueUrl: "/b" });
  await Promise.all([rig.send("first"), sendNext()]);
  const message = await rig.receiveOne();
  await sendNext();
  await rig.delete(message);
  await expect(sendNext()).rejects.toMatchObject(isFull);
});

test("the second half is only for retries and for the first send of each Celery task", async () => {
  const rig = await fullRig();
  await fillReserve(rig, 1_998);
  await rig.send(celery({ parent_id: "flooding" }));
  await rig.send(celery({ parent_id: "flooding" }));
  for (const body of [celery({ parent_id: "flooding" }), base64({ actor_name: "a" })]) {
    await expect(rig.send(body)).rejects.toMatchObject(isFull);
  }
  await rig.send(celery({ parent_id: "other" }));
  await rig.send(celery({ parent_id: "flooding", retries: 1 }));
  await rig.send(base64({ actor_name: "a", options: { retries: 1 } }));
  expect(rig.counts).toEqual({ running: 1, ready: 2_003 });
});

test("only one entry of a batch is a task's first send", async () => {
  const rig = await fullRig();
  await fillReserve(rig, 2_000);
  const Entries = [..."aab"].map((it, at) => ({
    Id: String(at),
    MessageBody: celery({ parent_id: it }),
  }));
  expect(await rig.sqs.sendMessageBatch({ ...rig.url, Entries })).toMatchObject({
    Successful: [{ Id: "0" }, { Id: "2" }],
    Failed: [{ Id: "1", SenderFault: false }],
  });
});

test("a first send that was refused is still the first when the SDK repeats it", async () => {
  const rig = await fullRig();
  await fillReserve(rig, 4_000);
  await expect(rig.send(celery({ parent_id: "a" }))).rejects.toMatchObject(isFull);
  await rig.configure(queueManifests("a", { queue: { ...queue, maxJobs: 2 } }));
  await rig.send(celery({ parent_id: "a" }));
});

test("only the 1,000 tasks that have sent last are remembered", () => {
  const reserve = new Reserve();
  const shareOf = (id: number) =>
    reserve.claim({ isCelery: true, isRetry: false, parentId: String(id) }, true).share;
  for (let id = 0; id < 1_000; id++) shareOf(id);
  expect([0, 1_000, 0, 1].map(shareOf)).toEqual([1 / 2, 1, 1 / 2, 1]);
});
