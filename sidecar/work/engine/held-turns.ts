/** What a queue has said, and nobody may hear before its copy or its disk has the changes. */
import type { LastingEffect } from "./lasting-events.ts";

/** Estimates, in bytes. `message` includes the `HeldTurn` around it. */
const sizes = { message: 1_024, lease: 128 } as const;

/** A turn of the copy, and a write of the disk. */
export interface Saved {
  readonly turn: number;
  readonly write: number;
}

/** What is said of a turn, once this is saved. */
interface HeldTurn extends Saved {
  readonly effects: readonly LastingEffect[];
}

/** See the head of the file. */
export class HeldTurns {
  #turns: HeldTurn[] = [];
  #bytes = 0;

  get isEmpty(): boolean {
    return this.#turns.length === 0;
  }

  /** Bytes of the results and of the messages to workers that wait, without requests. */
  get bytes(): number {
    return this.#bytes;
  }

  /** What a turn says follows what was said before it. */
  add(effects: readonly LastingEffect[], { turn, write }: Saved): void {
    if (effects.length === 0) return;
    this.#count(effects, 1);
    this.#turns.push({ turn, write, effects });
  }

  /** Takes out what may be said now, in order. */
  release(saved: Saved): LastingEffect[] {
    const isReady = ({ turn, write }: Saved): boolean => turn <= saved.turn && write <= saved.write;
    const firstHeld = this.#turns.findIndex((it) => !isReady(it));
    const ready = this.#turns.splice(0, firstHeld === -1 ? Infinity : firstHeld);
    const effects = ready.flatMap((it) => it.effects);
    this.#count(effects, -1);
    return effects;
  }

  /** Drops all other effects. */
  keepOnly(isKept: (effect: LastingEffect) => boolean): void {
    const turns = this.#turns;
    this.#turns = [];
    this.#bytes = 0;
    for (const held of turns) this.add(held.effects.filter(isKept), held);
  }

  #count(effects: readonly LastingEffect[], sign: 1 | -1): void {
    for (const effect of effects) this.#bytes += sign * bytesOf(effect);
  }
}

function bytesOf(effect: LastingEffect): number {
  if (effect.type === "outcome") {
    const { outcome } = effect.item;
    return outcome?.kind === "result" ? outcome.result.length : 0;
  }
  if (effect.type !== "send") return 0;
  const { kind } = effect.message;
  return sizes.message + (kind.case === "settled" ? kind.value.leases.length * sizes.lease : 0);
}
