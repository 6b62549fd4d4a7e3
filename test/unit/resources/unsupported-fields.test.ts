import { expect, test } from "vitest";
import { check, unsupportedFields, schemas } from "../../../resources/index.ts";
import {
  capabilityManifest,
  demandManifest,
  type Json,
  tierManifest,
} from "../../support/manifests.ts";

function fieldsOf(change: (manifest: Json) => void): unknown {
  const checked = check(schemas.Demand, demandManifest(change));
  return checked.ok && unsupportedFields(checked.value);
}

test("a rate limit is accepted and not carried out", () => {
  expect(fieldsOf(() => {})).toEqual([]);
  expect(fieldsOf((it) => (it.spec.queue = { durability: "Disk" }))).toEqual([]);
  expect(fieldsOf((it) => (it.spec.rateLimit = { perSecond: 5 }))).toEqual([
    { path: ["spec", "rateLimit"], value: "present" },
  ]);
});

test("everything of a Capability is carried out", () => {
  const checked = check(schemas.Capability, capabilityManifest());
  expect(checked.ok && unsupportedFields(checked.value)).toEqual([]);
});

test("everything of a SessionTier is carried out", () => {
  const checked = check(
    schemas.SessionTier,
    tierManifest((it) => (it.spec.relief = {})),
  );
  expect(checked.ok && unsupportedFields(checked.value)).toEqual([]);
});
