import { describe, expect, test } from "vitest";
import { NodeCluster } from "../../../../support/node-cluster.ts";

/** One node with the demand and a capability of one slot; it works on the first of two jobs. */
async function busy() {
  const cluster = new NodeCluster();
  const both = await cluster.start("both", {
    demands: [{ name: "echo" }],
    capabilities: [{ name: "echo", concurrency: 1 }],
  });
  const { capabilities } = both.node;
  const first = await cluster.add(both, "echo");
  const second = await cluster.add(both, "echo");
  const opened = capabilities.openPresence("echo");
  if (!opened.ok) throw new Error(opened.refusal.detail);
  const presence = opened.value.id;
  const job = await cluster.pull(both, "echo", presence);
  expect(job.id).toBe(first);
  const pull = () => capabilities.pull("echo", { max: 1, waitMs: 30_000, presence });
  return { cluster, both, capabilities, work: both.work, job, second, pull };
}

describe("the slot of a cancelled job", () => {
  test("stays occupied until the application releases the job", async () => {
    const { cluster, capabilities, work, job, second, pull } = await busy();
    await cluster.after(work.cancel(job.id), 1_000);
    const pulled = pull();
    await cluster.time.elapse(1_000);
    expect(capabilities.capabilities()).toMatchObject([{ running: 1, slots: 1 }]);
    const release = { kind: "release", reason: "stopped" } as const;
    const settled = await cluster.after(capabilities.settle(job.lease, release), 100);
    expect(settled).toMatchObject({ ok: false, refusal: { code: "STALE_LEASE" } });
    expect(await cluster.after(pulled, 100)).toMatchObject({ value: [{ id: second }] });
  });

  test("is not freed by a heartbeat, which reports the cancellation", async () => {
    const { cluster, capabilities, work, job } = await busy();
    await cluster.after(work.cancel(job.id), 1_000);
    const beat = await cluster.after(capabilities.settle(job.lease, { kind: "heartbeat" }), 100);
    expect(beat).toMatchObject({ ok: true, value: { cancelled: true } });
    expect(capabilities.capabilities()).toMatchObject([{ running: 1 }]);
  });
});
