/** The promises of `Work` in work.proto, with an outside client and real nodes. */
import { expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { socketCall } from "../../support/socket-client.ts";
import { add, adds, complete, jsonOf, streamRig } from "./stream-rig.ts";

const mib = 1_048_576;

test("a worker gets one job for each unit of credit", async () => {
  const rig = await streamRig();
  rig.producer().send(...adds(1, 5));
  const worker = rig.worker(2).read();
  await worker.take("job", 2);
  await worker.send({ case: "credit", value: 1 }).take("job", 3);
  await worker.send({ case: "drain", value: {} }).nth("drained");
  expect(worker.all("job")).toHaveLength(3);
});

test("a worker can tell its last attempt, on a stream and in an HTTP pull", async () => {
  const rig = await streamRig({ demand: { retry: { maxAttempts: 2 } } });
  rig.producer().send(add(1));
  const first = rig.worker(1).read();
  expect(await first.nth("job")).toMatchObject({ isLastAttempt: false });
  first.cancel();
  const second = rig.worker(1).read();
  const { delivery, isLastAttempt } = await second.nth("job");
  expect(isLastAttempt).toBe(true);
  second.send({ case: "settle", value: { delivery, kind: { case: "release", value: "" } } });
  const pull = { method: "POST", path: "/v1/capabilities/jobs/pull" };
  const { text } = await socketCall(rig.pod.socketPath, pull);
  expect(JSON.parse(text)).toMatchObject({ jobs: [{ isLastAttempt: true }] });
});

test("a worker that reads and sends nothing keeps its leases", async () => {
  const rig = await streamRig({ demand: { lease: { durationMs: 1_000 } } });
  const producer = rig.producer().read();
  const blocked = rig.worker(1);
  const { id } = await producer.send(add(1)).nth("added");
  await eventually(() => rig.counts()?.running === 1);
  // A later lease that nobody renews shows when the first one would have expired.
  const later = await producer.send(add(2)).nth("added", 1);
  await rig.pod.node.service.work.pull("jobs", { max: 1, waitMs: 60_000 });
  await eventually(async () => (await rig.job(later.id)).failed === 1);

  blocked.send(complete((await blocked.read().nth("job")).delivery));
  expect(await producer.nth("outcome")).toMatchObject({ id, kind: { case: "result" } });
  expect(await rig.job(id)).toMatchObject({ acquired: 1, failed: 0 });
});

test("when a stream closes, a sent job uses an attempt and a queued one does not", async () => {
  const rig = await streamRig();
  const producer = rig.producer().read();
  const worker = rig.worker(2);
  // It is larger than the client's window, so the next job stays in the sidecar.
  const sent = await producer.send(add(1, { request: jsonOf(mib) })).nth("added");
  await eventually(() => rig.pod.budget.usedBytes > 0);
  const heldBytes = rig.pod.budget.usedBytes;
  const queued = await producer.send(add(2)).nth("added", 1);
  await eventually(() => rig.pod.budget.usedBytes > heldBytes);
  worker.cancel();
  rig.completeAll();
  await producer.take("outcome", 2);
  expect((await rig.job(sent.id)).failed).toBe(1);
  expect((await rig.job(queued.id)).failed).toBe(0);
  expect(rig.pod.budget.usedBytes).toBe(0);
});

test("a worker that does not read gets only its stream's budget, and the rest once it reads", async () => {
  const rig = await streamRig({ budgetBytes: mib });
  const producer = rig.producer().read();
  const worker = rig.worker(1);
  producer.send(add(1, { request: jsonOf(mib) }), add(2, { request: jsonOf(mib) }));
  await eventually(() => rig.pod.budget.usedBytes > 0);
  worker.send({ case: "credit", value: 1 });
  await eventually(() => rig.pod.node.service.work.capabilities()[0]?.running === 2);

  // The stream is full now. So another worker gets these, though its credit came later.
  const { id } = await producer.send(...adds(3, 3)).nth("added", 2);
  // The outcome shows that the credit has arrived.
  worker.send({ case: "credit", value: 50 }, complete(1n));
  await producer.nth("outcome");
  expect(await rig.worker(1).read().nth("job")).toMatchObject({ id });
  expect(await worker.read().take("job", 4)).toHaveLength(4);
});

test("no job is sent after `drained`, and a half-close gets OK once results are stored", async () => {
  const rig = await streamRig();
  const producer = rig.producer().read();
  const worker = rig.worker(10).read();
  producer.send(add(1));
  const { delivery, id } = await worker.nth("job");
  await worker.send({ case: "drain", value: {} }).nth("drained");
  await producer.send(add(2)).nth("added", 1);
  worker.send({ case: "credit", value: 1 }, complete(delivery));
  expect(await worker.halfClose()).toMatchObject({ status: "OK" });
  expect(await rig.job(id)).toMatchObject({ state: "done" });
  expect(worker.events.map((event) => event.case)).toEqual(["opened", "job", "drained"]);
  expect(await rig.worker(1).read().nth("job")).toMatchObject({ attempt: 1 });
});

test("a cancelled job is reported, and its release frees the slot", async () => {
  const rig = await streamRig({ concurrency: 1 });
  const producer = rig.producer().send(add(1), add(2));
  const worker = rig.worker(2).read();
  const { delivery, id } = await worker.nth("job");
  producer.send({ case: "cancel", value: id });
  expect(await worker.nth("cancellation")).toMatchObject({ delivery });
  worker.send({ case: "settle", value: { delivery, kind: { case: "release", value: "" } } });
  await worker.nth("job", 1);
  expect(worker.all("refused")).toEqual([]);
});

test("a second settle closes the stream, and the first one still takes effect", async () => {
  const rig = await streamRig();
  const producer = rig.producer().read().send(add(1));
  const worker = rig.worker(1).read();
  const { delivery } = await worker.nth("job");
  const end = await worker.send(complete(delivery), complete(delivery)).ended;
  expect(end).toMatchObject({ status: "INVALID_ARGUMENT" });
  expect(await producer.nth("outcome")).toMatchObject({ kind: { case: "result" } });
});

test("a settle with values beyond their limits does not leave its job leased", async () => {
  const rig = await streamRig({ demand: { retry: { maxAttempts: 1 } } });
  const long = "x".repeat(20_000);
  const error = { code: long, message: long, details: long, retryable: true };
  const kinds = [
    { case: "complete", value: Buffer.from("{") },
    { case: "fail", value: { error, delayMs: 2 ** 32 - 1 } },
    { case: "fail", value: {} },
    { case: "reject", value: error },
    { case: "release", value: long },
  ] as const;
  rig.producer().send(...adds(1, kinds.length));
  const worker = rig.worker(kinds.length).read();
  for (const [index, kind] of kinds.entries()) {
    const { delivery } = await worker.nth("job", index);
    worker.send({ case: "settle", value: { delivery, kind } });
  }
  await eventually(() => expect(rig.counts()).toMatchObject({ dead: 4, ready: 1 }) ?? true);
  expect(worker.all("refused")).toMatchObject([{ refusal: { code: "INVALID_PAYLOAD" } }]);
});
