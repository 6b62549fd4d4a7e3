/** A queue accepts only what it can hand over. */
import { describe, expect, test } from "vitest";
import { noCharge } from "../../../../../sidecar/work/core/memory-charge.ts";
import { exceedsReserve } from "../../../../../sidecar/work/jobs/memory-pressure.ts";
import { chargeLimit } from "../../../../../sidecar/work/host/memory-ledger.ts";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { NodeCluster } from "../../../../support/node-cluster.ts";
import { type Pod, ReplicatedPods } from "../replicated-pods.ts";

const mib = 1_048_576;
const largeResult = { kind: "complete", result: new Uint8Array(mib) } as const;

describe("with the default limits", () => {
  /** The default session table takes 13 MiB of the container's 576. */
  const limit = chargeLimit({ limitBytes: 563 * mib, heapLimitBytes: 336 * mib });

  function fill(rig: DemandRig, sizeBytes: number) {
    rig.queue.setMemories([{ nodeId: "web-1", limit, others: noCharge }]);
    const request = new Uint8Array(sizeBytes);
    for (;;) {
      rig.effects.length = 0;
      const reply = rig.tryAdd({}, request);
      if (reply?.kind === "refused") return reply.refusal;
    }
  }

  test("a queue takes 100,000 small jobs", () => {
    expect(fill(new DemandRig(), 128)).toMatchObject({ bound: 100_000, value: 100_000 });
  });

  test("it still does when outcomes have filled its memory", () => {
    const rig = new DemandRig({ retention: { maxBytes: 1_024 * mib } });
    rig.queue.setMemories([{ nodeId: "web-1", limit, others: noCharge }]);
    while (!rig.queue.hasDroppedEarly) {
      rig.effects.length = 0;
      rig.cancel(rig.add());
    }
    expect(rig.queue.jobCount).toBeGreaterThan(75_000);
    expect(fill(rig, 128)).toMatchObject({ bound: 100_000, value: 100_000 });
  });

  test("a queue whose 100,000 jobs all die still fits a new backup", () => {
    const rig = new DemandRig();
    fill(rig, 128);
    const worker = rig.worker("worker-0");
    const error = { code: "BAD", message: "m".repeat(80), stack: "s".repeat(2_000) };
    for (let count = 0; count < 100_000; count++) {
      rig.effects.length = 0;
      worker.credit(1);
      worker.send({ case: "reject", value: { lease: worker.lease(), error } });
    }
    expect(rig.queue.report(0).counts.dead).toBe(100_000);
    const backup = { nodeId: "web-2", limit, others: noCharge };
    expect(exceedsReserve(rig.queue.charge, backup, "open")).toBe(false);
  });

  test("a queue takes 256 MiB of large jobs", () => {
    expect(fill(new DemandRig(), 100_000)).toMatchObject({ bound: 256 * mib });
  });

  test("a queue refuses small jobs while twice their heap still fits", () => {
    const rig = new DemandRig({ queue: { maxJobs: 1_000_000 } });
    expect(fill(rig, 128)).toMatchObject({ code: "QUEUE_FULL", bound: limit.heapBytes });
    expect(rig.queue.openJobs).toBeLessThan(130_000);
  });
});

/** Queues get an eighth of such small limits. */
function limitTo(totalMib: number, ...pods: readonly Pick<Pod, "memory">[]): void {
  for (const { memory } of pods)
    memory.limits = { ...memory.limits, limitBytes: 8 * totalMib * mib };
}

/** Adds jobs of 1 MiB until one is refused. */
async function fillUp(pods: ReplicatedPods, at: Pod) {
  for (let added = 0; ; added++) {
    const result = await pods.response(at.work.add("echo", new Uint8Array(mib), {}));
    if (!result.ok) return { added, refusal: result.refusal };
  }
}

const openJobs = (pods: ReplicatedPods) =>
  pods.role("primary").node.demands.hosts.get("echo")?.queue.openJobs;

