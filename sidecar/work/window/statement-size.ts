/** A slow statement holds up all others of its connection, and times out after 10 s. */
const slowMs = 3_000;

/** A statement that succeeds may be slow for another reason, and must still get work done. */
const minShares = { failed: 1 / 256, succeeded: 1 / 16 } as const;

/** Makes one kind of statement smaller while it is slow, so that it does not time out for ever. */
export class StatementSize {
  #share = 1;

  /** Scales a usual number of rows or bytes. */
  of(usual: number): number {
    return Math.ceil(usual * this.#share);
  }

  /** A quick failure says nothing about the size. */
  ended(tookMs: number, hasFailed: boolean): void {
    const minShare = Math.min(this.#share, hasFailed ? minShares.failed : minShares.succeeded);
    if (tookMs >= slowMs) this.#share = Math.max(minShare, this.#share / 4);
    else if (tookMs < slowMs / 2 && !hasFailed) this.#share = Math.min(1, this.#share * 2);
  }
}

/** They outlast a term, because a timeout ends it. */
export type StatementSizes = Readonly<Record<"load" | "fetch" | "survey", StatementSize>>;
