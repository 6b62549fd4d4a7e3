import { describe, expect, test } from "vitest";
import { type ReliefPod, nextRing, type Ring } from "../../../../../operator/reconcile/index.ts";
import { SeededRandom } from "../../../../support/seeded-random.ts";

const bounds = { minReplicas: 3, maxReplicas: 9, nowMs: 1_000.5, grownAtMs: -Infinity };

/** As many pods as there are, all with what they are to have. @param share of their room. */
function whole({ epoch, pods }: Ring, share = 0.5): ReliefPod[] {
  const stored = { entries: 100 * share, capacity: 100, syncedEpoch: epoch };
  return Array.from({ length: pods }, (_, index) => {
    return { pod: `relief-${String(index)}`, isReady: true, stored };
  });
}

/** Steps until nothing changes any more, each pod starting and copying at once. */
function stepsFrom(from: Ring, share: number, limits = bounds): readonly string[] {
  const steps = [from];
  for (let ring = from; steps.length < 20; steps.push(ring)) {
    // As many sessions as before, on more pods or fewer.
    const reliefPods = whole(ring, (share * from.members) / ring.members);
    const next = nextRing(ring, { ...limits, reliefPods });
    if (next === ring) break;
    ring = next;
  }
  return steps.slice(1).map(textOf);
}

function textOf({ epoch, members, next, pods }: Ring): string {
  return `epoch ${String(epoch)}: ${String(members)} → ${String(next)} of ${String(pods)}`;
}

function ringOf(members: number, next = members, pods = Math.max(members, next)): Ring {
  return { epoch: 7, members, next, pods };
}

