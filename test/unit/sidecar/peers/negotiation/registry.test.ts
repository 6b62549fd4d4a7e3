import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { FeatureAd } from "../../../../../sidecar/peers/negotiation/ad.ts";
import {
  type Feature,
  FeatureError,
  u32Feature,
} from "../../../../../sidecar/peers/negotiation/feature.ts";
import {
  Negotiated,
  negotiationMismatch,
} from "../../../../../sidecar/peers/negotiation/negotiation.ts";
import { FeatureRegistry } from "../../../../../sidecar/peers/negotiation/registry.ts";

const u32 = (n: number): Uint8Array => new Uint8Array(new Uint32Array([n]).buffer);

function registryOf(...capabilities: Feature<number>[]): FeatureRegistry {
  const registry = new FeatureRegistry();
  for (const capability of capabilities) registry.register(capability);
  return registry;
}

function adOf(...capabilities: Feature<number>[]): FeatureAd {
  return registryOf(...capabilities).advertisement();
}

function negotiated(registry: FeatureRegistry, peer: FeatureAd): Negotiated {
  const result = registry.negotiate(peer);
  if (!result.ok) throw new Error(result.conflicts.map((c) => c.reason).join());
  return result.negotiated;
}

function codeOf(run: () => unknown): string {
  try {
    run();
  } catch (error) {
    if (error instanceof FeatureError) return error.code;
    throw error;
  }
  return "nothing thrown";
}

describe("feature registration", () => {
  test("entries are sorted by name whatever the order of registration", () => {
    const names = ["framing", "aae", "Z", "max-frame", "a"];
    const ad = adOf(...names.map((name) => u32Feature(name, [1])));
    expect(ad.entries.map((e) => e.name)).toEqual(["Z", "a", "aae", "framing", "max-frame"]);
  });

  test("values are advertised lowest to highest preference", () => {
    expect(adOf(u32Feature("a", [1, 2, 9])).entries[0]?.values).toEqual([u32(1), u32(2), u32(9)]);
  });

  test("a feature without supported values is refused", () => {
    const run = (): unknown => registryOf(u32Feature("a", []));
    expect(codeOf(run)).toBe("NO_SUPPORTED_VALUES");
  });

  test("a second feature with the same name is refused", () => {
    const run = (): unknown => registryOf(u32Feature("a", [1]), u32Feature("a", [2]));
    expect(codeOf(run)).toBe("DUPLICATE_NAME");
  });

  test("an empty and a non-ASCII name are refused", () => {
    expect(codeOf(() => registryOf(u32Feature("", [1])))).toBe("EMPTY_NAME");
    expect(codeOf(() => registryOf(u32Feature("ä", [1])))).toBe("NON_ASCII_NAME");
  });

  test("a value that does not survive encode and decode is refused", () => {
    const broken = { ...u32Feature("a", [1]), decode: () => undefined };
    expect(codeOf(() => registryOf(broken))).toBe("VALUE_NOT_DECODABLE");
  });

  test("a value over 16 KiB is refused", () => {
    const long = { ...u32Feature("a", [1]), encode: () => new Uint8Array(16_385) };
    expect(codeOf(() => registryOf(long))).toBe("VALUE_TOO_LONG");
  });
});

describe("a feature before any negotiation", () => {
  test("has its baseline, the least preferred value", () => {
    const a = u32Feature("a", [3, 4]);
    expect(registryOf(a).baselines().get(a)).toBe(3);
    expect(registryOf(a).baselines().shared).toEqual([]);
  });

  test("throws UNKNOWN_CAPABILITY if it was never registered", () => {
    const run = (): unknown =>
      registryOf()
        .baselines()
        .get(u32Feature("a", [1]));
    expect(codeOf(run)).toBe("UNKNOWN_CAPABILITY");
  });
});

