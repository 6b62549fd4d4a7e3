/** Large messages of one channel do no harm to others of the same connection. */
import { expect, test } from "vitest";
import { NodeCluster } from "../../../support/node-cluster.ts";

/** An `Answer` with a body of 15 MiB. */
const result = new Uint8Array(5 + 15 * 1_048_576);
result.set([0x0a, 0x80, 0x80, 0xc0, 0x07]);

const small = { name: "small", concurrency: 400 };
const large = { name: "large", concurrency: 4 };

/** A producer, and a worker that holds so many jobs of each queue. */
async function rig(delayMs: number, held: { readonly small: number; readonly large: number }) {
  const cluster = new NodeCluster();
  cluster.delayMs = delayMs;
  const producer = await cluster.start("producer", { demands: [small, large] });
  const capabilities = [small, large];
  const worker = await cluster.start("worker", { capabilities, peers: ["producer"] });
  const take = async (name: "small" | "large"): Promise<readonly string[]> => {
    const opened = worker.node.capabilities.openPresence(name);
    if (!opened.ok) throw new Error(opened.refusal.detail);
    const presence = opened.value.id;
    for (let count = 0; count < held[name]; count++) await cluster.add(producer, name);
    const leases: string[] = [];
    while (leases.length < held[name]) {
      const options = { max: held[name] - leases.length, waitMs: 5_000, presence };
      const pulled = worker.node.capabilities.pull(name, options);
      const jobs = await cluster.after(pulled, 6_000);
      if (jobs.ok) leases.push(...jobs.value.map(({ lease }) => lease));
    }
    return leases;
  };
  return { cluster, producer, worker, leases: [await take("small"), await take("large")] };
}

test("hundreds of leases are renewed while large results of another worker wait", async () => {
  const { cluster, worker, leases } = await rig(200, { small: 400, large: 2 });
  const { capabilities } = worker.node;
  const ended: string[] = [];
  for (const lease of leases[0] ?? []) {
    capabilities.onLeaseEnded(lease, (reason) => ended.push(reason));
  }
  const settled = (leases[1] ?? []).map((lease) =>
    capabilities.settle(lease, { kind: "complete", result }),
  );
  const beganMs = cluster.time.nowMs();
  for (const each of settled) expect(await cluster.after(each, 60_000)).toMatchObject({ ok: true });
  expect(cluster.time.nowMs() - beganMs).toBeGreaterThan(15_000);
  expect(ended).toEqual([]);
});

test("removing a worker while its results are queued does not close the connection", async () => {
  const { cluster, producer, worker, leases } = await rig(1, { small: 0, large: 4 });
  const [session] = worker.node.neighbourhood.connections();
  for (const lease of leases[1] ?? []) {
    void worker.node.capabilities.settle(lease, { kind: "complete", result });
  }
  const done = (): number => {
    const demand = producer.node.demands.demand("large");
    return demand.ok ? demand.value.counts.done : 0;
  };
  await cluster.time.until(() => done() === 1, 5_000, "the first result");
  worker.configure({ capabilities: [small], peers: ["producer"] });
  await cluster.time.until(() => done() === 4, 5_000, "the other results");
  expect(worker.node.neighbourhood.connections()).toEqual([session]);
});
