import { randomBytes } from "node:crypto";
import { expect, test } from "vitest";
import { readCached } from "../../../../../operator/controller/cache/cached-resource.ts";
import { cachedCapability, cachedDemand, cachedTier } from "../cached-resources.ts";
import { type Json } from "../../../../support/manifests.ts";
import { storedCapability, storedDemand } from "../../reconcile/reconcile-rig.ts";

const status: Json = {
  observedGeneration: 1,
  selectedPods: 3,
  conditions: [
    {
      type: "Accepted",
      status: "True",
      observedGeneration: 1,
      lastTransitionTime: "2026-01-01T00:00:00Z",
      reason: "Valid",
      message: "The spec is valid.",
    },
  ],
};

const scaled = (it: Json) => {
  it.spec.scale = { targetRef: { kind: "Deployment", name: "worker" }, maxReplicas: 3 };
};

test.each([
  ["a bare one", () => {}],
  ["one with a status", (it: Json) => (it.status = status)],
  ["one that cannot be read", (it: Json) => (it.spec.maxProviders = "many")],
  ["one that is paused", (it: Json) => (it.metadata.annotations = paused)],
  [
    "one that is being deleted",
    (it: Json) => (it.metadata.deletionTimestamp = "2026-01-01T00:00:00Z"),
  ],
])("a Demand is read back from the cache unchanged: %s", (_, change: (it: Json) => void) => {
  expect(readCached(cachedDemand(change))).toEqual(storedDemand(change));
});

const paused = { "spillway.dev/reconcile": "paused" };

test("a Capability is read back from the cache unchanged", () => {
  expect(readCached(cachedCapability(scaled))).toEqual(storedCapability(scaled));
});

test("a cached resource has a summary that needs no decoding", () => {
  const contractMap = "shop/images";
  const route = "shop/images.v1.ThumbnailRequest/images.v1.Thumbnail";
  expect(cachedDemand().cachedSpec?.summary).toEqual({
    selector: { matchLabels: { app: "web" } },
    route,
    contractMap,
    scaleTarget: undefined,
    desiredProviders: 1,
    maxProviders: 1_000,
    isInDatabase: false,
    hasStandbys: true,
    maxJobs: 100_000,
  });
  expect(cachedCapability(scaled).cachedSpec?.summary).toMatchObject({
    scaleTarget: "shop/Deployment/worker",
  });
  expect(cachedDemand((it) => (it.spec.maxProviders = "many")).cachedSpec?.summary).toBeUndefined();
});

test("a new version shares its unchanged spec or status with the previous one", () => {
  const before = cachedDemand();
  const after = cachedDemand((it) => {
    it.metadata.resourceVersion = "8";
    it.status = status;
  }, before);
  expect(after.cachedSpec).toBe(before.cachedSpec);
  expect(after.metadata.resourceVersion).toBe("8");
  const again = cachedDemand((it) => {
    it.metadata.generation = 2;
    it.spec.maxProviders = 7;
    it.status = status;
  }, after);
  expect(again.cachedSpec).not.toBe(before.cachedSpec);
  expect(again.cachedStatus).toBe(after.cachedStatus);
});

test("a version with the same generation keeps its changed metadata and status", () => {
  const change = (it: Json) => {
    it.metadata.resourceVersion = "8";
    it.metadata.annotations = paused;
    it.metadata.deletionTimestamp = "2026-01-01T00:00:00Z";
    it.status = { ...status, observedGeneration: "odd" };
  };
  const withStatus = cachedDemand((it) => (it.status = status));
  expect(readCached(cachedDemand(change, withStatus))).toEqual(storedDemand(change));
  const scaling = cachedCapability(scaled);
  const later = (it: Json) => {
    scaled(it);
    change(it);
  };
  expect(readCached(cachedCapability(later, scaling))).toEqual(storedCapability(later));
});

test("a recreated object does not inherit the metadata of its predecessor", () => {
  const change = (it: Json) => (it.metadata.uid = "new");
  expect(cachedDemand(change, cachedDemand()).metadata).toEqual(cachedDemand(change).metadata);
});

test("reading an object that was never cached throws", () => {
  const { kind, metadata } = cachedDemand();
  expect(() => readCached({ kind, metadata })).toThrow(/thumbnails was not read/);
});

test("a large contract or annotation of a resource is not cached", () => {
  const descriptorSet = randomBytes(256 * 1_024).toString("base64");
  const change = (it: Json) => {
    it.metadata.annotations = { "spillway.dev/reconcile": "x".repeat(200_000) };
    it.spec.contract.schema = { descriptorSet };
  };
  const demand = cachedDemand(change);
  const capability = cachedCapability(change);
  expect([readCached(demand).ok, readCached(capability).ok]).toEqual([true, true]);
  for (const kept of [demand, capability]) {
    expect(JSON.stringify(kept).length).toBeLessThan(10_000);
    expect(kept.cachedSpec?.validated.sizeBytes).toBeLessThan(5_000);
  }
});

test.each([
  ["no status", {}, undefined, true],
  ["a status that says so", {}, { shared: true }, true],
  ["the status of an earlier operator", {}, { selectedPods: 1 }, false],
  ["such a status, and redis", { redis: {} }, { selectedPods: 1 }, true],
])("a tier without relief that has %s: %j, %j is shared: %s", (_name, spec, stored, isShared) => {
  const tier = cachedTier((it) => {
    Object.assign(it.spec, { perPod: false, ...spec });
    it.status = stored;
  });
  expect(readCached(tier).ok).toBe(true);
  const { cachedSpec, lacksRelief = false } = tier;
  expect([cachedSpec?.summary?.relief !== undefined, lacksRelief]).toEqual([isShared, isShared]);
});
