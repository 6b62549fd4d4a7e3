/** Complete nodes on fake time: a queue with ten jobs, and workers with four slots. */
import { expect, test, vi } from "vitest";
import { workStatus } from "../../../../cli/inspect/index.ts";
import { ReleaseCause } from "../../../../proto/gen/spillway/work/v1/work_pb.ts";
import { createWorkService } from "../../../../sidecar/work/create-work-service.ts";
import type { AddOptions, Settlement } from "../../../../sidecar/work/service/work-service.ts";
import { decodeToDemand } from "../../../../sidecar/work/wire/work-messages.ts";
import { withFacts } from "../message-facts.ts";
import { type ClusterNode, NodeCluster } from "../../../support/node-cluster.ts";

interface Program {
  /** It stops pulling when it has got this many jobs. */
  readonly takes?: number;
  /** Without it, jobs run for ever. */
  readonly settlement?: Settlement;
  readonly pauseMs?: number;
  readonly losesCredit?: boolean;
}

async function rig(more: object = {}, options: AddOptions = {}) {
  const cluster = new NodeCluster();
  const { time } = cluster;
  const demand = { name: "echo", more: { lease: { durationMs: 600_000 }, ...more } };
  const queue = await cluster.start("queue", { demands: [demand] });
  const nodes = [queue];
  for (let added = 0; added < 10; added++) await cluster.add(queue, "echo", options);
  const startWorker = async ({
    takes = Infinity,
    settlement,
    pauseMs = 0,
    losesCredit,
  }: Program) => {
    const spec = { capabilities: [{ name: "work", concurrency: 4 }], peers: ["queue"] };
    const worker = await cluster.start(`worker-${nodes.length}`, spec);
    nodes.push(worker);
    if (losesCredit) dropCredit(worker);
    const work = worker.work;
    const pull = async (left: number): Promise<void> => {
      const pulled = await work.pull("work", { max: Math.min(left, 4), waitMs: 5_000 });
      const jobs = pulled.ok ? pulled.value : [];
      for (const { lease } of jobs) if (settlement) void work.settle(lease, settlement);
      if (left > jobs.length) time.after(pauseMs, () => void pull(left - jobs.length));
    };
    void pull(takes);
    await time.elapse(1_000);
  };
  const stallsAfter = async (ms: number) => {
    await time.elapse(ms);
    const { problems } = workStatus(nodes.map(observe), "-n shop");
    return problems.filter(({ code }) => code === "DELIVERY_STALLED").map(({ text }) => text);
  };
  return { startWorker, stallsAfter };
}

function observe({ nodeId, node }: ClusterNode) {
  const work = createWorkService(node);
  const capabilities = work.capabilities().map((it) => ({ ...it, demands: [...it.demands] }));
  const report = { ok: true, demands: work.demands(), capabilities, tiers: [], peers: [] } as const;
  return { name: nodeId, nodeId, report };
}

/** A fault of which neither engine knows. */
function dropCredit({ node }: ClusterNode): void {
  const { channels } = node.neighbourhood;
  vi.spyOn(channels, "sendLazily").mockImplementation((channel, _bytes, encode) => {
    const message = decodeToDemand(encode());
    if (message.ok && message.value.kind.case !== "credit") channels.send(channel, encode);
  });
}

test("jobs that could run beside a free worker are a problem after a minute", async () => {
  const { startWorker, stallsAfter } = await rig();
  await startWorker({});
  await startWorker({ losesCredit: true, pauseMs: 3_000 });
  expect(await stallsAfter(55_000)).toEqual([]);
  expect(await stallsAfter(10_000)).toEqual([withFacts("echo", "worker-2", "has had free slots")]);
  await startWorker({ settlement: { kind: "complete", result: new Uint8Array() } });
  expect(await stallsAfter(1_000)).toEqual([]);
});

const lacksKind = { kind: "release", reason: "", cause: ReleaseCause.UNKNOWN_KIND } as const;

test.each<{ when: string; more?: object; options?: AddOptions; programs?: Program[] }>([
  { when: "all slots are busy" },
  { when: "the program wants no more", programs: [{ takes: 1 }] },
  { when: "the Demand is paused", more: { paused: true } },
  { when: "a rate limit holds them", more: { rateLimit: { demand: { perSecond: 0.001 } } } },
  { when: "their key has a rate limit", more: { rateLimit: { perTenant: { perSecond: 0.001 } } } },
  { when: "maxRunning holds them", more: { maxRunning: { demand: 1 } } },
  { when: "their key has maxRunning", more: { maxRunning: { perTenant: 1 } } },
  { when: "they are ordered", options: { orderingKey: "one" } },
  { when: "they are delayed", options: { delayMs: 600_000 } },
  {
    when: "they have just become ready",
    options: { delayMs: 60_000 },
    programs: [{ losesCredit: true }],
  },
  { when: "the worker lacks their kind", programs: [{ settlement: lacksKind }] },
  { when: "maxProviders keeps the worker out", more: { maxProviders: 1 }, programs: [{}, {}] },
])("waiting jobs are no stall if $when", async ({ more, options, programs = [{}] }) => {
  const { startWorker, stallsAfter } = await rig(more, options);
  for (const program of programs) await startWorker(program);
  expect(await stallsAfter(70_000)).toEqual([]);
});
