/** Builds resources in the form that the operator's caches store. */
import {
  type CachedCapability,
  type CachedDemand,
  type CachedTier,
  transformCapability,
  transformDemand,
  transformTier,
} from "../../../../operator/controller/cache/cached-resource.ts";
import {
  capabilityManifest,
  demandManifest,
  type Json,
  tierManifest,
} from "../../../support/manifests.ts";

function metadata(name: string): Json {
  return {
    name,
    namespace: "shop",
    uid: `uid-${name}`,
    resourceVersion: "7",
    generation: 1,
    creationTimestamp: "2025-12-31T00:00:00Z",
    managedFields: [{ manager: "kubectl" }],
  };
}

/** The Demand `thumbnails`. `change` edits the manifest before it is cached. */
export function cachedDemand(
  change: (it: Json) => void = () => {},
  previous?: CachedDemand,
): CachedDemand {
  const manifest = demandManifest();
  manifest.metadata = metadata("thumbnails");
  change(manifest);
  return transformDemand(manifest, previous);
}

/** The Capability `thumbnailer`; as `cachedDemand`. */
export function cachedCapability(
  change: (it: Json) => void = () => {},
  previous?: CachedCapability,
): CachedCapability {
  const manifest = capabilityManifest();
  manifest.metadata = metadata("thumbnailer");
  change(manifest);
  return transformCapability(manifest, previous);
}

/** The SessionTier `carts`; as `cachedDemand`. */
export function cachedTier(
  change: (it: Json) => void = () => {},
  previous?: CachedTier,
): CachedTier {
  const manifest = tierManifest((it) => {
    it.metadata = metadata("carts");
    change(it);
  });
  return transformTier(manifest, previous);
}
