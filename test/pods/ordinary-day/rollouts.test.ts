/** Rollouts of producers that go on adding, while a slow worker leaves a backlog. */
import { beforeAll, expect, test } from "vitest";
import { Day } from "./day.ts";
import { startNeighbours } from "./neighbours.ts";
import { installOnControlNode, producers, spreadOverNodes, workers } from "./workloads.ts";

beforeAll(installOnControlNode);

test("a rollout with the strategy Recreate loses nothing", async (context) => {
  const day = new Day(context, "recreate");
  await day.deploy(producers({ replicas: 2, strategy: "Recreate" }), workers());
  await day.goesOn();
  await day.fill(600);
  await day.replaced(await day.restart("asks"));
  await day.goesOn();
  await day.expectNothingLost();
});

test("a rollout of producers and workers at once loses nothing", async (context) => {
  const day = new Day(context, "all-at-once");
  await day.deploy(producers({ replicas: 2 }), workers(2));
  await day.goesOn();
  await day.fill(600);
  await day.replaced(await day.restart("asks", "does"));
  await day.goesOn();
  await day.expectNothingLost();
});

test("a release that changes the pods' labels and the selector loses nothing", async (context) => {
  const selectorOf = (release: string) => ({ matchLabels: { app: "asks", release } });
  // Without standbys, only the old producers can hand the queue over.
  const demand = { selector: selectorOf("one"), queue: { standbys: false } };
  const day = new Day(context, "selector", { demand });
  const producersOf = (release: string) =>
    producers({ replicas: 2, labels: { release }, placement: spreadOverNodes });
  await day.deploy(producersOf("one"), workers());
  await day.goesOn();
  await day.fill(600);
  await day.redundant();
  const old = day.pods("asks");
  const patch = JSON.stringify({ spec: { selector: selectorOf("two") } });
  await day.kubectl("patch", "demand", "asks", "--type=merge", "--patch", patch);
  await day.until(
    "the old pods to stand by",
    () => day.timeline.status.term?.standbys?.length === 2,
  );
  await day.deploy(producersOf("two"));
  await day.replaced(old);
  await day.goesOn();
  await day.expectNothingLost();
});

test("a rollout beside busy neighbours loses none of 9,400 jobs of 5 KB", {
  timeout: 720_000,
}, async (context) => {
  const day = new Day(context, "busy");
  // On two nodes, the producers have both replicas, and no standby has one when the rollout begins.
  await day.deploy(producers({ replicas: 2, placement: spreadOverNodes }), workers());
  await day.goesOn();
  expect(await day.fill(9_400, 5_000)).toEqual({ added: 9_400, refusal: "" });
  await day.redundant((members) => members.every(({ app }) => app === "asks"));
  await startNeighbours(day);
  // A sidecar gets a few percent of a core here, so one copy of the queue may take 100 s.
  await day.replaced(await day.restart("asks"), 540_000);
  await day.kubectl("delete", "pods", "-l", "app=neighbour", "--wait=false");
  await day.goesOn();
  await day.expectNothingLost();
});
