import { expect, test } from "vitest";
import type { AddOptions } from "../../../../../sidecar/work/core/add-options.ts";
import { type Pod, ReplicatedPods } from "../replicated-pods.ts";

const tenant = "erased";

async function addMany(
  pods: ReplicatedPods,
  pod: Pod,
  count: number,
  options: (index: number) => AddOptions,
) {
  const adds = Array.from({ length: count }, (_, index) =>
    pod.work.add("echo", new Uint8Array(), options(index), { withoutOutcome: true }),
  );
  await pods.response(Promise.all(adds));
}

/** @returns the cursor of the next slice. */
async function eraseSlice(pods: ReplicatedPods, pod: Pod, cursor?: string) {
  const bulk = { action: "erase", filter: { tenant }, cursor } as const;
  return (await pods.value(pod.work.bulk("echo", bulk))).next;
}

async function eraseRest(pods: ReplicatedPods, pod: Pod, from?: string): Promise<void> {
  let cursor = await eraseSlice(pods, pod, from);
  while (cursor !== undefined) cursor = await eraseSlice(pods, pod, cursor);
}

/** All that the primary would give to its successor. */
function recordsAt({ node }: Pod): string {
  const queue = node.demands.hosts.get("echo")?.queue;
  const records = queue?.sequences().map((it) => queue.record(it, 0));
  return JSON.stringify(records, (_, it) => (typeof it === "bigint" ? String(it) : it));
}

test("an erasure goes on after a failover, starts no job meanwhile, and refuses late adds", async () => {
  const pods = await ReplicatedPods.start();
  const pod = pods.role("forwarder");
  await addMany(pods, pod, 1_500, () => ({ tenant }));
  const other = await pods.add(pod, { tenant: "other", priority: 0 });
  const cursor = await eraseSlice(pods, pod);
  await pods.kill(pods.role("primary"));
  await expect(pods.add(pod, { tenant })).rejects.toThrow("TENANT_ERASED");
  expect(await pods.work()).toBe(other);
  await pods.cluster.time.elapse(1_000);
  const { counts } = await pods.value(pod.work.bulk("echo", { action: "count", filter: {} }));
  expect(counts).toMatchObject({ ready: 500, running: 0 });
  await eraseRest(pods, pod, cursor);
  expect(await pods.value(pod.work.job(other))).toMatchObject({ state: "done" });
  expect(recordsAt(pods.role("primary"))).not.toContain(tenant);
});

test("an erasure deletes more keys than fit into its slices, and no other tenant's", async () => {
  const pods = await ReplicatedPods.start(1, { retention: { maxJobs: 0 } });
  const pod = pods.role("primary");
  await addMany(pods, pod, 2_501, (index) => ({
    tenant: index === 0 ? "other" : tenant,
    idempotencyKey: String(index),
    deadlineMs: 1,
  }));
  await pods.cluster.time.elapse(5_000);
  await eraseRest(pods, pod);
  expect(pod.node.demands.hosts.get("echo")?.report().keyRoom?.count).toBe(1);
});

test("an add that is repeated after an erasure brings nothing back", async () => {
  const pods = await ReplicatedPods.start();
  const pod = pods.role("forwarder");
  const origin = { producerId: "p", number: 1, confirmedThrough: 0, isRepeat: false };
  const id = await pods.add(pod, { tenant, origin });
  await eraseRest(pods, pod);
  await pods.kill(pods.role("primary"));
  expect(await pods.add(pod, { tenant, origin: { ...origin, isRepeat: true } })).toBe(id);
  expect(recordsAt(pods.role("primary"))).not.toContain(tenant);
});
