/** A slow statement holds up all others of its connection, and times out after 10 s. */
const slowMs = 3_000;

/** A failure that comes sooner says nothing about the size. A later one may be a timeout. */
const quickMs = 250;

/** A failure may have had another cause, so each success lets its effect fade by this factor. */
const relief = 1.001;

/** A statement that succeeds may be slow for another reason, and must still get work done. */
const minShares = { failed: 1 / 256, succeeded: 1 / 16 } as const;

/** Makes one kind of statement smaller while it is slow, so that it does not time out for ever. */
export class StatementSize {
  readonly #limit: StatementSize | undefined;
  #share = 1;
  /** It is lower after a failure, so that the size stays within a `statement_timeout`. */
  #growsBelowMs = slowMs / 2;

  /** @param limit the size of another statement, which grows with this one. */
  constructor(limit?: StatementSize) {
    this.#limit = limit;
  }

  /** Scales a usual number of rows or bytes. */
  of(usual: number): number {
    return Math.min(Math.ceil(usual * this.#share), this.#limit?.of(usual) ?? usual);
  }

  ended(tookMs: number, hasFailed: boolean): void {
    if (hasFailed && tookMs < quickMs) return;
    this.#growsBelowMs = Math.min(slowMs / 2, hasFailed ? tookMs / 3 : this.#growsBelowMs * relief);
    const minShare = Math.min(this.#share, hasFailed ? minShares.failed : minShares.succeeded);
    if (hasFailed || tookMs >= slowMs) this.#share = Math.max(minShare, this.#share / 4);
    else if (tookMs < this.#growsBelowMs) this.#share = Math.min(1, this.#share * 2);
  }
}

/** They outlast a term, because a timeout ends it. */
export class StatementSizes {
  readonly start = new StatementSize();
  readonly scan = new StatementSize();
  /** A write must have all changes, so it becomes smaller only if the window has fewer rows. */
  readonly write = new StatementSize();
  readonly load = new StatementSize(this.write);
  readonly fetch = new StatementSize(this.write);
}