describe("the relief pods of a ring", () => {
  test("start with a time-based epoch that no earlier pod can have seen", () => {
    const ring = nextRing(undefined, { ...bounds, reliefPods: [] });
    expect(textOf(ring)).toBe("epoch 1000: 3 → 3 of 3");
  });

  test("scale up above 80 % full: new pods start, then sync and join one at a time", () => {
    expect(stepsFrom(ringOf(3), 0.79)).toEqual([]);
    expect(stepsFrom(ringOf(3), 0.81)).toEqual([
      "epoch 7: 3 → 3 of 5",
      "epoch 8: 3 → 4 of 5",
      "epoch 9: 4 → 4 of 5",
      "epoch 10: 4 → 5 of 5",
      "epoch 11: 5 → 5 of 5",
    ]);
  });

  test("scale down below 40 % full, and leaving pods are terminated last", () => {
    expect(stepsFrom(ringOf(5), 0.41)).toEqual([]);
    expect(stepsFrom(ringOf(5), 0.3)).toEqual([
      "epoch 8: 5 → 3 of 5",
      "epoch 9: 3 → 3 of 5",
      "epoch 9: 3 → 3 of 3",
    ]);
  });

  test("scale down by at most two at a time, so that each partition keeps an owner", () => {
    expect(stepsFrom(ringOf(6), 0.1).slice(0, 3)).toEqual([
      "epoch 8: 6 → 4 of 6",
      "epoch 9: 4 → 4 of 6",
      "epoch 10: 4 → 3 of 6",
    ]);
  });

  test("do not scale down within ten minutes of a scale-up", () => {
    const at = (nowMs: number) => ({ ...bounds, nowMs, grownAtMs: 0 });
    for (const ring of [ringOf(5), ringOf(3, 3, 5)]) {
      expect(stepsFrom(ring, 0.3, at(599_999))).toEqual([]);
      expect(stepsFrom(ring, 0.3, at(600_000)).at(-1)).toMatch(/3 → 3 of 3/);
    }
    expect(stepsFrom(ringOf(3, 3, 9), 0.9, at(1)), "more of those that there are").not.toEqual([]);
    const three = { ...at(1), maxReplicas: 3 };
    expect(stepsFrom(ringOf(5), 0.3, three).at(-1), "a lower bound").toMatch(/3 → 3 of 3/);
  });

  test.each([0, 10_000_000])("do not scale when a single pod reports %i sessions", (entries) => {
    const ring = ringOf(5);
    const stored = { entries, capacity: 100, syncedEpoch: ring.epoch };
    const reliefPods = whole(ring).with(0, { pod: "liar", isReady: true, stored });
    expect(nextRing(ring, { ...bounds, reliefPods })).toBe(ring);
  });

  test("follow changes of minReplicas and maxReplicas", () => {
    const four = { ...bounds, minReplicas: 4, maxReplicas: 4 };
    expect(stepsFrom(ringOf(3), 0.5, four).at(-1)).toBe("epoch 9: 4 → 4 of 4");
    expect(stepsFrom(ringOf(5), 0.9, four).at(-1)).toBe("epoch 9: 4 → 4 of 4");
  });

  test.each<[what: string, at: number, change: Partial<ReliefPod>]>([
    ["lacks something", 1, { stored: { entries: 90, capacity: 100, syncedEpoch: 0 } }],
    ["has not received the epoch", 2, { stored: { entries: 90, capacity: 100, syncedEpoch: 6 } }],
  ])("do not change while one of them %s", (_, at, change) => {
    for (const ring of [ringOf(3), ringOf(3, 4), ringOf(4, 3), ringOf(3, 3, 4)]) {
      const reliefPods = whole(ring, 0.9).map((it, index) =>
        index === at ? { ...it, ...change } : it,
      );
      expect(nextRing(ring, { ...bounds, reliefPods })).toBe(ring);
    }
  });

  test("do not wait for a new pod that cannot be scheduled or has terminated", () => {
    const without = (ring: Ring) => whole(ring, 0.79).with(-1, { pod: "none", isReady: false });
    const starting = ringOf(3, 3, 4);
    expect(nextRing(starting, { ...bounds, reliefPods: without(starting) })).toBe(starting);
    const copying = ringOf(3, 4);
    const next = nextRing(copying, { ...bounds, reliefPods: without(copying) });
    expect(textOf(next)).toBe("epoch 8: 3 → 3 of 4");
  });

  test("change membership only when all of them are in sync, for any reports", () => {
    for (let seed = 1; seed <= 300; seed += 1) {
      const random = new SeededRandom(seed);
      let ring = nextRing(undefined, { ...bounds, reliefPods: [] });
      for (let step = 0; step < 100; step += 1) {
        const reliefPods = whole(ring, random.next()).map((it) => {
          return random.chance(0.1) ? { pod: it.pod, isReady: random.chance(0.5) } : it;
        });
        const next = nextRing(ring, { ...bounds, reliefPods });
        const asked = reliefPods.slice(0, Math.max(ring.members, ring.next));
        const areWhole = asked.every(({ stored }) => stored !== undefined);
        if (next.members !== ring.members)
          expect([next.members, areWhole]).toEqual([ring.next, true]);
        const isOther = next.members !== ring.members || next.next !== ring.next;
        expect(next.epoch - ring.epoch).toBe(isOther ? 1 : 0);
        const counts = [next.members, next.next];
        expect(next.pods).toBeGreaterThanOrEqual(Math.max(...counts));
        expect(Math.min(...counts)).toBeGreaterThanOrEqual(bounds.minReplicas);
        expect(next.pods).toBeLessThanOrEqual(bounds.maxReplicas);
        ring = next;
      }
    }
  });
});

