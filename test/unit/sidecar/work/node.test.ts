import { create } from "@bufbuild/protobuf";
import { describe, expect, it } from "vitest";
import { DemandSummarySchema } from "../../../../proto/gen/spillway/discovery/v1/announcement_pb.ts";
import { routeHash } from "../../../../sidecar/peers/signed-announcement.ts";
import { type ClusterNode, NodeCluster } from "../../../support/node-cluster.ts";

const demand = { name: "echo" };
const capability = { name: "echo" };
const address = { nodeId: "producer", endpoints: [{ host: "producer", port: 17_077 }] };
const summary = create(DemandSummarySchema, {
  routeHash: routeHash("test", "echo.v1.Ask", "echo.v1.Answer"),
  name: "echo",
  desiredProviders: 1,
  maxProviders: 10,
});

async function pair() {
  const cluster = new NodeCluster();
  const producer = await cluster.start("producer", { demands: [demand] });
  const worker = await cluster.start("worker", {
    capabilities: [capability],
    peers: ["producer"],
  });
  return { cluster, producer, worker };
}

function workersOf({ node }: ClusterNode): string[] {
  return node.demands.demands().flatMap(({ workers }) => workers.map(({ id }) => id));
}

function sourcesOf({ node }: ClusterNode): (readonly string[])[] {
  return node.neighbourhood.neighbours().map(({ sources }) => sources);
}

const result = new Uint8Array([0x10, 0x05]);

