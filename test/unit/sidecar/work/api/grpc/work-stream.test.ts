import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { expect, test, vi } from "vitest";
import {
  WorkCommandSchema,
  type WorkEvent,
} from "../../../../../../proto/gen/spillway/app/v1/work_pb.ts";
import { workHandler } from "../../../../../../sidecar/work/api/grpc/work-stream.ts";
import { encodeJobJson } from "../../../../../../sidecar/work/api/http/job-json.ts";
import type { Json } from "../../../../../support/manifests.ts";
import { ReplicatedPods } from "../../replicated-pods.ts";

/** A worker's stream, and a pod that is not the primary. */
async function rig() {
  const pods = await ReplicatedPods.start(3, { lease: { maxRuntimeMs: 20_000 } });
  const work = (await pods.worker()).work;
  const timers = pods.cluster.time;
  let next = Promise.withResolvers<Json>();
  const onEvent = ({ kind }: WorkEvent): void => next.resolve(kind.value);
  const handler = workHandler({ isFull: false, send: onEvent, end: vi.fn() }, { work, timers });
  const send = (kind: MessageInitShape<typeof WorkCommandSchema>["kind"]) =>
    handler.onCommands([create(WorkCommandSchema, { kind })]);
  const eventAfter = (action: () => unknown): Promise<Json> => {
    next = Promise.withResolvers();
    action();
    return pods.response(next.promise);
  };
  send({ case: "open", value: { capability: "echo" } });
  const take = () => eventAfter(() => send({ case: "credit", value: 1 }));
  const attempt = async (kind: Json, cost?: number): Promise<Json> => {
    const job = await take();
    send({ case: "settle", value: { delivery: job.delivery, kind, cost } });
    await timers.elapse(100);
    return job;
  };
  return { pods, pod: pods.role("forwarder"), take, attempt, eventAfter };
}

const sleep = { case: "sleep", value: { delayMs: 1 } };
const error = { code: "BAD", message: "it failed", retryable: true };

test("each redrive of a dead job begins a run, and nothing else does", async () => {
  const { pods, pod, take, attempt } = await rig();
  const id = await pods.add(pod);
  const jobs = [await attempt({ case: "fail", value: { error, delayMs: 60_000 } })];
  await pods.value(pod.work.redrive(id));
  jobs.push(await attempt({ case: "reject", value: error }));
  await pods.value(pod.work.redrive(id));
  jobs.push(await attempt(sleep));
  await pods.kill(pods.role("primary"));
  jobs.push(await attempt({ case: "reject", value: error }));
  await pods.value(pod.work.bulk("echo", { action: "redrive", filter: { state: "dead" } }));
  jobs.push(await take());
  expect(jobs.map(({ run }) => run)).toEqual([undefined, undefined, 2, 2, 3]);
});

test("all attempts and lookups have one time of the add, whatever the clocks do", async () => {
  const { pods, pod, attempt } = await rig();
  const addedEpochMs = pods.cluster.nowEpochMs();
  const id = await pods.add(pod, { delayMs: 5_000 });
  const { createdEpochMs } = await attempt(sleep);
  expect(createdEpochMs).toBeCloseTo(addedEpochMs, -2);
  await pods.kill(pods.role("primary"));
  const nowEpochMs = pods.cluster.nowEpochMs.bind(pods.cluster);
  pods.cluster.nowEpochMs = () => nowEpochMs() + 1_000;
  const last = await attempt({ case: "complete", value: new Uint8Array() });
  const json = encodeJobJson(await pods.value(pod.work.job(id)), pod.work);
  const dates = [last.createdEpochMs, Date.parse(JSON.parse(String(json)).createdAt)];
  expect(dates).toEqual([createdEpochMs, createdEpochMs]);
});

test.each([
  ["a cancelled job", true],
  ["an expired job", true],
  ["a job that runs too long", false],
])("the cancellation of %s says whether it is withdrawn", async (cause, isWithdrawn) => {
  const { pods, pod, take, eventAfter } = await rig();
  const id = await pods.add(pod, cause === "an expired job" ? { deadlineMs: 10_000 } : {});
  await take();
  const cancellation = await eventAfter(() => {
    if (cause === "a cancelled job") void pod.work.cancel(id);
  });
  expect(cancellation).toMatchObject({ isWithdrawn });
});

const tooLongMs = BigInt(367 * 86_400_000);

test.each([
  { case: "sleep", value: { delayMs: 1, longDelayMs: tooLongMs } },
  { case: "fail", value: { error, pauseTenantMs: 1, longPauseTenantMs: tooLongMs } },
])("a $case that waits beyond 366 days is refused, and not cut", async (settlement) => {
  const { pods, pod, attempt } = await rig();
  const id = await pods.add(pod);
  await attempt(settlement);
  const { outcome } = await pods.value(pod.work.job(id));
  expect(outcome).toMatchObject({ error: { code: "INVALID_ARGUMENT" } });
});

test.each([
  ["cost is NaN", sleep, Number.NaN],
  ["7 days", { case: "fail", value: { error, pauseDemandMs: 8 * 86_400_000 } }, 1],
])("a settle with a wrong cost or pause is refused with: %s", async (text, settlement, cost) => {
  const { pods, pod, attempt } = await rig();
  const id = await pods.add(pod);
  await attempt(settlement, cost);
  const { outcome } = await pods.value(pod.work.job(id));
  expect(outcome).toMatchObject({ error: { message: expect.stringContaining(text) } });
});
