/** A checker: a session is there until its time is over, by the right clock, and not after it. */
import { stampMs } from "../../../runtime/pure/stamp.ts";
import type { SessionRecord } from "../../../sidecar/ring/engine/index.ts";
import type { SessionLife } from "../../../sidecar/sessions/table/index.ts";

/** Clocks are the same that differ by less, ms. */
export const toleratedMs = 1_000;

/** What a relay said of a session. */
interface Seen {
  readonly isThere: boolean;
  readonly nowMs: number;
  /** The end that an answered use gave it; 0: there was none. */
  readonly usedUntilMs: number;
}

/** Of the sessions of one key. */
export class SessionEnds {
  readonly #life: SessionLife;
  /** When sessions really began, by their hard ends. */
  readonly #beganMs = new Map<number, number>();

  constructor(life: SessionLife) {
    this.#life = life;
  }

  /** `afterOffer` may give this session a later `began`. That must not make it younger. */
  keepAge({ began, hardEndsAtMs }: SessionRecord): void {
    if (!this.#beganMs.has(hardEndsAtMs)) this.#beganMs.set(hardEndsAtMs, stampMs(began));
  }

  /** @returns the checker and its message; undefined: all is right. */
  violation(record: SessionRecord, seen: Seen): readonly [string, string] | undefined {
    const { isThere, nowMs, usedUntilMs } = seen;
    const beganMs = this.#beganMs.get(record.hardEndsAtMs) ?? stampMs(record.began);
    const hardEndMs = beganMs + this.#life.maxAgeMs;
    const writtenMs = Math.min(stampMs(record.stamp) + this.#life.ttlMs, hardEndMs);
    const endMs = Math.max(writtenMs, usedUntilMs);
    if (isThere && nowMs > hardEndMs + toleratedMs) {
      return ["hard-end", `is there ${nowMs - hardEndMs} ms after its end`];
    }
    if (isThere || nowMs >= endMs - toleratedMs) return undefined;
    return ["early-end", `is over ${endMs - nowMs} ms before its end`];
  }
}
