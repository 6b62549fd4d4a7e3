import { expect, test } from "vitest";
import { observedPod } from "../../../../../operator/controller/cache/pod-view.ts";
import { deletionCosts, podDeletionCost } from "../../../../../operator/manifests/index.ts";

test.each([
  [deletionCosts.removedFirst, true],
  ["-999", false],
  [undefined, false],
])("a deletion cost of %s counts as set by the operator: %s", (cost, expected) => {
  const annotations: Record<string, string> = cost === undefined ? {} : { [podDeletionCost]: cost };
  const { removedFirst: marked } = observedPod({ metadata: { name: "a", annotations } });
  expect(marked).toBe(expected);
});
