/** A scale-down on busy nodes, with more jobs than could be copied within the grace period. */
import { beforeAll, expect, test } from "vitest";
import { deletionCosts, podDeletionCost } from "../../../operator/manifests/index.ts";
import { Day } from "../ordinary-day/day.ts";
import { startNeighbours } from "../ordinary-day/neighbours.ts";
import {
  installOnControlNode,
  producers,
  spreadOverNodes,
  workers,
} from "../ordinary-day/workloads.ts";

const runs = 3;
const backlog = [
  { count: 81_000, bytes: 300 },
  { count: 13_000, bytes: 5_000 },
];

beforeAll(installOnControlNode);

/** Waits until the primary has its cost, and the Demand warns. @returns the primary and backup. */
async function membersAtRisk(day: Day): Promise<readonly (string | undefined)[]> {
  const path = `jsonpath={.metadata.annotations.${podDeletionCost.replaceAll(".", "\\.")}}`;
  const probe = async () => {
    const { term, conditions = [] } = day.timeline.status;
    const members = [term?.primary.pod, term?.backup?.pod];
    const areProducers = members.every((it) => day.running("asks").some(({ name }) => name === it));
    if (!areProducers || !conditions.some(({ reason }) => reason === "BacklogTooLarge"))
      return false;
    const cost = await day.kubectl("get", "pod", members[0] ?? "", "-o", path);
    return deletionCosts.primary.some((it) => it === cost) && members;
  };
  return await day.until("BacklogTooLarge, and the cost of the primary", probe, 180_000);
}

test("three scale-downs from 6 pods to 2 on busy nodes lose none of 94,000 jobs", {
  timeout: 1_200_000,
}, async (context) => {
  const day = new Day(context, "scale-down");
  const pods = { replicas: 6, placement: spreadOverNodes, cpuRequest: "0" };
  await day.deploy(producers(pods), workers(2));
  await day.goesOn();
  for (const { count, bytes } of backlog) {
    expect(await day.fill(count, bytes)).toEqual({ added: count, refusal: "" });
  }

  for (let run = 1; run <= runs; run += 1) {
    await day.scale("asks", 6);
    await membersAtRisk(day);
    await startNeighbours(day);
    const members = await membersAtRisk(day);
    // Without the operator's cost, Kubernetes would keep these two, and stop both members.
    const others = day.running("asks").filter(({ name }) => !members.includes(name));
    const favoured = others.slice(0, 2).map(({ name }) => name);
    await day.kubectl("annotate", "pods", "--overwrite", ...favoured, `${podDeletionCost}=1`);
    await day.scale("asks", 2);
    const left = day.pods("asks").map(({ name }) => name);
    expect(left, `run ${run}`).toContain(members[0]);

    // The stopped pods are gone, so busy nodes could now only make the test slow.
    await day.kubectl("delete", "pods", "-l", "app=neighbour", "--wait=false");
    const spared = left.filter((it) => favoured.includes(it));
    if (spared.length > 0) await day.kubectl("annotate", "pods", ...spared, `${podDeletionCost}-`);
    await day.until("the end of the neighbours", () => day.pods("neighbour").length === 0);
    await day.works();
  }

  await day.expectNothingLost();
});
