/** A queue accepts only what it can hand over within the default memory limit of a sidecar. */
import { beforeAll, expect, test } from "vitest";
import { signalSidecar } from "../pod-faults.ts";
import { Day } from "./day.ts";
import { installOnControlNode, producers, workers } from "./workloads.ts";

const maxJobs = 1_000_000;

beforeAll(installOnControlNode);

// A queue that refuses far too early would survive anything, so each size has a minimum.
test.for([
  { size: "small", bytes: 128, minItems: 50_000, demand: { queue: { maxJobs } } },
  { size: "large", bytes: 200_000, minItems: 500, demand: {} },
])(
  "a queue that is full of $size jobs survives a rollout, and then a kill of its primary",
  { timeout: 600_000 },
  async ({ size, bytes, minItems, demand }, context) => {
    const day = new Day(context, `full-${size}`, { demand });
    await day.deploy(producers({ replicas: 2 }), workers());
    await day.goesOn();
    await day.redundant();
    const { added, refusal } = await day.fill(maxJobs, bytes);
    expect(refusal).toContain("QUEUE_FULL");
    expect(added).toBeGreaterThanOrEqual(minItems);
    await day.redundant();

    await day.replaced(await day.restart("asks"), 180_000);
    await day.works();
    await day.expectNothingLost();

    const { primary, number } = await day.redundant();
    day.timeline.note("TEST", `kills the sidecar of ${primary.pod}`);
    signalSidecar({ namespace: day.namespace, name: primary.pod }, "SIGKILL");
    await day.until("a failover", () => (day.timeline.status.term?.primarySince ?? 0) > number);
    await day.works();
    await day.redundant();
    await day.expectNothingLost();
  },
);
