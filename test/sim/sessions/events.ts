/** The checker `events`: a subscribed front gets the event of each write, or `missed` after it. */
import type { Call, KeyEvent } from "../../../sidecar/sessions/protocol/messages.ts";
import type { RouterResult } from "../../../sidecar/sessions/protocol/router.ts";
import type { World } from "../world.ts";

/** A front notices a dead channel within this time. */
const graceMs = 3_000;

/** Follows each event by the identity of its object, which the simulated network keeps. */
export class EventLedger {
  readonly #world: World;
  readonly #fail: (checker: string, message: string) => void;
  readonly #lastEmittedAtMs = new Map<string, number>();
  /** For each running front, the events that it is owed, with their times. */
  readonly #owed = new Map<string, Map<KeyEvent, number>>();

  constructor(world: World, fail: (checker: string, message: string) => void) {
    this.#world = world;
    this.#fail = fail;
  }

  subscribed(front: string): void {
    this.#owed.set(front, new Map());
  }

  died(front: string): void {
    this.#owed.delete(front);
  }

  emitted(event: KeyEvent): void {
    this.#lastEmittedAtMs.set(`${event.kind} ${event.key}`, this.#world.nowMs);
    for (const owed of this.#owed.values()) owed.set(event, this.#world.nowMs);
  }

  received(front: string, event: KeyEvent | { readonly type: "missed" }): void {
    if (event.type === "missed") this.#owed.get(front)?.clear();
    else this.#owed.get(front)?.delete(event);
  }

  acknowledged(call: Call, result: RouterResult, startMs: number): void {
    const isNew = call.type === "write" && result.type === "session" && result.isNew;
    const isEnd = call.type === "end" && result.type === "ended" && result.wasAlive;
    if (!isNew && !isEnd) return;
    const ending = call.type === "end" && call.revokes ? "revoke" : "delete";
    const name = `${isNew ? "arrive" : ending} ${call.key}`;
    if ((this.#lastEmittedAtMs.get(name) ?? -1) >= startMs) return;
    this.#fail("events", `no primary has emitted ${name}`);
  }

  /** Call it after the faults have ended. */
  check(): void {
    for (const [front, owed] of this.#owed) {
      for (const [{ kind, key }, atMs] of owed) {
        if (atMs > this.#world.nowMs - graceMs) break;
        this.#fail("events", `${front} got neither ${kind} ${key} of ${atMs} ms, nor missed`);
      }
    }
  }
}
