/** A slow statement holds up all others of its connection, and times out after 10 s. */
const slowMs = 3_000;

const minShare = 1 / 256;

/** Makes one kind of statement smaller while it is slow, so that it does not time out for ever. */
export class StatementSize {
  #share = 1;

  /** Scales a usual number of rows or bytes. */
  of(usual: number): number {
    return Math.ceil(usual * this.#share);
  }

  /** A quick failure says nothing about the size. */
  ended(tookMs: number, hasFailed: boolean): void {
    if (tookMs >= slowMs) this.#share = Math.max(minShare, this.#share / 4);
    else if (tookMs < slowMs / 2 && !hasFailed) this.#share = Math.min(1, this.#share * 2);
  }
}

/** They outlast a term, because a timeout ends it. */
export type StatementSizes = Readonly<Record<"load" | "fetch" | "survey", StatementSize>>;
