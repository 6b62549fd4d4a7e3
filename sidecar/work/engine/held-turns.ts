import type { LastingEffect } from "./lasting-events.ts";

/** Estimated sizes in bytes. `message` includes the `HeldTick` around it. */
const sizes = { message: 1_024, lease: 128 } as const;

/** A position in both commit sequences: a tick at the backup, and a write to the log. */
export interface Saved {
  readonly turn: number;
  readonly write: number;
}

/** The effects of one tick, and the position that must be committed before they are released. */
interface HeldTurn extends Saved {
  readonly effects: readonly LastingEffect[];
}

/**
 * Replies and other effects that wait until the backup and the log have committed their changes.
 */
export class HeldTurns {
  #turns: HeldTurn[] = [];
  #bytes = 0;

  get isEmpty(): boolean {
    return this.#turns.length === 0;
  }

  /** The size of the held results and messages to providers, without requests. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Holds the effects of a tick, behind those of earlier ticks. */
  add(effects: readonly LastingEffect[], { turn, write }: Saved): void {
    if (effects.length === 0) return;
    this.#count(effects, 1);
    this.#turns.push({ turn, write, effects });
  }

  /** Removes and returns the effects that are committed, in order. */
  release(saved: Saved): LastingEffect[] {
    const isReady = ({ turn, write }: Saved): boolean => turn <= saved.turn && write <= saved.write;
    const firstHeld = this.#turns.findIndex((it) => !isReady(it));
    const ready = this.#turns.splice(0, firstHeld === -1 ? Infinity : firstHeld);
    const effects = ready.flatMap((it) => it.effects);
    this.#count(effects, -1);
    return effects;
  }

  /** Discards the effects that do not match. */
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
