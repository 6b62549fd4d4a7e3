import type { Logger, Timers } from "../../runtime/index.ts";
import type { FullConfig } from "../control/protocol/index.ts";

/**
 * A hold ends this long after its start or its last renewal. It is also the default progress
 * deadline of a Deployment.
 */
export const maxHoldMs = 600_000;

export interface ReadinessHoldComponents {
  readonly timers: Timers;
  readonly logger: Logger;
  /** Replaces the peers to which the node keeps a connection for the sake of the hold. */
  readonly connectTo: (nodeIds: ReadonlySet<string>) => void;
}

/**
 * Keeps a new pod unready while the operator asks for that, so that a rollout waits for its queues
 * (operator/reconcile/demand/rollout.ts). Only the first configuration can begin a hold. A pod that
 * has been ready must never be taken out of its Service for the sake of a queue.
 */
export class ReadinessHold {
  readonly #components: ReadinessHoldComponents;
  /** The operator no longer names a peer that was reached, but must go on seeing the connection. */
  readonly #testedNodes = new Set<string>();
  #renewal: number | undefined;
  #cancelTimer: (() => void) | undefined;
  #isReleased = false;

  constructor(components: ReadinessHoldComponents) {
    this.#components = components;
  }

  get isReleased(): boolean {
    return this.#isReleased;
  }

  /** Call it with each configuration, once the node runs. */
  configured(hold: FullConfig["hold"]): void {
    if (this.#isReleased) return;
    if (hold === undefined) return this.release();
    for (const nodeId of hold.testedNodes) this.#testedNodes.add(nodeId);
    this.#components.connectTo(this.#testedNodes);
    const isRenewed = hold.renewal !== 0 && hold.renewal !== this.#renewal;
    if (this.#cancelTimer !== undefined && !isRenewed) return;
    this.#renewal = hold.renewal;
    this.#cancelTimer?.();
    this.#cancelTimer = this.#components.timers.after(maxHoldMs, () => {
      const message = "the pod becomes ready, although its queues may not be safe for a rollout";
      this.#components.logger.warn({ waitedMs: maxHoldMs }, message);
      this.release();
    });
  }

  release(): void {
    this.#isReleased = true;
    this.#cancelTimer?.();
    this.#components.connectTo(new Set());
  }
}
