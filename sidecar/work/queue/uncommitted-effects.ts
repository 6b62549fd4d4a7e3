import type { DemandEffect } from "./demand-events.ts";

/** Estimated sizes in bytes. `message` includes the `HeldTick` around it. */
const sizes = { message: 1_024, lease: 128 } as const;

/** A position in both commit sequences: a tick at the backup, and a write to the log. */
export interface CommitPosition {
  readonly tick: number;
  readonly write: number;
}

type HeldEffect = DemandEffect | { readonly type: "sendToPod" };

/** The effects of one tick, and the position that must be committed before they are released. */
interface HeldTick<Effect> extends CommitPosition {
  readonly effects: readonly Effect[];
}

/**
 * Replies and other effects that wait until the backup and the log have committed their changes.
 */
export class UncommittedEffects<Effect extends HeldEffect = DemandEffect> {
  #ticks: HeldTick<Effect>[] = [];
  #bytes = 0;

  /** The size of the held results and messages to workers, without requests. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Holds the effects of a tick, behind those of earlier ticks. */
  add(effects: readonly Effect[], { tick, write }: CommitPosition): void {
    if (effects.length === 0) return;
    this.#count(effects, 1);
    this.#ticks.push({ tick, write, effects });
  }

  /** Removes and returns the effects that are committed, in order. */
  release(committed: CommitPosition): Effect[] {
    const isReady = ({ tick, write }: CommitPosition): boolean =>
      tick <= committed.tick && write <= committed.write;
    const firstHeld = this.#ticks.findIndex((it) => !isReady(it));
    const ready = this.#ticks.splice(0, firstHeld === -1 ? Infinity : firstHeld);
    const effects: Effect[] = [];
    for (const tick of ready) for (const effect of tick.effects) effects.push(effect);
    this.#count(effects, -1);
    return effects;
  }

  #count(effects: readonly Effect[], sign: 1 | -1): void {
    for (const effect of effects) this.#bytes += sign * sizeOf(effect);
  }
}

function sizeOf(effect: HeldEffect): number {
  if (effect.type === "outcome") {
    const { outcome } = effect.job;
    return outcome?.kind === "result" ? outcome.result.length : 0;
  }
  if (effect.type !== "send") return 0;
  const { kind } = effect.message;
  return sizes.message + (kind.case === "settled" ? kind.value.leases.length * sizes.lease : 0);
}
