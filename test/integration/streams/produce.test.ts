/** The promises of `Produce` in work.proto, with an outside client and real nodes. */
import { expect, onTestFinished, test, vi } from "vitest";
import { BatchQueue } from "../../../sidecar/http/grpc/batch-queue.ts";
import { eventually } from "../../support/eventually.ts";
import { add, adds, jsonOf, streamRig } from "./stream-rig.ts";

const fullAfterOne = { demand: { queue: { maxJobs: 1, overflow: "wait" } } };
const mib = 1_048_576;

test("a half-closed stream closes with OK after the last outcome", async () => {
  const rig = await streamRig();
  const producer = rig.producer().read();
  const ended = producer.send(add(1), add(2, { request: Buffer.from("{") })).halfClose();
  const { id } = await producer.nth("added");
  rig.completeAll();
  expect(await ended).toMatchObject({ status: "OK" });
  expect(producer.all("refused")).toMatchObject([
    { number: 2n, refusal: { code: "INVALID_PAYLOAD" } },
  ]);
  expect(producer.all("outcome")).toMatchObject([{ number: 1n, id, kind: { case: "result" } }]);
});

test("an add without an outcome is forgotten at once, and a later watch still gets it", async () => {
  const rig = await streamRig();
  const first = rig.producer().read();
  await first.send(add(1, { withoutOutcome: true })).halfClose();
  const { id } = await first.nth("added");
  expect(first.all("outcome")).toEqual([]);
  rig.completeAll();
  const second = rig.producer().read();
  second.send({ case: "watch", value: { number: 1n, id } });
  expect(await second.nth("outcome")).toMatchObject({ id, kind: { case: "result" } });
});

test("a new stream gets the original id and one outcome for each watch or repeated add", async () => {
  const rig = await streamRig();
  const first = rig.producer({ producerId: "p" }).read();
  const ids = (await first.send(add(1), add(2)).take("added", 2)).map((it) => it.id);
  first.cancel();
  rig.completeAll();
  await eventually(() => rig.counts()?.done === 2);
  const second = rig.producer({ producerId: "p" }).read();
  second.send({ case: "watch", value: { number: 1n, id: ids[0] } });
  await second.send(add(2, { repeat: true })).halfClose();
  expect(second.all("outcome").map(({ id }) => id)).toEqual(ids);
  expect(rig.counts()).toMatchObject({ ready: 0, running: 0, done: 2 });
});

test("a full queue with overflow Wait blocks adds, but not a cancel sent after them", async () => {
  const rig = await streamRig(fullAfterOne);
  const producer = rig.producer().read();
  const { windowCommands } = await producer.nth("opened");
  const { id } = await producer.send(add(1)).nth("added");
  producer.send(...adds(2, windowCommands)).send({ case: "cancel", value: id });
  const cancelled = { id, kind: { value: { code: "CANCELLED" } } };
  expect(await producer.nth("outcome")).toMatchObject(cancelled);
  expect(await producer.take("added", 2)).toMatchObject([{ number: 1n }, { number: 2n }]);
  expect(producer.all("refused")).toEqual([]);
});

test("a program that exceeds its window loses its stream, and its waiting adds", async () => {
  const rig = await streamRig(fullAfterOne);
  const healthy = rig.producer().read();
  const { windowCommands, windowBytes } = await healthy.nth("opened");
  const { id } = await healthy.send(add(1)).nth("added");
  for (const commands of [adds(1, windowCommands + 1), adds(1, 2, jsonOf(windowBytes / 2 + 1))]) {
    const end = await rig
      .producer()
      .read()
      .send(...commands).ended;
    expect(end).toMatchObject({ status: "RESOURCE_EXHAUSTED", code: "TOO_MANY_WAITERS" });
  }
  await healthy.send({ case: "cancel", value: id }).nth("outcome");
  expect(rig.counts()).toMatchObject({ ready: 0 });
  // One add alone may be larger than the window.
  await healthy.send(add(2, { request: jsonOf(windowBytes + 1) })).nth("added", 1);
});

test("unread small results stay within the stream's byte budget, and arrive later", async () => {
  const pushes = vi.spyOn(BatchQueue.prototype, "push");
  onTestFinished(() => pushes.mockRestore());
  const rig = await streamRig({ budgetBytes: mib });
  const producer = rig.producer().send(...adds(1, 1_000));
  rig.completeAll(jsonOf(4_000));
  await eventually(() => rig.counts()?.done === 1_000);
  const queues = [...new Set(pushes.mock.contexts as BatchQueue<unknown>[])];
  const queuedBytes = Math.max(...queues.map(({ sizeBytes }) => sizeBytes));
  expect(queuedBytes).toBeGreaterThan(0);
  expect(queuedBytes).toBeLessThan(mib / 2);

  expect(await producer.read().halfClose()).toMatchObject({ status: "OK" });
  const results = producer.all("outcome").filter(({ kind }) => kind.case === "result");
  expect(results).toHaveLength(1_000);
  expect(new Set(results.map(({ number }) => number)).size).toBe(1_000);
});

test("a program that adds and never reads loses its stream at the window", async () => {
  const rig = await streamRig();
  const producer = rig.producer();
  const ready = (): number => rig.counts()?.ready ?? 0;
  // A stream that closes ends its watches.
  const unwatch = vi.spyOn(rig.web.node.service.work, "unwatch");
  // Each batch fits the window. HTTP/2's own window takes the first responses.
  for (let sent = 0; sent < 9_000 && ready() === sent; sent += 600) {
    producer.send(...adds(sent + 1, 600));
    await eventually(() => ready() === sent + 600 || unwatch.mock.calls.length > 0);
  }
  expect(await producer.read().halfClose()).toMatchObject({ code: "TOO_MANY_WAITERS" });
});

test("unread large results pause the workers, and none is dropped", async () => {
  // The queue itself retains next to nothing, so only the stream holds the results.
  const rig = await streamRig({ concurrency: 4, demand: { retention: { maxJobs: 1 } } });
  const producer = rig.producer().send(...adds(1, 40));
  const worker = rig.completeAll(jsonOf(mib));
  await worker.take("job", 16);
  let before = 0;
  const stoppedAt = await eventually(
    () => before === (before = worker.all("job").length) && before,
    { intervalMs: 300, what: "a pause of the worker" },
  );
  expect(stoppedAt).toBeLessThan(40);

  expect(await producer.read().halfClose()).toMatchObject({ status: "OK" });
  const sizes = producer
    .all("outcome")
    .map(({ kind }) => kind.case === "result" && kind.value.length);
  expect(sizes).toEqual(Array(40).fill(mib));
  await eventually(() => rig.web.budget.usedBytes === 0);
});
