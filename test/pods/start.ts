/** Prepares a cluster and its images before the first test on pods. See `open-rig.ts`. */
import type { TestProject } from "vitest/node";
import { KindRig } from "./kind-rig.ts";
import { loadImages, openRig } from "./open-rig.ts";
import { setup as compile } from "../support/build-once.ts";

declare module "vitest" {
  interface ProvidedContext {
    /** Which rig the tests have: its kind, and its kubeconfig. */
    readonly rig: { readonly kind: "namespace" | "kind"; readonly kubeconfig: string };
  }
}

function tell(line: string): void {
  process.stderr.write(`test:pods: ${line}\n`);
}

/** Runs once for all files. */
export function setup(project: TestProject): () => void {
  compile();
  const { rig, end } = openRig(tell);
  // Vitest does not end what this began when it is interrupted.
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, end);
  loadImages(rig, tell);
  const kind = rig instanceof KindRig ? "kind" : "namespace";
  project.provide("rig", { kind, kubeconfig: rig.kubeconfig });
  return end;
}
