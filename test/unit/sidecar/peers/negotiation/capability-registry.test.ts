import { expect, test } from "vitest";
import {
  CapabilityRegistry,
  decodeAd,
  encodeAd,
  type FeatureAd,
  u32Feature,
} from "../../../../../sidecar/peers/negotiation/index.ts";

const format = u32Feature("format", [1, 2, 3]);
const lacking = { entries: [] };

function adOf(...values: number[]): FeatureAd {
  return { entries: [{ name: "format", values: values.map((value) => format.encode(value)) }] };
}

test.each([
  ["the baseline before any negotiation", [], 1],
  ["the best value of all members", [adOf(1, 2), adOf(1, 2, 3, 4)], 2],
  ["a value that every member has, not the lowest of the best", [adOf(1, 3), adOf(1, 2)], 1],
  ["the baseline while a member is unknown", [adOf(1, 2, 3), undefined], 1],
  ["the baseline while a member lacks the feature", [adOf(1, 2, 3), lacking], 1],
  ["undefined if only pairs have a common value", [adOf(2), adOf(3)], undefined],
  ["undefined without a common value, though a member is unknown", [adOf(4), undefined], undefined],
])("the current value is %s", (_case, ads, expected) => {
  for (const ordered of [ads, ads.toReversed()]) {
    const registry = new CapabilityRegistry();
    registry.register(format);
    for (const [index, ad] of ordered.entries()) registry.setMember(`${index}`, ad);
    expect(registry.current(format)).toBe(expected);
  }
});

test("a feature that was not registered is refused", () => {
  expect(() => new CapabilityRegistry().current(format)).toThrow(
    expect.objectContaining({ code: "UNKNOWN_CAPABILITY" }),
  );
});

test("a decoded advertisement does not change when its source Buffer is overwritten", () => {
  const bytes = Buffer.from(encodeAd(adOf(1, 2)));
  const decoded = decodeAd(bytes);
  bytes.fill(0);
  expect(decoded).toEqual({ ok: true, ad: adOf(1, 2) });
});
