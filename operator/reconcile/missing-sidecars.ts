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
  maxEventsPerLook: 100,
  /** Namespaces that are counted by name. The rest are counted together as `other`. */
  maxNamespaces: 200,
  /**
   * A warning is repeated after an hour, which is how long the API server retains an event. The
   * interval then doubles, which makes ten warnings in three weeks.
   */
  againAfterMs: 3_600_000,
} as const;

/** The key under which namespaces beyond `maxNamespaces` are counted. */
export const otherNamespaces = "other";

interface Told {
  readonly nextMs: number;
  readonly waitMs: number;
  readonly look: number;
}

/** The warnings that this leader has emitted. A new leader starts with none. */
export class MissingSidecars {
  readonly #remedy: (pod: MissingPod) => string;
  readonly #told = new Map<string, Told>();
  #counts = new Map<string, number>();
  #look = 0;
  #events = 0;

  /**
   * @param injects whether sidecars are injected automatically, rather than by `spillway inject`.
   */
  constructor(injects: boolean) {
    this.#remedy = injects ? createdAgain : injectedByHand;
  }

  /**
   * Begins a scan. The counts of an unfinished scan are dropped, but its warnings are remembered.
   */
  begin(): void {
    this.#look += 1;
    this.#events = 0;
    this.#counts = new Map();
  }

  /**
   * Records a pod in the current scan. Recording it twice is harmless.
   * @returns the event to emit, if one is due.
   */
  see(pod: MissingPod, nowMs: number): ReconcileEvent | undefined {
    const told = this.#told.get(pod.uid);
    if (told?.look === this.#look) return undefined;
    this.#count(pod.namespace);
    if (told === undefined && this.#told.size >= missingLimits.maxPods) return undefined;
    const { againAfterMs, maxEventsPerLook } = missingLimits;
    const next = told ?? { nextMs: nowMs, waitMs: againAfterMs };
    const look = this.#look;
    if (next.nextMs > nowMs || this.#events >= maxEventsPerLook) {
      this.#told.set(pod.uid, { ...next, look });
      return undefined;
    }
    this.#events += 1;
    const { waitMs } = next;
    this.#told.set(pod.uid, { nextMs: nowMs + waitMs, waitMs: 2 * waitMs, look });
    const note = `The pod should have a sidecar but has none, so Demands and Capabilities do not work in it. ${this.#remedy(pod)}`;
    return { type: "Warning", reason: "SidecarMissing", note };
  }

  /** Ends the scan, forgets the pods that it did not find, and returns the counts. */
  end(): MissingCounts {
    for (const [uid, { look }] of this.#told) if (look !== this.#look) this.#told.delete(uid);
    return this.#counts;
  }

  #count(namespace: string): void {
    const isKnown = this.#counts.has(namespace);
    const key =
      isKnown || this.#counts.size < missingLimits.maxNamespaces ? namespace : otherNamespaces;
    this.#counts.set(key, (this.#counts.get(key) ?? 0) + 1);
  }
}

function createdAgain({ namespace, name, hasController }: MissingPod): string {
  const again = hasController
    ? `Its controller creates it again after: kubectl delete pod ${name} -n ${namespace}`
    : "Create it again.";
  return `Only new pods get a sidecar. ${again}`;
}

function injectedByHand(): string {
  return "This installation does not add sidecars by itself. Pass the pod's manifest to spillway inject, and create the pod again.";
}
