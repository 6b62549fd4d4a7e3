import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { type MissingPod, MissingSidecars } from "../../../../operator/reconcile/index.ts";
import { missingLimits } from "../../../../operator/reconcile/missing-sidecars.ts";

const hourMs = 3_600_000;

function pod(uid: string, over: Partial<MissingPod> = {}): MissingPod {
  return { uid, namespace: "shop", name: `web-${uid}`, hasController: true, ...over };
}

/** One look at some pods. @returns uids that are told of, and the counts. */
function look(missing: MissingSidecars, pods: readonly MissingPod[], nowMs: number) {
  missing.beginScan();
  const told = pods.filter((it) => missing.record(it, nowMs) !== undefined).map(({ uid }) => uid);
  return { told, counts: Object.fromEntries(missing.endScan()) };
}

describe("a pod without its sidecar", () => {
  test("gets a warning that explains what to do", () => {
    const missing = new MissingSidecars(true);
    missing.beginScan();
    expect(missing.record(pod("a"), 0)).toEqual({
      type: "Warning",
      reason: "SidecarMissing",
      note: expect.stringContaining("kubectl delete pod web-a -n shop"),
    });
    expect(missing.record(pod("b", { hasController: false }), 0)?.note).toMatch(
      /Create it again\.$/,
    );
    const byHand = new MissingSidecars(false);
    byHand.beginScan();
    expect(byHand.record(pod("a"), 0)?.note).toContain("spillway inject");
  });

  test("is reported again after an hour, then at doubling intervals", () => {
    const missing = new MissingSidecars(true);
    const toldAtHours: number[] = [];
    for (let minute = 0; minute < 24 * 60; minute++) {
      const { told } = look(missing, [pod("a")], minute * 60_000);
      if (told.length > 0) toldAtHours.push(minute / 60);
    }
    expect(toldAtHours).toEqual([0, 1, 3, 7, 15]);
  });

  test("is counted once per scan, however often it is seen", () => {
    const missing = new MissingSidecars(true);
    expect(look(missing, [pod("a"), pod("b"), pod("a")], 0)).toEqual({
      told: ["a", "b"],
      counts: { shop: 2 },
    });
  });

  test("is reported again if it disappears and comes back", () => {
    const missing = new MissingSidecars(true);
    look(missing, [pod("a")], 0);
    expect(look(missing, [], 1_000)).toEqual({ told: [], counts: {} });
    expect(look(missing, [pod("a")], 2_000).told).toEqual(["a"]);
  });

  test("is not reported again because a scan failed", () => {
    const missing = new MissingSidecars(true);
    look(missing, [pod("a")], 0);
    missing.beginScan();
    expect(look(missing, [pod("a")], 1_000)).toEqual({ told: [], counts: { shop: 1 } });
  });
});

describe("the limits on reports of missing sidecars", () => {
  const many = (count: number, over: (n: number) => Partial<MissingPod> = () => ({})) =>
    Array.from({ length: count }, (_, n) => pod(`${n}`, over(n)));

  test("one scan reports 100 pods, and the next scan 100 others", () => {
    const missing = new MissingSidecars(true);
    const all = many(250);
    const looks = [0, 1, 2, 3].map((n) => look(missing, all, n).told);
    expect(looks.map((told) => told.length)).toEqual([100, 100, 50, 0]);
    expect(new Set(looks.flat()).size).toBe(250);
  });

  test("pods beyond the tracking limit are counted but not reported", () => {
    const missing = new MissingSidecars(true);
    const all = many(missingLimits.maxPods + 5);
    const told = new Set<string>();
    for (let n = 0; n < 102; n++) for (const uid of look(missing, all, n).told) told.add(uid);
    expect(told.size).toBe(missingLimits.maxPods);
    expect(look(missing, all, 200).counts).toEqual({ shop: missingLimits.maxPods + 5 });
  });

  test("namespaces beyond the limit are counted together", () => {
    const missing = new MissingSidecars(true);
    const all = many(missingLimits.maxNamespaces + 3, (n) => ({ namespace: `team-${n}` }));
    const { counts } = look(missing, all, 0);
    expect(Object.keys(counts)).toHaveLength(missingLimits.maxNamespaces + 1);
    expect(counts["other"]).toBe(3);
  });
});

test("a pod is never reported twice within an hour, and counts are exact, for any scans", async () => {
  const uids = fc.uniqueArray(fc.constantFrom("a", "b", "c", "d"));
  const looks = fc.array(fc.record({ uids, afterMs: fc.nat({ max: 2 * hourMs }) }));
  await fc.assert(
    fc.property(looks, (all) => {
      const missing = new MissingSidecars(true);
      const toldAtMs = new Map<string, number>();
      let nowMs = 0;
      let before: readonly string[] = [];
      for (const { uids: seen, afterMs } of all) {
        nowMs += afterMs;
        const { told, counts } = look(
          missing,
          seen.map((uid) => pod(uid)),
          nowMs,
        );
        expect(counts["shop"] ?? 0).toBe(seen.length);
        for (const uid of told) {
          const isSame = before.includes(uid);
          if (isSame)
            expect(nowMs - (toldAtMs.get(uid) ?? -Infinity)).toBeGreaterThanOrEqual(hourMs);
          toldAtMs.set(uid, nowMs);
        }
        before = seen;
      }
    }),
  );
});
