import { expect, test } from "vitest";
import { workStatus } from "../../../../cli/inspect/index.ts";
import { DemandRig } from "../../../support/demand-rig.ts";
import { withFacts } from "../message-facts.ts";

test("failing work is a problem, with its counts and the most common error", () => {
  const rig = new DemandRig({ desiredProviders: 1 });
  rig.worker("worker");
  const failing = { code: "DOWN", retrying: 17, failed: 20, done: 2 };
  const demands = [{ ...rig.queue.report(0), failing }];
  const report = { ok: true, demands, capabilities: [], tiers: [], peers: [] } as const;
  const { problems } = workStatus([{ name: "web", nodeId: "web", report }], "-n shop");
  const command = "spillway redrive -n shop thumbs --state delayed";
  expect(problems).toEqual([
    { code: "ATTEMPTS_FAILING", text: withFacts("DOWN", "20 of the last 22", "17 jobs", command) },
  ]);
});
