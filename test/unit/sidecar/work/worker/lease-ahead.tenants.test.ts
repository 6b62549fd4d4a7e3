/** Complete nodes on fake time: floods of jobs of 3 to 17 ms, and a worker with 8 slots. */
import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { ChangeTenantSchema } from "../../../../../proto/gen/spillway/app/v1/work_pb.ts";
import { NodeCluster } from "../../../../support/node-cluster.ts";
import { SeededRandom } from "../../../../support/seeded-random.ts";

const complete = { kind: "complete", result: new Uint8Array() } as const;

async function rig(names = ["echo"]) {
  const cluster = new NodeCluster();
  const { time } = cluster;
  const random = new SeededRandom(1);
  const queue = await cluster.start("queue", { demands: names.map((name) => ({ name })) });
  const starts: { id: string; tenant: string | undefined; atMs: number }[] = [];
  const add = (options: object, demand = "echo") => cluster.add(queue, demand, options);
  const flood = async (count: number, options: object) => {
    for (let added = 0; added < count; added++) await add(options);
  };
  const startWorker = async () => {
    const spec = { capabilities: [{ name: "work", concurrency: 8 }], peers: ["queue"] };
    const { work } = await cluster.start("worker", spec);
    const pull = async (): Promise<void> => {
      const pulled = await work.pull("work", { max: 8, waitMs: 60_000 });
      for (const { id, lease, tenant } of pulled.ok ? pulled.value : []) {
        starts.push({ id, tenant, atMs: time.nowMs() });
        time.after(random.integer(3, 17), () => void work.settle(lease, complete));
      }
      if (pulled.ok) void pull();
    };
    void pull();
    while (starts.length < 100) await time.elapse(10);
  };
  /** The median number of other jobs that start between an add and the start of its job. */
  const medianPassed = async (options: object, demand?: string) => {
    const counts: number[] = [];
    for (let added = 0; added < 15; added++) {
      const before = starts.length;
      const id = await add(options, demand);
      await time.elapse(40);
      expect(starts.map((it) => it.id)).toContain(id);
      counts.push(starts.findIndex((it) => it.id === id) - before);
    }
    expect(starts.at(-1)?.atMs).toBeGreaterThan(time.nowMs() - 10);
    return counts.sort((one, other) => one - other)[7];
  };
  return { time, queue, starts, flood, startWorker, medianPassed };
}

test.each([
  { job: "a small tenant's job", options: { tenant: "small" } },
  { job: "a job without a tenant", options: {} },
  { job: "an urgent job of the same tenant", options: { tenant: "large", priority: 10 } },
  { job: "a job of another Demand", options: {}, demand: "other" },
])("$job does not wait behind a flood's parked jobs", async ({ options, demand }) => {
  const { flood, startWorker, medianPassed } = await rig(demand ? ["echo", demand] : ["echo"]);
  await flood(900, { tenant: "large" });
  await startWorker();
  // Eight jobs are leased ahead.
  expect(await medianPassed(options, demand)).toBeLessThanOrEqual(2);
});

test("tenants with backlogs keep their weights while jobs are leased ahead", async () => {
  const { time, queue, starts, flood, startWorker } = await rig();
  const kind = { case: "configure", value: { weight: 3 } } as const;
  const value = create(ChangeTenantSchema, { name: "heavy", kind });
  await queue.work.call({ demand: "echo", case: "changeTenant", value });
  await flood(700, { tenant: "heavy" });
  await flood(300, { tenant: "light" });
  await startWorker();
  await time.elapse(800);
  const later = starts.slice(100, 700);
  expect(later).toHaveLength(600);
  expect(later.filter(({ tenant }) => tenant === "heavy").length / 600).toBeCloseTo(0.75, 1);
});

test("an urgent flood leaves the others their tenth, and none of their jobs goes back", async () => {
  const { time, queue, starts, flood, startWorker } = await rig();
  await flood(200, { tenant: "plain" });
  await flood(800, { tenant: "urgent", priority: 10 });
  await startWorker();
  await time.elapse(800);
  const plain = starts.slice(100, 700).filter(({ tenant }) => tenant === "plain");
  expect(plain.length).toBeGreaterThanOrEqual(57);
  // Only the parked jobs were granted and have not started.
  const host = queue.node.demands.hostFor("echo", "program");
  const granted = host.ok ? host.value.snapshot().totals.granted : NaN;
  expect(granted - starts.length).toBeLessThan(12);
});
