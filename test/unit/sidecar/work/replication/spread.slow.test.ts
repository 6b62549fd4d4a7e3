import { expect, test } from "vitest";
import type { DemandPod, Term } from "../../../../../sidecar/terms/queue-term.ts";
import { Spread } from "../../../../../sidecar/work/replication/spread.ts";
import { ReplicatedPods } from "../replicated-pods.ts";

/** Three pods that start one after the other, so that the first gets every queue. */
async function start(count: number) {
  const pods = new ReplicatedPods({});
  const names = Array.from({ length: count }, (_, index) => `d${index}`);
  const demands = names.map((name) => ({ name }));
  for (const name of ["web-0", "web-1", "web-2"]) {
    await pods.startPod(name, { demands });
    await pods.cluster.time.elapse(1_000);
  }
  const terms = () => names.map((name) => pods.cluster.authority.termOf(name));
  const most = (role: "primary" | "backup"): number => {
    const byPod = Map.groupBy(terms(), (it) => it?.[role]?.nodeId);
    return Math.max(...[...byPod.values()].map((it) => it.length));
  };
  return { pods, demands, terms, most, time: pods.cluster.time };
}

test("queues spread over pods that stay the same, keep their jobs, and then rest", async () => {
  const { pods, demands, terms, most, time } = await start(18);
  for (const { name } of demands) {
    for (const pod of pods.all) await pods.value(pod.work.add(name, new Uint8Array(), {}));
  }
  expect([most("primary"), most("backup")]).toEqual([18, 18]);
  await time.elapse(130_000);
  expect(Math.max(most("primary"), most("backup"))).toBeLessThanOrEqual(9);
  const ready = pods.all.flatMap(({ work }) => work.demands().map(({ counts }) => counts.ready));
  expect(ready.filter((it) => it > 0)).toEqual(demands.map(() => 3));
  const spread = terms();
  await time.elapse(130_000);
  expect(terms()).toEqual(spread);
});

test("no queue is moved while pods come and go", async () => {
  const { pods, demands, terms, time } = await start(6);
  const before = terms();
  await time.elapse(45_000);
  const extra = await pods.startPod("web-3", { demands });
  await time.elapse(45_000);
  await pods.kill(extra);
  await time.elapse(45_000);
  expect(terms()).toEqual(before);
});

test("no move puts a backup on the primary's host while a pod runs on another", () => {
  const pods = ["one", "two", "one", "one", "two"].map((host, index): DemandPod => {
    const member = { nodeId: `web-${index}`, incarnation: 1 };
    return { ...member, host, state: "running", isEligible: true, startedAtMs: 0 };
  });
  const [primary, backup] = pods as [DemandPod, DemandPod];
  const term: Term = { number: 1, queueId: 1, primarySince: 1, primary, backup };
  const terms = () => Array.from({ length: 30 }, () => term);
  const targets = terms().map((_, index) => {
    const spread = new Spread({ demand: `d${index}`, terms, calmMs: 0 });
    spread.noticed({ term, pods }, 0);
    return spread.plan(term, 0)?.backup.nodeId;
  });
  expect(new Set(targets)).toEqual(new Set(["web-1", "web-4"]));
});

test("a pod keeps two queues", async () => {
  const { terms, time } = await start(2);
  const before = terms();
  await time.elapse(130_000);
  expect(terms()).toEqual(before);
});