describe("the places of relief pods", () => {
  /** One letter for each pod's node, and `-` for an unknown one. */
  const listOf = (letters: string) => [...letters].map((it) => (it === "-" ? "" : `/${it}`));

  function placed(letters: string, pods = letters.length): Ring {
    const { length } = letters;
    const places = listOf(letters);
    return { ...ringOf(length, length, pods), places, nextPlaces: places };
  }

  const onNodes = (ring: Ring, letters: string, share = 0.1): ReliefPod[] =>
    whole(ring, share).map((it, at) => ({ ...it, nodeName: letters[at] }));

  /** The places of each further epoch, while the pods are on these nodes. */
  function epochsFrom(from: Ring, letters: string, share = 0.1): readonly string[] {
    const limits = { ...bounds, minReplicas: letters.length, maxReplicas: letters.length };
    const lettersOf = (places: Ring["places"], length: number) =>
      Array.from({ length }, (_, at) => places?.[at]?.at(-1) ?? "-").join("");
    const epochs: string[] = [];
    for (let ring = from; epochs.length < 20;) {
      const reliefPods = onNodes(ring, letters, (share * from.members) / ring.members);
      const next = nextRing(ring, { ...limits, reliefPods });
      if (next === ring) break;
      const text = `${lettersOf(next.places, next.members)} ${lettersOf(next.nextPlaces, next.next)}`;
      if (next.epoch === ring.epoch + 1) epochs.push(text);
      ring = next;
    }
    return epochs;
  }

  test("cause no new epoch with three members, and are all recorded when a fourth joins", () => {
    expect(epochsFrom(ringOf(3), "aab")).toEqual([]);
    expect(epochsFrom(ringOf(3), "abca")).toEqual(["--- abca", "abca abca"]);
  });

  test("follow all pods that have moved in one change, through an epoch that has both", () => {
    expect(epochsFrom(ringOf(5), "abcab")).toEqual(["----- abcab", "abcab abcab"]);
    expect(epochsFrom(placed("ababab"), "abcabc")).toEqual(["ababab abcabc", "abcabc abcabc"]);
  });

  test("cause no new epoch while the same pods share a node, and are renamed at a join", () => {
    expect(epochsFrom(placed("abca"), "defd")).toEqual([]);
    expect(epochsFrom(ringOf(4), "abcd")).toEqual([]);
    expect(epochsFrom(ringOf(4), "abcda")).toEqual(["---- abcda", "abcda abcda"]);
  });

  test("have the zone that any pod of the node has", () => {
    const ring = ringOf(4);
    const zones = [undefined, "north", undefined, "south"];
    const reliefPods = onNodes(ring, "abca").map((it, at) => ({ ...it, zone: zones[at] }));
    const { nextPlaces } = nextRing(ring, { ...bounds, minReplicas: 4, reliefPods });
    expect(nextPlaces).toEqual(["south/a", "north/b", "/c", "south/a"]);
  });

  test("stay as they are while a member joins or leaves", () => {
    expect(epochsFrom(placed("abca"), "cbcab").slice(0, 3)).toEqual([
      "abca abcab",
      "abcab abcab",
      "abcab cbcab",
    ]);
    expect(epochsFrom(placed("abcab"), "cbca")[0]).toBe("abcab abca");
  });

  test("do not follow to a node whose only pod has no room for every session", () => {
    expect(epochsFrom(placed("ababab"), "ababac", 0.41)).toEqual([]);
    expect(epochsFrom(placed("ababab"), "ababac", 0.39)).toHaveLength(2);
  });

  test("count joining pods to other nodes until their own has room for every session", () => {
    expect(epochsFrom(placed("ababab"), "abababc", 0.7).at(-1)).not.toContain("c");
    const epochs = epochsFrom(placed("ababab"), "abababccc", 0.7);
    expect(epochs.filter((it) => it.includes("c"))).toHaveLength(2);
    expect(epochs.at(-1)).toBe("abababccc abababccc");
  });

  test("are rolled back when the joining pod stops", () => {
    const ring = { ...ringOf(3, 4), nextPlaces: listOf("abca") };
    const reliefPods = onNodes(ring, "abca").with(3, { pod: "gone", isReady: false });
    const next = nextRing(ring, { ...bounds, reliefPods });
    expect(next).toEqual({ ...ringOf(3, 3, 4), epoch: 8 });
  });

  test("neither begin nor finish a change while a member lacks sessions", () => {
    for (const ring of [placed("abca"), { ...placed("abca"), nextPlaces: listOf("bbca") }]) {
      const reliefPods = onNodes(ring, "bbca").with(1, { pod: "copying", isReady: true });
      expect(nextRing(ring, { ...bounds, reliefPods })).toBe(ring);
    }
  });

  test("make the ring grow when the only pod of one of three nodes is full", () => {
    const ring = placed("abcab");
    const full = { entries: 81, capacity: 100, syncedEpoch: ring.epoch };
    const reliefPods = onNodes(ring, "abcab", 0.41).map((it) =>
      it.nodeName === "c" ? { ...it, stored: full } : it,
    );
    expect(nextRing(ring, { ...bounds, reliefPods }).pods).toBe(6);
  });

  test("keep the ring from shrinking if that would overfill the rest of a node", () => {
    const nextOf = (letters: string) => {
      const ring = placed(letters);
      return nextRing(ring, { ...bounds, reliefPods: onNodes(ring, letters, 0.35) }).next;
    };
    expect([nextOf("abcabcabc"), nextOf("abcababcc")]).toEqual([7, 9]);
  });
});
