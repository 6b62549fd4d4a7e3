/** Batches, checkpoints and pauses in whole nodes. */
import { create } from "@bufbuild/protobuf";
import { describe, expect, test } from "vitest";
import { BatchCallSchema } from "../../../../../proto/gen/spillway/app/v1/work_pb.ts";
import type { Settlement } from "../../../../../sidecar/work/service/work-service.ts";
import { ReplicatedPods } from "../replicated-pods.ts";

const batchId = "1.parent.0.mails";
const page = create(BatchCallSchema, {
  id: batchId,
  page: { jobs: [{ options: { kind: "mail" } }, {}], next: "a" },
});
const look = create(BatchCallSchema, { id: batchId });
const checkpoint = Uint8Array.of(7);

describe.each(["backup", "forwarder"] as const)("at the %s", (role) => {
  test("a page, a pause and the options of an add outlive the primary", async () => {
    const pods = await ReplicatedPods.start();
    const pod = pods.role(role);
    await pods.value(pod.work.batch("echo", page));
    await pods.work();
    const options = { kind: "own", uniqueKey: "u", keepExisting: true };
    const id = await pods.add(pod, options);
    const paused = await pods.value(pod.work.setPaused("echo", true));
    await pods.kill(pods.role("primary"));
    const counts = { pages: 1, cursor: "a", open: 1, done: 1 };
    expect(await pods.value(pod.work.batch("echo", page))).toMatchObject(counts);
    expect(await pods.add(pod, { ...options, delayMs: 600_000 })).toBe(id);
    const { jobs } = await pods.value(pod.work.jobs("echo", { filter: {}, limit: 9 }));
    expect(jobs).toMatchObject([
      { kind: "mail", batch: batchId },
      { batch: batchId },
      { kind: "own", state: "ready" },
    ]);
    const resumed = await pods.value(pod.work.setPaused("echo", false));
    expect([paused, resumed]).toEqual([true, true]);
  });
});

test.each<[string, Settlement]>([
  ["delayed", { kind: "release", reason: "", delayMs: 600_000 }],
  ["dead", { kind: "reject", error: { code: "BAD", message: "", retryable: false, details: "" } }],
  ["done", { kind: "complete", result: new Uint8Array() }],
])("any pod finds the batches of a parent that is %s, after a failover", async (state, end) => {
  const pods = await ReplicatedPods.start();
  const pod = pods.role("forwarder");
  const worker = await pods.worker();
  const id = await pods.add(pod);
  const { lease } = await pods.cluster.pull(worker, "echo");
  const steps = [{ name: "send", batch: { demand: "mails", id: batchId, pages: 1 } }];
  const save = { kind: "save", checkpoint: Buffer.from(JSON.stringify({ steps })) } as const;
  for (const it of [save, end]) await pods.value(worker.node.capabilities.settle(lease, it));
  await pods.kill(pods.role("primary"));
  const job = await pods.value(pod.work.job(id));
  expect([job.state, job.batches]).toEqual([
    state,
    [{ name: "send", demand: "mails", id: batchId }],
  ]);
});

test("neither a save nor a look is answered before the backup has confirmed it", async () => {
  const pods = await ReplicatedPods.start();
  const primary = pods.role("primary");
  const backup = pods.role("backup");
  const worker = await pods.worker();
  await pods.add(primary);
  const { lease } = await pods.cluster.pull(worker, "echo");
  pods.cutOff(backup);
  const saved = worker.node.capabilities.settle(lease, { kind: "save", checkpoint });
  const calls = [saved, primary.work.batch("echo", look)];
  const timeUp = pods.cluster.time.elapse(500).then(() => "none");
  expect(await Promise.race([...calls, timeUp])).toBe("none");
  pods.cutOff(backup, "heal");
  expect(await pods.code(saved)).toBe("ok");
  await pods.kill(pods.role("primary"));
  await pods.value(worker.node.capabilities.settle(lease, { kind: "release", reason: "" }));
  expect([...((await pods.cluster.pull(worker, "echo")).checkpoint ?? [])]).toEqual([7]);
});
