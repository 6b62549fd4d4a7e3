import { describe, expect, test } from "vitest";
import { multicastCounts, multicastCondition } from "../../../../operator/reconcile/multicast.ts";
import type { MulticastReport } from "../../../../operator/reconcile/observed.ts";

type Row = readonly [finding: MulticastReport["finding"], heard: number, known: number];

const seen = (rows: readonly Row[]): MulticastReport[] =>
  rows.map(([finding, heard, known]) => ({ finding, heard, known }));

describe("MulticastReachable", () => {
  test.each<[string, readonly Row[], string]>([
    ["no sidecar can measure it", [], "Unknown/MulticastUnknown"],
    ["it is off everywhere", [["off", 0, 0]], "False/MulticastOff"],
    ["every node receives from every other", [["all", 2, 2]], "True/MulticastHeard"],
    [
      "it is off in one and works in the other",
      [
        ["off", 0, 0],
        ["all", 1, 1],
      ],
      "True/MulticastHeard",
    ],
    ["no announcement is received", [["none", 0, 3]], "False/MulticastSilent"],
    ["no node has an interface", [["noInterface", 0, 0]], "False/MulticastNoInterface"],
    [
      "one has no interface and the other receives nothing",
      [
        ["noInterface", 0, 0],
        ["none", 0, 1],
      ],
      "False/MulticastSilent",
    ],
    [
      "only nodes on the same host reach each other",
      [
        ["sameNode", 1, 3],
        ["all", 1, 1],
        ["none", 0, 3],
      ],
      "False/MulticastSameNode",
    ],
    [
      "some nodes on other hosts are reached too",
      [
        ["sameNode", 1, 3],
        ["some", 2, 3],
      ],
      "False/MulticastPartial",
    ],
    [
      "one hears all and another none",
      [
        ["all", 2, 2],
        ["none", 0, 2],
      ],
      "False/MulticastPartial",
    ],
  ])("when %s", (_, rows, verdict) => {
    const { status, reason } = multicastCondition(seen(rows));
    expect(`${status}/${reason}`).toBe(verdict);
  });

  test("reports how many of the known sidecars are heard", () => {
    const { message } = multicastCondition(
      seen([
        ["sameNode", 1, 3],
        ["none", 0, 3],
      ]),
    );
    expect(message).toMatch(/1 of 6 known sidecars/);
    expect(multicastCondition(seen([["all", 2, 2]])).message).toContain("2 of 2 known sidecars");
  });
});

test("multicast counts cover only sidecars that measured, and are absent if none did", () => {
  const rows: readonly Row[] = [
    ["off", 0, 0],
    ["all", 2, 2],
    ["some", 1, 2],
    ["sameNode", 1, 2],
    ["none", 0, 2],
    ["noInterface", 0, 0],
  ];
  expect(multicastCounts(seen(rows))).toEqual({
    reachable: 1,
    partial: 2,
    unreachable: 2,
    heard: 4,
    known: 8,
  });
  expect(multicastCounts(seen([["off", 0, 0]]))).toBeUndefined();
});
