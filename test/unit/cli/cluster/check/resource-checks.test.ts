import { expect, test } from "vitest";
import {
  checkResources,
  checkNamespaceQuota,
  type FoundResource,
} from "../../../../../cli/cluster/check/resource-checks.ts";
import type { Condition } from "../../../../../resources/index.ts";
import { withFacts } from "../../message-facts.ts";

const lastTransitionTime = "2026-01-01T00:00:00Z";

/** A Demand of namespace shop with these conditions, `Ready=False Reason` each. */
function demand(name: string, ...conditions: readonly string[]): FoundResource {
  const read = conditions.map((text): Condition => {
    const [type = "", status = "", reason = ""] = text.split(/[= ]/);
    const words = { type, status, reason } as Pick<Condition, "type" | "status" | "reason">;
    return { ...words, message: `It is ${reason}.`, observedGeneration: 1, lastTransitionTime };
  });
  const status = { conditions: read };
  return { kind: "Demand", object: { metadata: { name, namespace: "shop" }, status } };
}

test("resources that need no action pass the check", () => {
  const well = [
    demand("serving", "Ready=True Serving", "Degraded=False AsExpected"),
    demand("idle", "Ready=True ScaledToZero"),
    demand("starting", "Ready=False Scaling"),
    demand("paused", "Ready=Unknown Paused", "Progressing=False Paused"),
    demand("unseen"),
  ];
  expect(checkResources(well)).toMatchObject([{ status: "ok" }]);
});

test("too few Kubernetes nodes are a warning, which does not fail the check", () => {
  expect(checkResources([demand("small", "Redundant=False TooFewMachines")])).toMatchObject([
    { status: "warning", text: withFacts("TooFewMachines") },
  ]);
});

test("a queue without a backup is a warning, and does not hide what is bad", () => {
  const alone = demand("alone", "Ready=True Serving", "Redundant=False PrimaryAlone");
  expect(checkResources([alone])).toMatchObject([{ status: "warning" }]);
  expect(checkResources([alone, demand("far", "Ready=False NoPods")])).toMatchObject([
    { status: "bad" },
  ]);
});

test("the conditions of unhealthy resources are shown in one line for each namespace", () => {
  const other = { metadata: { name: "far", namespace: "bar" } };
  const { kind, object } = demand("far", "Ready=False NoPods");
  const found = [
    { kind, object: { ...object, ...other } },
    demand("cut-off", "Ready=False AuthorityReplaced", "Degraded=True AuthorityReplaced"),
    demand("serving", "Ready=True Serving"),
    demand("short", "Ready=True Serving", "Degraded=True BelowDesired"),
  ];
  expect(checkResources(found)).toEqual([
    {
      status: "bad",
      subject: "resources of bar",
      text: withFacts("Demand far", "not ready", "NoPods", "It is NoPods."),
    },
    {
      status: "bad",
      subject: "resources of shop",
      text: withFacts(
        "Demand cut-off",
        "not ready",
        "It is AuthorityReplaced.",
        "Demand short",
        "degraded",
        "It is BelowDesired.",
      ),
    },
  ]);
  expect(checkResources(found)[1]?.text.match(/Demand \S+/g)).toHaveLength(2);
});

test("at most five unhealthy resources of a namespace are listed", () => {
  const many = Array.from({ length: 12 }, (_, index) => demand(`d${index}`, "Ready=False NoPods"));
  expect(checkResources(many)[0]?.text).toMatch(/ And 7 more\.$/);
});

test("a namespace counts as full only while its event is repeated", () => {
  const now = "2026-01-01T00:10:00Z";
  const old = { metadata: { namespace: "shop", name: "e" }, eventTime: lastTransitionTime };
  expect(checkNamespaceQuota([old], Date.parse(now))).toEqual([]);
  const repeated = { ...old, series: { count: 10, lastObservedTime: now } };
  expect(checkNamespaceQuota([repeated], Date.parse(now))).toMatchObject([
    { status: "bad", text: expect.stringContaining("shop") },
  ]);
});