describe("a replicated queue", () => {
  test.each(["primary", "backup"] as const)("refuses what its %s cannot hold", async (role) => {
    const pods = await ReplicatedPods.start();
    limitTo(4, pods.role(role));
    const { added, refusal } = await fillUp(pods, pods.role("forwarder"));
    expect(added).toBe(3);
    const detail = expect.stringContaining(`${role} ${pods.role(role).nodeId}`);
    expect(refusal).toMatchObject({ code: "QUEUE_FULL", bound: 4 * mib, detail });
    expect(refusal.value).toBeGreaterThan(4 * mib);
  });

  test("that is full survives a kill and a stop, with pods of the same limit", async () => {
    const pods = await ReplicatedPods.start(3);
    limitTo(4, ...pods.all);
    const { added } = await fillUp(pods, pods.role("forwarder"));
    await pods.kill(pods.role("primary"));
    await pods.cluster.time.elapse(2_000);
    await pods.stop(pods.role("primary"));
    await pods.cluster.time.elapse(2_000);
    expect(openJobs(pods)).toBe(added);
  });

  test.each(["small", "critical"])("is declined by a pod whose memory is %s", async (how) => {
    const pods = await ReplicatedPods.start();
    const third = pods.role("forwarder");
    limitTo(4, pods.role("primary"));
    await fillUp(pods, third);
    if (how === "small") limitTo(2, third);
    else third.memory.set("critical");
    await pods.kill(pods.role("backup"));
    await pods.cluster.time.elapse(30_000);
    expect(pods.cluster.authority.termOf("echo")?.backup).toBeUndefined();
    expect(pods.warnings.filter((it) => it.includes("memory-limit"))).toHaveLength(1);
    await pods.add(third);
    limitTo(4, third);
    third.memory.set("high");
    await pods.cluster.time.elapse(15_000);
    expect(pods.role("backup")).toBe(third);
  });

  test("admits an add that waits, once its backup has room", async () => {
    const pods = await ReplicatedPods.start(3, { queue: { overflow: "wait" } });
    limitTo(1, pods.role("backup"));
    const { work } = pods.role("forwarder");
    await pods.add(pods.role("forwarder"));
    const waiting = work.add("echo", new Uint8Array(2 * mib), {});
    await pods.cluster.time.elapse(30_000);
    expect(openJobs(pods)).toBe(1);
    limitTo(4, pods.role("backup"));
    expect(await pods.code(waiting)).toBe("ok");
  });
});

describe("the Demands of a sidecar", () => {
  async function twoDemands() {
    const cluster = new NodeCluster();
    const demands = [{ name: "other", response: "echo.v1.Ask" }, { name: "echo" }];
    const web = await cluster.start("web-0", { demands, capabilities: [{ name: "echo" }] });
    const add = (demand: string, sizeBytes = mib) =>
      cluster.after(web.work.add(demand, new Uint8Array(sizeBytes), {}), 1_000);
    const addDone = async (count: number): Promise<void> => {
      for (let added = 0; added < count; added++) {
        await add("echo", 0);
        const { lease } = await cluster.pull(web, "echo");
        await cluster.after(web.node.capabilities.settle(lease, largeResult), 1_000);
      }
    };
    const done = () => web.node.demands.hosts.get("echo")?.report().counts.done;
    return { web, add, addDone, done };
  }

  test("share one limit, but none is starved", async () => {
    const { web, add } = await twoDemands();
    limitTo(4, web);
    await add("echo", 3 * mib);
    expect(await add("other", 2 * mib)).toMatchObject({ refusal: { bound: 4 * mib } });
    limitTo(1, web);
    expect(await add("other", 100)).toMatchObject({ ok: true });
  });

  test("drop outcomes when the pod is three quarters full, also for an idle Demand", async () => {
    const { web, add, addDone, done } = await twoDemands();
    limitTo(16, web);
    await addDone(11);
    web.memory.set("ok");
    expect(done()).toBe(11);
    await add("other", 4 * mib);
    for (let count = 0; count < 9; count++) web.memory.set("ok");
    expect(done()).toBe(7);
  });

  test("leave outcomes about an eighth of the charge, and refuse adds instead", async () => {
    const { web, add, addDone, done } = await twoDemands();
    limitTo(16, web);
    await addDone(6);
    let added = 0;
    while ((await add("other")).ok) {
      added += 1;
      web.memory.set("ok");
    }
    expect([added, done()]).toEqual([14, 1]);
  });

  test("drop more outcomes when the charge is beyond the reserve", async () => {
    const { web, add, addDone, done } = await twoDemands();
    await addDone(6);
    for (let count = 0; count < 4; count++) await add("other", 3 * mib);
    limitTo(8, web);
    for (let count = 0; count < 9; count++) web.memory.set("ok");
    expect(done()).toBe(0);
  });
});

test("a pod takes a replica whose outcomes do not fit, and the primary evicts them", async () => {
  const pods = await ReplicatedPods.start();
  const third = pods.role("forwarder");
  for (let count = 0; count < 8; count++) {
    await pods.add(third);
    await pods.work(largeResult);
  }
  await pods.add(third);
  limitTo(4, third);
  await pods.kill(pods.role("backup"));
  await pods.cluster.time.elapse(15_000);
  expect(pods.role("backup")).toBe(third);
  expect(pods.role("primary").node.demands.hosts.get("echo")?.report().counts.done).toBe(2);
  expect(openJobs(pods)).toBe(1);
});
