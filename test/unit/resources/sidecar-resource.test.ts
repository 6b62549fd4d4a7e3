import { describe, expect, test } from "vitest";
import { check, schemas, sidecarResource } from "../../../resources/index.ts";
import {
  capabilityManifest,
  demandManifest,
  type Json,
  tierManifest,
} from "../../support/manifests.ts";

const origin = { name: "thumbnails", uid: "3f0c", generation: 7, descriptorSet: "ab".repeat(32) };

/** A manifest as it is read, with its defaults. */
function checked<T>(schema: Parameters<typeof check<T>>[0], manifest: Json): T {
  const result = check<T>(schema, manifest);
  if (!result.ok) throw new Error(JSON.stringify(result.refusals));
  return result.value;
}

/** What a sidecar finds in `spec`. */
const specOf = ({ spec }: { readonly spec: string }): Json => JSON.parse(spec);

describe("a resource as it is sent to a sidecar", () => {
  test("has its kind, its name, its version and the hash of its descriptors", () => {
    const told = sidecarResource(checked(schemas.Demand, demandManifest()), origin);
    expect(told).toMatchObject({ ...origin, kind: "Demand", generation: 7n });
  });

  test("has no uid or generation outside a cluster", () => {
    const demand = checked(schemas.Demand, demandManifest());
    const told = sidecarResource(demand, { name: "thumbnails" });
    expect(told).toMatchObject({ uid: "", generation: 0n, descriptorSet: "" });
  });

  test("has only the spec fields that sidecars use, with defaults filled in", () => {
    const demand = demandManifest();
    expect(specOf(sidecarResource(checked(schemas.Demand, demand), origin))).toEqual({
      contract: { request: "images.v1.ThumbnailRequest", response: "images.v1.Thumbnail" },
      store: "Memory",
      desiredProviders: 1,
      maxProviders: 1_000,
      lease: { duration: "45s", maxRuntime: "10m" },
      retry: { maxAttempts: 35, backoff: { initial: "200ms", max: "10m", factor: 2 } },
      queue: { maxJobs: 100_000, maxBytes: "256Mi", overflow: "Refuse" },
      deadLetter: { maxAge: "168h" },
      retention: {
        maxBytes: "64Mi",
        maxAge: "1h",
        keys: { maxAge: "24h" },
      },
      paused: false,
    });
  });

  test("omits fields that are not in the manifest and have no default", () => {
    const told = sidecarResource(checked(schemas.Capability, capabilityManifest()), origin);
    expect(specOf(told)).toEqual({
      contract: { request: "images.v1.ThumbnailRequest", response: "images.v1.Thumbnail" },
      concurrency: 1,
      maxDemands: 8,
    });
  });

  test("includes the port and path for push delivery", () => {
    const deliver = { port: 8080, path: "/work" };
    const manifest = capabilityManifest((it) => (it.spec.deliver = deliver));
    const told = sidecarResource(checked(schemas.Capability, manifest), origin);
    expect(specOf(told)).toMatchObject({ deliver });
  });

  test("has a tier's table and TTL settings, and no contract", () => {
    const manifest = tierManifest((it) => {
      it.spec.table = { entryCount: 500, hashSeed: "5f3a09c2d41b7e86" };
      it.spec.ttl = { idle: "1h" };
    });
    const told = sidecarResource(checked(schemas.SessionTier, manifest), { name: "carts" });
    expect(told).toMatchObject({ kind: "SessionTier", name: "carts", descriptorSet: "" });
    expect(specOf(told)).toEqual({
      maxStaleness: "0s",
      table: { entryCount: 500, entrySizeBytes: 1_024, hashSeed: "5f3a09c2d41b7e86" },
      ttl: { idle: "1h" },
    });
  });
});
