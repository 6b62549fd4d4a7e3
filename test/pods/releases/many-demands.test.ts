/** Releases of an application with 30 Demands, with the defaults of Kubernetes and of the chart. */
import { beforeAll, expect, test } from "vitest";
import { Day } from "../ordinary-day/day.ts";
import {
  deployment,
  installOnControlNode,
  producers,
  spreadOverNodes,
} from "../ordinary-day/workloads.ts";
import { apply } from "../program-pods.ts";
import { ends } from "../route.ts";
import { PeakMemory } from "./peak-memory.ts";

const releases = 3;
/** Jobs of `asks` are added and done all the time. Those of these Demands wait for a day. */
const waiting = Array.from({ length: 29 }, (_, index) => `waits-${index}`);
/** 30 times as many are 90 % of the 290 MiB that the queues of a sidecar may take. */
const jobsEach = 1_300;
const jobBytes = 5_000;

beforeAll(installOnControlNode);

function routeOf(name: string): object[] {
  return Object.entries({ Demand: ends.asks, Capability: ends.does }).map(
    ([kind, matchLabels]) => ({
      apiVersion: "spillway.dev/v1alpha1",
      kind,
      metadata: { name },
      spec: { contract: { json: name }, selector: { matchLabels } },
    }),
  );
}

/** Waits until both members of every queue run. A term names only a backup that is complete. */
async function allRedundant(day: Day): Promise<void> {
  const isRedundant = (demand: string) => {
    const { primary, backup } = day.timeline.statuses.get(demand)?.term ?? {};
    return [primary, backup].every(
      (it) => day.timeline.pods.get(it?.pod ?? "")?.isStopping === false,
    );
  };
  await day.until("redundant queues", () => ["asks", ...waiting].every(isRedundant), 180_000);
}

/** A queue that is just moving has no counts, so this asks again. */
async function expectAllWaiting(day: Day): Promise<void> {
  await day.until(`${jobsEach} jobs in each of the other queues`, async () => {
    const lines = (await day.backlogProgram("count", ...waiting)).trim().split("\n");
    const delayed = lines.map((it) => (JSON.parse(it) as { delayed?: number }).delayed);
    day.timeline.note("TEST", `delayed jobs: ${delayed.join(", ")}`);
    return delayed.filter((it) => it === jobsEach).length === waiting.length;
  });
}

test("three releases with 30 Demands that fill 90 % of a sidecar lose nothing and kill nothing", {
  timeout: 1_200_000,
}, async (context) => {
  const day = new Day(context, "many-demands");
  using memory = new PeakMemory(day.timeline);
  apply(day.namespace, waiting.flatMap(routeOf));
  await day.deploy(
    producers({ replicas: 4, placement: spreadOverNodes, cpuRequest: "100m" }),
    deployment("does", {
      replicas: 2,
      run: ["wide-worker.ts", ...waiting],
      // A worker that abandoned its job would keep its sidecar waiting for the lease.
      env: { WORK_MS: "1000", END_MS: "5000" },
      cpuRequest: "100m",
    }),
  );
  await day.goesOn();
  await allRedundant(day);
  expect(await day.fill(jobsEach, jobBytes)).toEqual({ added: jobsEach, refusal: "" });
  const added = await day.backlogProgram("delay", String(jobBytes), String(jobsEach), ...waiting);
  expect(added.match(/^refused: .*/gm)).toBeNull();
  await expectAllWaiting(day);
  await allRedundant(day);
  process.stdout.write(`filled: the peak memory of the sidecars is ${memory.take()}\n`);

  for (let release = 1; release <= releases; release += 1) {
    const startMs = Date.now();
    const elapsed = () => `${Math.round((Date.now() - startMs) / 1_000)} s`;
    await day.replaced(await day.restart("asks", "does"), 360_000);
    const replaced = elapsed();
    await allRedundant(day);
    process.stdout.write(
      `release ${release}: replaced after ${replaced}, redundant after ${elapsed()}, ` +
        `peak memory ${memory.take()}\n`,
    );
    expect.soft([...day.timeline.failedContainers], `release ${release}`).toEqual([]);
  }

  await day.goesOn();
  await day.expectNothingLost();
  await expectAllWaiting(day);
});
