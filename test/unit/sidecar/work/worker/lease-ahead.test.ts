/** Complete nodes on fake time: a queue with a backlog, and workers with one slot. */
import { expect, test } from "vitest";
import { NodeCluster } from "../../../../support/node-cluster.ts";

const complete = { kind: "complete", result: new Uint8Array() } as const;
const tenant = { tenant: "ann" };
const error = { code: "TOO_MANY_REQUESTS", message: "", retryable: true, details: "" };
const hold = { kind: "fail", error, pauseTenantMs: 60_000 } as const;

async function rig(count: number, more: object = {}) {
  const cluster = new NodeCluster();
  const { time } = cluster;
  const queue = await cluster.start("queue", { demands: [{ name: "echo", more }] });
  const ids: string[] = [];
  for (let added = 0; added < count; added++) ids.push(await cluster.add(queue, "echo", tenant));
  const starts: { worker: string; attempt: number; atMs: number }[] = [];
  const seen = { mostLeased: 0, mostRunning: 0 };
  /** Its program always pulls for more than its slot. @param runMs of its nth job. */
  const startWorker = async (worker: string, runMs: (nth: number) => number, holdsAt = NaN) => {
    const spec = { capabilities: [{ name: "work", concurrency: 1 }], peers: ["queue"] };
    const work = (await cluster.start(worker, spec)).work;
    let nth = 0;
    let running = 0;
    const pull = async (): Promise<void> => {
      const pulled = await work.pull("work", { max: 10, waitMs: 60_000 });
      for (const { lease, attempt } of pulled.ok ? pulled.value : []) {
        starts.push({ worker, attempt, atMs: time.nowMs() });
        const demand = queue.node.demands.demand("echo");
        seen.mostLeased = Math.max(seen.mostLeased, demand.ok ? demand.value.counts.running : 0);
        seen.mostRunning = Math.max(seen.mostRunning, ++running);
        const action = ++nth === holdsAt ? hold : complete;
        time.after(runMs(nth), () => {
          running -= 1;
          void work.settle(lease, action);
        });
      }
      if (pulled.ok) void pull();
    };
    void pull();
  };
  const spanMs = (): number => (starts.at(-1)?.atMs ?? NaN) - (starts[0]?.atMs ?? NaN);
  const jobs = () => Promise.all(ids.map((it) => queue.work.job(it)));
  return { time, starts, seen, startWorker, spanMs, jobs };
}

test("a worker with short jobs does not wait for the queue, and runs one in each slot", async () => {
  const { time, starts, seen, startWorker, spanMs } = await rig(100);
  await startWorker("worker", () => 1);
  await time.elapse(3_000);
  expect(starts).toHaveLength(100);
  // With a round trip to the queue after each job, they would take 360 ms.
  expect(spanMs()).toBeLessThan(150);
  expect(seen.mostRunning).toBe(1);
});

test.each([
  { runsMs: [12] },
  { runsMs: [39] },
  { runsMs: [4, 12, 2, 30, 7, 1, 18, 5, 45, 9] },
  // A job that waits behind the longest is given back.
  { runsMs: [4, 12, 2, 30, 7, 1, 18, 5, 80, 9] },
])("a slot hardly waits between jobs of $runsMs ms, and each runs once", async ({ runsMs }) => {
  const { time, starts, startWorker, spanMs } = await rig(101);
  await startWorker("worker", (nth) => runsMs[nth % runsMs.length] ?? 0);
  await time.elapse(8_000);
  expect(starts.map(({ attempt }) => attempt)).toEqual(Array(101).fill(1));
  const workMs = (100 * runsMs.reduce((sum, it) => sum + it)) / runsMs.length;
  // A round trip after each job would add 260 ms.
  expect(spanMs() - workMs).toBeLessThan(130);
});

test.each([
  { when: "jobs take longer than 40 ms", runMs: 41, more: {} },
  { when: "the Demand has maxRunning", runMs: 1, more: { maxRunning: { demand: 50 } } },
  { when: "it has a percentage", runMs: 1, more: { maxRunning: { perTenant: "100%" as const } } },
  {
    when: "the Demand has a rate limit",
    runMs: 1,
    more: { rateLimit: { demand: { perSecond: 1_000 } } },
  },
])("nothing is leased ahead when $when", async ({ runMs, more }) => {
  const { time, starts, seen, startWorker } = await rig(30, more);
  await startWorker("worker", () => runMs);
  await time.elapse(3_000);
  expect(starts).toHaveLength(30);
  expect(seen.mostLeased).toBe(1);
});

test("no job that was leased ahead starts after its worker has held the tenant", async () => {
  const { time, starts, seen, startWorker } = await rig(100);
  await startWorker("worker", () => 1, 30);
  await time.elapse(3_000);
  expect(seen.mostLeased).toBeGreaterThan(5);
  expect(starts).toHaveLength(30);
});

test("a worker that turns slow keeps no job from an idle one, and costs none an attempt", async () => {
  const { time, starts, seen, startWorker, spanMs, jobs } = await rig(40);
  await startWorker("slow", (nth) => (nth < 20 ? 1 : 10_000));
  await startWorker("idle", () => 12);
  await time.elapse(3_000);
  const slowAtMs = starts.findLast(({ worker }) => worker === "slow")?.atMs ?? NaN;
  const later = starts.filter(({ atMs }) => atMs > slowAtMs);
  expect(seen.mostLeased).toBeGreaterThan(5);
  expect(starts.filter(({ worker }) => worker === "slow")).toHaveLength(20);
  expect(starts.map(({ attempt }) => attempt)).toEqual(Array(40).fill(1));
  expect(await jobs()).toMatchObject(Array(40).fill({ value: { acquired: 1 } }));
  expect(spanMs()).toBeLessThan(1_000);
  // Each start follows the last after its run and a round trip, or when the jobs come back.
  const gapsMs = later.slice(1).map(({ atMs }, at) => atMs - (later[at]?.atMs ?? NaN));
  expect(Math.max(...gapsMs)).toBeLessThan(55);
});
