import { expect, test } from "vitest";
import { workStatus } from "../../../../cli/inspect/index.ts";
import { DemandRig } from "../../../support/demand-rig.ts";
import { withFacts } from "../../../support/message-facts.ts";

function sidecar(name: string, code: string, retrying: number) {
  const rig = new DemandRig({ desiredProviders: 1 });
  rig.worker("worker");
  const failing = { code, retrying, failed: 10, done: 1 };
  const demands = [{ ...rig.queue.report(0), failing }];
  const report = { ok: true, demands, capabilities: [], tiers: [], peers: [] } as const;
  return { name, nodeId: name, report };
}

test("failing work is one problem, with the sums of all pods and the most common error", () => {
  const { problems } = workStatus([sidecar("a", "RARE", 5), sidecar("b", "DOWN", 12)], "-n shop");
  const command = "spillway redrive -n shop thumbs --state delayed";
  expect(problems).toEqual([
    { code: "ATTEMPTS_FAILING", text: withFacts("DOWN", "20 of the last 22", "17 jobs", command) },
  ]);
});
