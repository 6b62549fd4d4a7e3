/** A copy is worth something only at a pod that stays. */
import type { HandOverEffect, WorkPeer } from "../../../sidecar/work/engine/index.ts";
import { type ObservedDemand, Violation, type Watcher } from "../work/observed.ts";
import type { World } from "../world.ts";

/** No pod that is ending offers to keep one, and no queue relies on one at a pod that is gone. */
export class GoodCopy implements Watcher {
  readonly name = "good-copy";
  readonly #world: World;
  readonly #noticeMs: number;
  readonly #diedAtMs = new Map<string, number>();
  /** Queues that have said that their pods are ending. */
  readonly #ending = new Set<string>();

  /** @param noticeMs after this every pod knows that a connection is lost. */
  constructor(world: World, noticeMs: number) {
    this.#world = world;
    this.#noticeMs = noticeMs;
  }

  nodeDied({ nodeId }: WorkPeer): void {
    this.#diedAtMs.set(nodeId, this.#world.nowMs);
  }

  afterDemand({ id, node, lasting }: ObservedDemand): void {
    this.#diedAtMs.delete(node.nodeId);
    const { backup, isHandedOver } = lasting;
    if (backup?.isComplete !== true || isHandedOver) return;
    if (this.#world.nowMs - (this.#diedAtMs.get(backup.nodeId) ?? Infinity) > this.#noticeMs) {
      throw new Violation(this.name, `${id} relies on its copy at ${backup.nodeId}, which is gone`);
    }
  }

  said({ id }: ObservedDemand, effect: HandOverEffect): void {
    if (effect.type === "announceStopping") this.#ending.add(id);
    if (effect.type !== "sendResponse" || effect.response.case !== "offered") return;
    if (effect.response.value.isWilling && this.#ending.has(id)) {
      throw new Violation(this.name, `${id} is ending, and offers to keep a copy`);
    }
  }
}
