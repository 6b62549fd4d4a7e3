/**
 * Decides when a pod that opted in but has no sidecar gets a warning event. These pods are scanned
 * periodically, a page at a time, so only the warnings have to be remembered.
 */
import type { ReconcileEvent } from "./outcome.ts";

export interface MissingPod {
  readonly uid: string;
  readonly namespace: string;
  readonly name: string;
  /** Whether a controller replaces the pod when it is deleted. */
  readonly hasController: boolean;
}

/** How many pods lack their sidecar, by namespace. */
export type MissingCounts = ReadonlyMap<string, number>;

export const missingLimits = {
  /** Pods that are remembered. Further ones are counted, but get no event. */
  maxPods: 10_000,
  /** The remaining pods get their events in later scans. */
  maxEventsPerScan: 100,
  /** Namespaces that are counted by name. The rest are counted together as `other`. */
  maxNamespaces: 200,
  /**
   * A warning is repeated after an hour, which is how long the API server retains an event. The
   * interval then doubles, which makes ten warnings in three weeks.
   */
  repeatAfterMs: 3_600_000,
} as const;

/** The key under which namespaces beyond `maxNamespaces` are counted. */
export const otherNamespaces = "other";

interface Warning {
  readonly nextMs: number;
  readonly waitMs: number;
  readonly scan: number;
}

/** The warnings that this leader has emitted. A new leader starts with none. */
export class MissingSidecars {
  readonly #remedy: (pod: MissingPod) => string;
  readonly #warnings = new Map<string, Warning>();
  #counts = new Map<string, number>();
  #scan = 0;
  #events = 0;

  /**
   * @param injects whether sidecars are injected automatically, rather than by `spillway inject`.
   */
  constructor(injects: boolean) {
    this.#remedy = injects ? recreateRemedy : manualInjectionRemedy;
  }

  /**
   * Begins a scan. The counts of an unfinished scan are dropped, but its warnings are remembered.
   */
  beginScan(): void {
    this.#scan += 1;
    this.#events = 0;
    this.#counts = new Map();
  }

  /**
   * Records a pod in the current scan. Recording it twice is harmless.
   * @returns the event to emit, if one is due.
   */
  record(pod: MissingPod, nowMs: number): ReconcileEvent | undefined {
    const warning = this.#warnings.get(pod.uid);
    if (warning?.scan === this.#scan) return undefined;
    this.#count(pod.namespace);
    if (warning === undefined && this.#warnings.size >= missingLimits.maxPods) return undefined;
    const { repeatAfterMs, maxEventsPerScan } = missingLimits;
    const next = warning ?? { nextMs: nowMs, waitMs: repeatAfterMs };
    const scan = this.#scan;
    if (next.nextMs > nowMs || this.#events >= maxEventsPerScan) {
      this.#warnings.set(pod.uid, { ...next, scan });
      return undefined;
    }
    this.#events += 1;
    const { waitMs } = next;
    this.#warnings.set(pod.uid, { nextMs: nowMs + waitMs, waitMs: 2 * waitMs, scan });
    const note = `The pod should have a sidecar but has none, so Demands and Capabilities do not work in it. ${this.#remedy(pod)}`;
    return { type: "Warning", reason: "SidecarMissing", note };
  }

  /** Ends the scan, forgets the pods that it did not find, and returns the counts. */
  endScan(): MissingCounts {
    for (const [uid, { scan }] of this.#warnings)
      if (scan !== this.#scan) this.#warnings.delete(uid);
    return this.#counts;
  }

  #count(namespace: string): void {
    const isKnown = this.#counts.has(namespace);
    const key =
      isKnown || this.#counts.size < missingLimits.maxNamespaces ? namespace : otherNamespaces;
    this.#counts.set(key, (this.#counts.get(key) ?? 0) + 1);
  }
}

function recreateRemedy({ namespace, name, hasController }: MissingPod): string {
  const again = hasController
    ? `Its controller creates it again after: kubectl delete pod ${name} -n ${namespace}`
    : "Create it again.";
  return `Only new pods get a sidecar. ${again}`;
}

function manualInjectionRemedy(): string {
  return "This installation does not add sidecars by itself. Pass the pod's manifest to spillway inject, and create the pod again.";
}