describe("a node", () => {
  it("delivers a job to a statically configured peer, and gets its result", async () => {
    const { cluster, producer, worker } = await pair();
    const id = await cluster.add(producer, "echo", { request: new Uint8Array([0x10, 0x07]) });
    const job = await cluster.pull(worker, "echo");
    expect(job.id).toBe(id);
    expect([...job.request]).toEqual([0x10, 0x07]);
    const settled = await cluster.after(
      worker.node.capabilities.settle(job.lease, { kind: "complete", result }),
      1_000,
    );
    expect(settled).toEqual({ ok: true, value: { state: "done", cancelled: false } });
    const view = producer.node.demands.job(id);
    expect(view.ok && view.value.outcome).toEqual({ run: 1, kind: "result", result });
    expect(view.ok && view.value.worker).toBe("worker");
  });

  it("delivers a job to a peer known only from the operator, with or without its demands", async () => {
    const demands = [summary];
    for (const told of [{}, { demands, incarnation: 1 }]) {
      const cluster = new NodeCluster();
      const producer = await cluster.start("producer", { demands: [demand] });
      const worker = await cluster.start("worker", { capabilities: [capability] });
      worker.node.configureControlPeers([{ ...address, ...told }]);
      const id = await cluster.add(producer, "echo");
      const job = await cluster.pull(worker, "echo");
      expect(job.id).toBe(id);
      expect(sourcesOf(worker)[0]).toContain("control");
    }
  });

  it("does not dial a peer of the operator whose demands it cannot serve", async () => {
    const cluster = new NodeCluster();
    await cluster.start("producer", { demands: [demand] });
    const worker = await cluster.start("worker", { capabilities: [capability] });
    const other = create(DemandSummarySchema, { ...summary, routeHash: 1n });
    worker.node.configureControlPeers([{ ...address, demands: [other], incarnation: 1 }]);
    await cluster.time.elapse(5_000);
    expect(worker.node.neighbourhood.connections()).toEqual([]);
  });

  it("retains a peer that one source drops while another still lists it", async () => {
    const { cluster, worker } = await pair();
    worker.node.configureControlPeers([address]);
    await cluster.time.elapse(100);
    expect(sourcesOf(worker)).toEqual([["session", "control", "static"]]);
    worker.configure({ capabilities: [capability], peers: [] });
    expect(sourcesOf(worker)).toEqual([["session", "control"]]);
    worker.node.configureControlPeers([]);
    expect(sourcesOf(worker)).toEqual([["session"]]);
  });

  it("serves a demand whose messages have an extra field, also during its rollout", async () => {
    const { cluster, producer, worker } = await pair();
    const spec = { capabilities: [{ ...capability, concurrency: 2 }], peers: ["producer"] };
    worker.configure(spec);
    await cluster.add(producer, "echo");
    const held = await cluster.pull(worker, "echo");
    producer.configure({ demands: [{ ...demand, version: 3 }] });
    await cluster.add(producer, "echo");
    const next = await cluster.pull(worker, "echo");
    for (const { lease } of [held, next]) {
      const settled = worker.node.capabilities.settle(lease, { kind: "complete", result });
      expect(await cluster.after(settled, 1_000)).toMatchObject({ value: { state: "done" } });
    }
    worker.configure({ ...spec, capabilities: [{ ...capability, version: 3 }] });
    await cluster.add(producer, "echo");
    await cluster.pull(worker, "echo");
    expect(producer.node.demands.demands()[0]?.counts).toMatchObject({ done: 2, running: 1 });
  });

  it("reports each peer with an incompatible contract once, on both sides", async () => {
    const cluster = new NodeCluster();
    await cluster.start("producer", { demands: [demand] });
    const capabilities = [{ ...capability, version: 2 as const }];
    await cluster.start("worker", { capabilities, peers: ["producer"] });
    await cluster.time.elapse(100_000);
    const both = { demand: "echo", capability: "echo" };
    const reason = expect.stringMatching(/size \(2\) is uint32 in the demand, uint64 in the cap/);
    expect(cluster.incompatible).toEqual([
      { nodeId: "producer", own: "demand", ...both, peer: "worker", reason },
      { nodeId: "worker", own: "capability", ...both, peer: "producer", reason },
    ]);
  });

  it("works for itself when it holds both the demand and the capability", async () => {
    const cluster = new NodeCluster();
    const both = await cluster.start("both", { demands: [demand], capabilities: [capability] });
    const id = await cluster.add(both, "echo");
    const job = await cluster.pull(both, "echo");
    expect(job.id).toBe(id);
    await cluster.after(
      both.node.capabilities.settle(job.lease, { kind: "complete", result }),
      1_000,
    );
    const view = both.node.demands.job(id);
    expect(view.ok && view.value.state).toBe("done");
  });

  it.each([0, 10])(
    "returns outcomes to all waiting callers when %i outcomes are retained",
    async (kept) => {
      const cluster = new NodeCluster();
      const producer = await cluster.start("producer", {
        demands: [{ ...demand, retainedJobs: kept }],
      });
      const worker = await cluster.start("worker", {
        capabilities: [{ ...capability, concurrency: 100 }],
        peers: ["producer"],
        // All results in one chunk, taken by the queue in turns of 32.
        maxInputsPerTick: 1_024,
      });
      const count = 100;
      const ids: string[] = [];
      while (ids.length < count) ids.push(await cluster.add(producer, "echo"));
      const waits = ids.map((id) => producer.node.demands.waitForJob(id, 60_000));
      const leases: string[] = [];
      while (leases.length < count) leases.push((await cluster.pull(worker, "echo")).lease);
      const verb = { kind: "complete", result } as const;
      const settled = leases.map((lease) => worker.node.capabilities.settle(lease, verb));
      await cluster.after(Promise.all(settled), 1_000);
      for (const view of await Promise.all(waits)) {
        expect(view).toMatchObject({ ok: true, value: { state: "done" } });
      }
    },
  );

  it("retains a lease across a reconnect of the same incarnation", async () => {
    const { cluster, producer, worker } = await pair();
    const id = await cluster.add(producer, "echo");
    const presence = worker.node.capabilities.openPresence("echo");
    if (!presence.ok) throw new Error("no presence");
    const job = await cluster.pull(worker, "echo", presence.value.id);
    cluster.network.cut("producer", "worker");
    await cluster.time.elapse(2_000);
    expect(workersOf(producer)).toEqual(["worker"]);
    const settled = await cluster.after(
      worker.node.capabilities.settle(job.lease, { kind: "complete", result }),
      5_000,
    );
    expect(settled.ok).toBe(true);
    const view = producer.node.demands.job(id);
    expect(view.ok && view.value).toMatchObject({ acquired: 1, failed: 0 });
  });

  it("redelivers a job at once to a restarted worker, and counts the attempt", async () => {
    const { cluster, producer, worker } = await pair();
    const id = await cluster.add(producer, "echo");
    await cluster.pull(worker, "echo");
    // Until STARTED has arrived the job counts as never started.
    await cluster.time.elapse(5);
    await worker.kill();
    const again = await cluster.start("worker", {
      capabilities: [capability],
      peers: ["producer"],
    });
    // Far less than the lease of 15 s: the newer incarnation ends the older one's leases.
    const job = await cluster.pull(again, "echo");
    expect(job.id).toBe(id);
    expect(job.attempt).toBe(2);
  });

  it("applies added and removed demands at runtime", async () => {
    const { cluster, producer, worker } = await pair();
    producer.configure({ demands: [demand, { name: "second" }] });
    const id = await cluster.add(producer, "second");
    expect((await cluster.pull(worker, "echo")).id).toBe(id);
    producer.configure({ demands: [{ name: "second" }] });
    expect(producer.node.demands.demand("echo").ok).toBe(false);
  });

  it("leaves running work alone when a configuration is applied again", async () => {
    const { cluster, producer, worker } = await pair();
    const id = await cluster.add(producer, "echo");
    const job = await cluster.pull(worker, "echo");
    const spec = { capabilities: [capability], peers: ["producer"] };
    worker.configure(spec);
    producer.configure({ demands: [demand] });
    worker.configure({ ...spec, capabilities: [{ name: "echo", concurrency: 3 }] });
    await cluster.time.elapse(500);
    const settled = await cluster.after(
      worker.node.capabilities.settle(job.lease, { kind: "complete", result }),
      2_000,
    );
    expect(settled.ok).toBe(true);
    const view = producer.node.demands.job(id);
    expect(view.ok && view.value).toMatchObject({ acquired: 1, failed: 0 });
  });

  it("validates results against the currently applied contract", async () => {
    const { cluster, producer, worker } = await pair();
    const changed = { request: "echo.v1.Ask", response: "echo.v1.Ask" };
    producer.configure({ demands: [{ ...demand, ...changed }] });
    worker.configure({ capabilities: [{ ...capability, ...changed }], peers: ["producer"] });
    const id = await cluster.add(producer, "echo");
    const job = await cluster.pull(worker, "echo");
    await cluster.after(
      worker.node.capabilities.settle(job.lease, { kind: "complete", result }),
      2_000,
    );
    const view = producer.node.demands.job(id);
    expect(view.ok && view.value.state).toBe("done");
  });

  it("applies a configuration atomically", async () => {
    const { cluster, producer } = await pair();
    const id = await cluster.add(producer, "echo");
    const bad = { name: "bad", request: "echo.v1.Nothing" };
    expect(() => producer.configure({ demands: [{ name: "other" }, bad] })).toThrow(
      expect.objectContaining({ code: "CONTRACT_UNRESOLVED" }),
    );
    expect(producer.node.demands.job(id).ok).toBe(true);
    expect(producer.node.demands.demand("other").ok).toBe(false);
  });

  it("redials when a connection closes in the tick in which it opened", async () => {
    const { cluster, producer, worker } = await pair();
    await cluster.time.elapse(500);
    for (let round = 0; round < 20; round += 1) {
      cluster.network.cut("producer", "worker");
      await cluster.time.elapse(round * 7);
    }
    await cluster.time.elapse(15_000);
    expect(workersOf(producer)).toEqual(["worker"]);
    expect(worker.node.neighbourhood.views()[0]?.connected).toBe(true);
  });

  it("notifies listeners when a lease is cancelled", async () => {
    const { cluster, producer, worker } = await pair();
    const id = await cluster.add(producer, "echo");
    const job = await cluster.pull(worker, "echo");
    const reasons: string[] = [];
    worker.node.capabilities.onLeaseEnded(job.lease, (reason) => reasons.push(reason));
    const cancelled = await cluster.after(producer.work.cancel(id), 1_000);
    expect(cancelled.ok && cancelled.value.state).toBe("cancelled");
    await cluster.time.elapse(50);
    expect(reasons).toHaveLength(1);
    const late: string[] = [];
    worker.node.capabilities.onLeaseEnded(job.lease, (reason) => late.push(reason));
    expect(late).toEqual(reasons);
  });

  it("refuses new jobs and finishes held ones while it drains", async () => {
    const { cluster, producer, worker } = await pair();
    const id = await cluster.add(producer, "echo");
    const job = await cluster.pull(worker, "echo");
    const drained = Promise.all([producer.node.drain(), worker.node.drain()]);
    const refused = await producer.work.add("echo", new Uint8Array(), {});
    expect(!refused.ok && refused.refusal.code).toBe("DRAINING");
    await cluster.after(
      worker.node.capabilities.settle(job.lease, { kind: "complete", result }),
      1_000,
    );
    await cluster.after(drained, 1_000);
    const view = producer.node.demands.job(id);
    expect(view.ok && view.value.state).toBe("done");
  });

  it("accepts jobs from its own application while the pod terminates", async () => {
    const { cluster, producer, worker } = await pair();
    await producer.node.capabilities.drain();
    const id = await cluster.add(producer, "echo");
    expect((await cluster.pull(worker, "echo")).id).toBe(id);
  });

  it("leaves no timer behind when it closes", async () => {
    const { cluster, producer, worker } = await pair();
    await cluster.time.elapse(1_000);
    expect(cluster.time.timerCount).toBeGreaterThan(0);
    for (const { node } of [worker, producer]) node.close("the test ends");
    await worker.kill();
    await producer.kill();
    await cluster.time.elapse(10_000);
    expect(cluster.time.timerCount).toBe(0);
  });
});