describe("feature negotiation", () => {
  const a = u32Feature("a", [1, 2, 3]);

  test("chooses the highest common value", () => {
    expect(negotiated(registryOf(a), adOf(u32Feature("a", [2, 3, 4]))).get(a)).toBe(3);
  });

  test("drops values of the peer that do not decode here", () => {
    const peer = {
      entries: [{ name: "a", values: [new Uint8Array([9]), u32(2), u32(3).slice(1)] }],
    };
    expect(negotiated(registryOf(a), peer).get(a)).toBe(2);
  });

  test("ignores names that only the peer has", () => {
    const result = negotiated(registryOf(a), adOf(a, u32Feature("b", [1])));
    expect(result.shared).toEqual([{ name: "a", value: u32(3) }]);
  });

  test("leaves a feature that the peer lacks at its baseline, outside the shared result", () => {
    const result = negotiated(registryOf(a), adOf());
    expect(result.get(a)).toBe(1);
    expect(result.shared).toEqual([]);
  });

  test("uses the last of two entries with the same name", () => {
    const peer = { entries: [u32(3), u32(2)].map((v) => ({ name: "a", values: [v] })) };
    expect(negotiated(registryOf(a), peer).get(a)).toBe(2);
  });

  test("reports every feature without a common value, with both sides' values", () => {
    const b = u32Feature("b", [7]);
    const peer = adOf(u32Feature("a", [4, 5]), u32Feature("b", [8]));
    const result = registryOf(a, b).negotiate(peer);
    expect(result).toMatchObject({
      ok: false,
      conflicts: [
        {
          code: "NO_COMMON_VALUE",
          name: "a",
          localValues: [u32(1), u32(2), u32(3)],
          peerValues: [u32(4), u32(5)],
          reason: expect.stringMatching(/^capability a: .*03000000.*05000000/),
        },
        { code: "NO_COMMON_VALUE", name: "b" },
      ],
    });
  });

  test("fails if the peer advertises a feature without any value", () => {
    const peer = { entries: [{ name: "a", values: [] }] };
    expect(registryOf(a).negotiate(peer)).toMatchObject({ ok: false });
  });

  test("fails if merge returns a value that neither side offers", () => {
    const liar = { ...a, merge: () => 77 };
    expect(registryOf(liar).negotiate(adOf(a))).toMatchObject({ ok: false });
  });

  test("truncates the peer's long lists and values in the conflict message", () => {
    const values = Array.from({ length: 500 }, () => new Uint8Array(16_384));
    const result = registryOf(a).negotiate({ entries: [{ name: "a", values }] });
    if (result.ok) throw new Error("negotiated");
    expect(result.conflicts[0]?.reason.length).toBeLessThan(2000);
    expect(result.conflicts[0]?.reason).toContain("and 484 more");
  });

  test("with one peer does not change the result for another", () => {
    const registry = registryOf(a);
    const first = negotiated(registry, adOf(a));
    negotiated(registry, adOf(u32Feature("a", [1])));
    expect(first.get(a)).toBe(3);
  });
});

describe("the symmetry of negotiation", () => {
  const side = fc.dictionary(
    fc.constantFrom("a", "b", "c", "d"),
    fc.uniqueArray(fc.nat({ max: 6 }), { minLength: 1, maxLength: 4 }),
  );
  const build = (values: Record<string, number[]>): FeatureRegistry =>
    registryOf(
      ...Object.entries(values).map(([n, v]) =>
        u32Feature(
          n,
          v.toSorted((x, y) => x - y),
        ),
      ),
    );

  test("any two sides compute the same result, which is the highest common value", async () => {
    await fc.assert(
      fc.property(side, side, (left: Record<string, number[]>, right: typeof left) => {
        const one = build(left).negotiate(build(right).advertisement());
        const two = build(right).negotiate(build(left).advertisement());
        expect(one.ok).toBe(two.ok);
        if (!one.ok || !two.ok) return;
        expect(one.negotiated.shared).toEqual(two.negotiated.shared);
        expect(negotiationMismatch(one.negotiated, two.negotiated.shared)).toBeUndefined();
        for (const { name, value } of one.negotiated.shared) {
          const chosen = new DataView(value.buffer).getUint32(0, true);
          const common = (left[name] ?? []).filter((v) => right[name]?.includes(v));
          expect(chosen).toBe(Math.max(...common));
        }
      }),
      { numRuns: 500 },
    );
  });
});

describe("negotiationMismatch", () => {
  const result = new Negotiated(
    [
      { name: "a", value: u32(1) },
      { name: "b", value: u32(2) },
    ],
    new Map(),
  );

  test("ignores the order of features", () => {
    expect(negotiationMismatch(result, result.shared.toReversed())).toBeUndefined();
  });

  test.each([
    ["another value", [u32(1), u32(3)], ["a", "b"], /capability b: .*02000000.*03000000/],
    ["a missing name", [u32(1)], ["a"], "capability b: the peer's result lacks it"],
    ["an extra name", [u32(1), u32(2), u32(1)], ["a", "b", "c"], /"c".* not shared/],
    ["a doubled name", [u32(1), u32(2), u32(2)], ["a", "b", "b"], "names a capability twice"],
  ])("reports %s", (_, values, names, sentence) => {
    const claimed = names.map((name, i) => ({ name, value: values[i] ?? u32(0) }));
    expect(negotiationMismatch(result, claimed)).toMatch(sentence);
  });

  test("detects long values that differ only in their last byte", () => {
    const long = (last: number): Uint8Array => new Uint8Array(40).fill(last, 39);
    const mine = new Negotiated([{ name: "a", value: long(1) }], new Map());
    expect(negotiationMismatch(mine, [{ name: "a", value: long(2) }])).toContain("capability a");
  });
});
