/** Builds valid manifests, which a test can then edit. */

/** A plain value of JSON that a test may change anywhere. */
export type Json = any; // oxlint-disable-line typescript/no-explicit-any

/** A valid Demand named `thumbnails` for programs labelled `app: web`. */
export function demandManifest(change: (manifest: Json) => void = () => {}): Json {
  const manifest = {
    apiVersion: "spillway.dev/v1alpha1",
    kind: "Demand",
    metadata: { name: "thumbnails" },
    spec: {
      store: "Memory",
      contract: {
        request: "images.v1.ThumbnailRequest",
        response: "images.v1.Thumbnail",
        schema: { configMapRef: { name: "images", key: "images.binpb" } },
      },
      selector: { matchLabels: { app: "web" } },
    },
  };
  change(manifest);
  return manifest;
}

/** A valid Capability named `thumbnailer` for programs labelled `app: worker`. */
export function capabilityManifest(change: (manifest: Json) => void = () => {}): Json {
  const manifest = demandManifest();
  manifest.kind = "Capability";
  manifest.metadata.name = "thumbnailer";
  delete manifest.spec.store;
  manifest.spec.selector = { matchLabels: { app: "worker" } };
  change(manifest);
  return manifest;
}

/**
 * A valid SessionTier named `carts` for programs labelled `app: web`. Most tests need no relief
 * pods, so it has `perPod` unless the change sets that field or `relief`.
 */
export function tierManifest(change: (manifest: Json) => void = () => {}): Json {
  const manifest = {
    apiVersion: "spillway.dev/v1alpha1",
    kind: "SessionTier",
    metadata: { name: "carts" },
    spec: { front: { selector: { matchLabels: { app: "web" } } } },
  };
  change(manifest);
  const { spec }: Json = manifest;
  if (typeof spec === "object" && spec?.relief === undefined)
    Object.assign(spec ?? {}, { perPod: true, ...spec });
  return manifest;
}

/** A valid manifest of each kind. */
export const manifestOf = {
  Demand: demandManifest,
  Capability: capabilityManifest,
  SessionTier: tierManifest,
} as const;
