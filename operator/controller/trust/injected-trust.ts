/**
 * The CAs that a pod's sidecar was given when the pod was created. A sidecar that has not connected
 * since then can only do so while the operator still has one of them.
 */
import { createHash } from "node:crypto";
import { splitCertificates } from "../../../runtime/identity/pem.ts";
import { sidecarName, trustBundleVariable } from "../../injection/index.ts";
import { replaceCommand } from "../../manifests/index.ts";
import type { ApiObject } from "../../kubernetes/index.ts";

interface Container {
  readonly name: string;
  readonly env?: readonly { readonly name: string; readonly value?: string }[];
}

/** The fields of a pod that are read here. */
export interface InjectedPod extends ApiObject {
  readonly spec?: {
    readonly initContainers?: readonly Container[];
    readonly containers?: readonly Container[];
  };
}

/** This is cached for every pod, so it must be small. */
export interface InjectedTrust {
  /** As `caFingerprints` returns them. */
  readonly cas: readonly string[];
  /** The command that replaces the pod. */
  readonly restart: string;
}

/** The operator's bundles have at most three CAs. The rest of a longer one is ignored. */
const maxCas = 4;

/** A fingerprint of 16 hex digits for each CA in a bundle. */
export function caFingerprints(bundlePem: string): string[] {
  return splitCertificates(bundlePem)
    .slice(0, maxCas)
    .map((pem) => createHash("sha256").update(pem).digest("hex").slice(0, 16));
}

/** Undefined if the pod has no sidecar, or its sidecar has no trust bundle. */
export function injectedTrust({ metadata, spec }: InjectedPod): InjectedTrust | undefined {
  // In a relief pod, the sidecar is not an init container.
  const containers = [...(spec?.initContainers ?? []), ...(spec?.containers ?? [])];
  const sidecar = containers.find(({ name }) => name === sidecarName);
  const bundle = sidecar?.env?.find(({ name }) => name === trustBundleVariable)?.value;
  if (bundle === undefined) return undefined;
  return { cas: caFingerprints(bundle), restart: replaceCommand(metadata) };
}
