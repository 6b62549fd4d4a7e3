import type { HandOverEffect } from "../../../sidecar/work/engine/index.ts";
import { type ObservedDemand, Violation, type Watcher } from "../work/observed.ts";

/** A replica is worth something only at a pod that stays, so no stopping pod offers to keep one. */
export class GoodCopy implements Watcher {
  readonly name = "good-copy";
  /** Queues that have said that their pods are ending. */
  readonly #ending = new Set<string>();

  said({ id }: ObservedDemand, effect: HandOverEffect): void {
    if (effect.type === "announceStopping") this.#ending.add(id);
    if (effect.type !== "sendResponse" || effect.response.case !== "offered") return;
    if (effect.response.value.isWilling && this.#ending.has(id)) {
      throw new Violation(this.name, `${id} is ending, and offers to keep a copy`);
    }
  }
}
