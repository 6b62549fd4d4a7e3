/** Runs the lifecycle tests of shared sessions, with fronts that connect to the relief pods. */
import { expect, test } from "vitest";
import { kubectl, openedRig } from "../pod-cluster.ts";
import { namespace, tier } from "../shared-sessions-lifecycle.ts";
import { SharedTier } from "../shared-tier.ts";

test("sessions on disk survive the deletion of all relief pods at once", async () => {
  openedRig().addDisks(tier.reliefs.length);
  const kept = new SharedTier(namespace, "kept");
  kept.apply({ aging: { storage: "64Mi" } });
  await kept.ready();
  expect(await kept.statuses("web-0", { verb: "write", to: 200 })).toEqual({ 201: 200 });
  kubectl(["-n", namespace, "delete", "pod", ...kept.reliefs, "--timeout=60s"]);
  expect(await kept.statuses("web-1", { verb: "read", to: 200 })).toEqual({ 200: 200 });
});
