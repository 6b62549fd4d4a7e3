/** A slow statement holds up all others of its connection, and times out after 10 s. */
const slowMs = 3_000;

/** A statement that succeeds may be slow for another reason, and must still get work done. */
const minShares = { failed: 1 / 256, succeeded: 1 / 16 } as const;

/** Makes one kind of statement smaller while it is slow, so that it does not time out for ever. */
export class StatementSize {
  readonly #limit: StatementSize | undefined;
  #share = 1;

  /** @param limit the size of another statement, which grows with this one. */
  constructor(limit?: StatementSize) {
    this.#limit = limit;
  }

  /** Scales a usual number of rows or bytes. */
  of(usual: number): number {
    return Math.min(Math.ceil(usual * this.#share), this.#limit?.of(usual) ?? usual);
  }

  /** A quick failure says nothing about the size. */
  ended(tookMs: number, hasFailed: boolean): void {
    const minShare = Math.min(this.#share, hasFailed ? minShares.failed : minShares.succeeded);
    if (tookMs >= slowMs) this.#share = Math.max(minShare, this.#share / 4);
    else if (tookMs < slowMs / 2 && !hasFailed) this.#share = Math.min(1, this.#share * 2);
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
