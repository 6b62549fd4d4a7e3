/** Releases whose new pods cannot reach the old ones. */
import { beforeAll, expect, test } from "vitest";
import { Day } from "../ordinary-day/day.ts";
import type { Pod } from "../ordinary-day/timeline.ts";
import { installOnControlNode, producers, workers } from "../ordinary-day/workloads.ts";
import { kubectl } from "../pod-cluster.ts";
import { separateSidecars } from "../pod-faults.ts";

beforeAll(installOnControlNode);

const podsOf = (day: Day): Pod[] => [...day.timeline.pods.values()];

function separate({ namespace }: Day, pods: readonly Pod[]): () => void {
  return separateSidecars(pods.map(({ name }) => ({ namespace, name })));
}

/** The message of the warning that a pod is held. A part of its name is enough. */
function warningOf({ timeline }: Day, pod: string): string | undefined {
  return timeline.events.find(
    (it) =>
      it.reason === "RolloutWaits" && it.type === "Warning" && it.message.includes(`Pod ${pod}`),
  )?.message;
}

test("jobs go on during a broken release, and its hotfix rolls out by itself", {
  timeout: 600_000,
}, async (context) => {
  const day = new Day(context, "hotfix");
  await day.deploy(producers({ replicas: 4 }), workers(2));
  await day.goesOn();
  await day.fill(600);
  const joinOld = separate(day, podsOf(day));
  const old = await day.restart("asks", "does");
  const broken = () => podsOf(day).filter(({ name }) => !old.some((it) => it.name === name));
  // By default, Kubernetes starts two of four pods and stops one, and starts one of two.
  const areHeld = () => broken().filter(({ name }) => warningOf(day, name)).length === 3;
  await day.until("a warning for each new pod", areHeld, 180_000);
  await day.goesOn();

  // From now on the fault belongs to the broken pods, so that those of the hotfix lack it.
  separate(day, broken());
  joinOld();
  await day.goesOn();
  expect(broken().map(({ isReady }) => isReady)).toEqual([false, false, false]);
  expect([day.running("asks").length, day.running("does").length]).toEqual([3, 2]);

  await day.replaced(await day.restart("asks", "does"), 300_000);
  await day.goesOn();
  await day.expectNothingLost();
});

test("the command in the event ends the wait of all pods of a revision", async (context) => {
  const day = new Day(context, "proceed");
  await day.deploy(producers({ replicas: 1 }), workers(2));
  await day.goesOn();
  separate(day, podsOf(day));
  const old = await day.restart("does");
  const warning = await day.until("the warning", () => warningOf(day, "does"), 120_000);
  expect(day.running("does")).toEqual(old);
  kubectl(warning.split("kubectl ")[1]?.split(" ") ?? []);
  await day.replaced(old, 150_000);
});
