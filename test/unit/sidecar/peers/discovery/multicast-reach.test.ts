import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  type KnownNode,
  MulticastMeter,
  multicastFindings,
  type MulticastReach,
  formatReach,
} from "../../../../../sidecar/peers/discovery/multicast-reach.ts";

const patienceMs = 15_000;

const heard = (nodeId: string): KnownNode => ({ nodeId, sources: ["control", "multicast"] });
const silent = (nodeId: string): KnownNode => ({ nodeId, sources: ["control"] });
/** "here-…" runs on this node's machine, "there-…" on another, others who knows where. */
const kubeNodeOf = (nodeId: string): string | undefined =>
  nodeId.startsWith("?") ? undefined : nodeId.split("-")[0];

function measure() {
  const engine = new MulticastMeter(patienceMs);
  return (neighbours: readonly KnownNode[], nowMs: number, hasInterface = true): MulticastReach =>
    engine.measure({ neighbours, ownKubeNode: "here", kubeNodeOf, hasInterface }, nowMs);
}

/** What is found once everybody had time. */
function settled(neighbours: readonly KnownNode[]): MulticastReach {
  const look = measure();
  look(neighbours, 0);
  return look(neighbours, patienceMs);
}

describe("the multicast reach", () => {
  test.each<[string, readonly KnownNode[], MulticastReach]>([
    [
      "the discovery agent passes the announcements of other hosts on",
      [heard("here-1"), { nodeId: "there-1", sources: ["control", "agent"] }],
      { finding: "ALL_HEARD", heard: 2, known: 2 },
    ],
    ["no peer is known", [], { finding: "NOBODY_KNOWN", heard: 0, known: 0 }],
    [
      "no announcement is received",
      [silent("here-1")],
      { finding: "NONE_HEARD", heard: 0, known: 1 },
    ],
    [
      "every peer's announcement is received",
      [heard("here-1"), heard("there-1")],
      { finding: "ALL_HEARD", heard: 2, known: 2 },
    ],
    [
      "announcements arrive from the same host but not from others",
      [heard("here-1"), silent("there-1"), silent("there-2")],
      { finding: "ONLY_SAME_NODE", heard: 1, known: 3 },
    ],
    [
      "an announcement from another host arrives too",
      [heard("here-1"), heard("there-1"), silent("there-2")],
      { finding: "SOME_HEARD", heard: 2, known: 3 },
    ],
    [
      "an announcement from the same host is missing",
      [heard("here-1"), silent("here-2"), silent("there-1")],
      { finding: "SOME_HEARD", heard: 1, known: 3 },
    ],
    [
      "the host of the unreachable peer is unknown",
      [heard("here-1"), silent("?-1")],
      { finding: "SOME_HEARD", heard: 1, known: 2 },
    ],
    [
      "the host of the reachable peer is unknown",
      [heard("?-1"), silent("there-1")],
      { finding: "SOME_HEARD", heard: 1, known: 2 },
    ],
  ])("has the right finding and counts when %s", (_, neighbours, reach) => {
    expect(settled(neighbours)).toEqual(reach);
  });

  test("is NO_INTERFACE without a network interface", () => {
    expect(measure()([silent("here-1")], 0, false)).toMatchObject({ finding: "NO_INTERFACE" });
  });

  test("is not ONLY_SAME_NODE if this pod's Kubernetes node is unknown", () => {
    const engine = new MulticastMeter(0);
    const neighbours = [heard("-1"), silent("there-1")];
    const look = { neighbours, ownKubeNode: "", kubeNodeOf, hasInterface: true };
    expect(engine.measure(look, 0).finding).toBe("SOME_HEARD");
  });
});

describe("the grace period of the multicast measurement", () => {
  test("is shared by the first nodes, and the finding is MEASURING until it is over", () => {
    const look = measure();
    expect(look([silent("there-1")], 1_000).finding).toBe("MEASURING");
    const both = [heard("here-1"), silent("there-1")];
    expect(look(both, 1_000 + patienceMs - 1).finding).toBe("MEASURING");
    expect(look(both, 1_000 + patienceMs).finding).toBe("ONLY_SAME_NODE");
  });

  test("is skipped when all nodes have been heard", () => {
    expect(measure()([heard("there-1")], 0)).toMatchObject({ finding: "ALL_HEARD", known: 1 });
  });

  test("applies to a node that appears later, which does not count until it is over", () => {
    const look = measure();
    look([heard("there-1")], 0);
    const withLate = [heard("there-1"), silent("there-2")];
    expect(look(withLate, 60_000)).toEqual({ finding: "ALL_HEARD", heard: 1, known: 1 });
    const later = look(withLate, 60_000 + patienceMs);
    expect(later).toEqual({ finding: "SOME_HEARD", heard: 1, known: 2 });
  });

  test("restarts for a node that left and came back", () => {
    const look = measure();
    look([heard("there-1"), silent("there-2")], 0);
    look([heard("there-1")], 60_000);
    const again = look([heard("there-1"), silent("there-2")], 61_000);
    expect(again.finding).toBe("ALL_HEARD");
  });
});

test("heard nodes never exceed known nodes, and each finding matches its counts", async () => {
  const node = fc.record({
    nodeId: fc.stringMatching(/^(here|there|\?)-[0-9]$/),
    sources: fc.constantFrom(["control"], ["multicast"], ["control", "multicast"] as const),
  });
  const neighbours = fc.uniqueArray(node, { selector: ({ nodeId }) => nodeId, maxLength: 12 });
  await fc.assert(
    fc.property(fc.array(fc.tuple(neighbours, fc.nat(20_000)), { maxLength: 8 }), (looks) => {
      const look = measure();
      let nowMs = 0;
      for (const [seen, afterMs] of looks) {
        nowMs += afterMs;
        const reach = look(seen, nowMs);
        expect(reach.heard).toBeLessThanOrEqual(reach.known);
        expect(reach.known).toBeLessThanOrEqual(seen.length);
        if (reach.finding === "ALL_HEARD") expect(reach.heard).toBe(reach.known);
        if (reach.finding === "NONE_HEARD") expect(reach.heard).toBe(0);
        if (reach.finding === "ONLY_SAME_NODE") expect(reach.heard).toBeGreaterThan(0);
      }
    }),
  );
});

test("every finding has a message, and partial reach includes both counts", () => {
  for (const finding of multicastFindings) {
    expect(formatReach({ finding, heard: 1, known: 3 })).toMatch(/^[a-z0-9].*[a-z]$/);
  }
  expect(formatReach({ finding: "ONLY_SAME_NODE", heard: 1, known: 3 })).toContain("1 of 3");
});
