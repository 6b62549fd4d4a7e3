import { expect, test } from "vitest";
import { ClusterError } from "../../../../cli/cluster/index.ts";
import { observeRelief, sumReliefs } from "../../../../cli/console/relief-rows.ts";

const pod = (name: string, report: object) => ({
  pod: name,
  tiers: [{ tier: "t", members: 6, ...report }],
});

test("a session counts once, by the relief pods that are ready, and each other pod says why", () => {
  const observed = [
    pod("a", { records: 490 }),
    pod("b", { records: 510 }),
    pod("c", { records: 3, problem: "catching up" }),
    { pod: "d", reason: "timed out" },
    { pod: "of-another", tier: "other" },
  ];
  expect(sumReliefs("t", observed)).toMatchObject({
    sessions: 1_000,
    desiredReliefs: 6,
    reliefs: [
      { state: "ready", replicas: 490 },
      { state: "ready" },
      { state: "notReady", reason: "catching up" },
      { state: "silent", reason: "timed out", replicas: null },
    ],
  });
});

test("a single relief node has every session, and those in a Valkey are unknown", () => {
  expect(sumReliefs("t", [pod("a", { members: 1, records: 7 })]).sessions).toBe(7);
  expect(sumReliefs("t", [pod("a", {})]).sessions).toBeNull();
});

test("without the right to forward ports, a relief pod has its readiness in Kubernetes", async () => {
  const forbidden = new ClusterError("FORBIDDEN", { text: "no right", remedy: "Ask for it." });
  const endpoint = { request: () => Promise.reject(forbidden) };
  const found = [true, false].map((isReady) =>
    observeRelief({ pod: "a", tier: "t", isReady }, endpoint),
  );
  const { reliefs } = sumReliefs("t", await Promise.all(found));
  expect(reliefs.map(({ state }) => state)).toEqual(["ready", "notReady"]);
});
