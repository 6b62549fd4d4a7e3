/** Postpones a reconcile so that others can run. It is not a failure, and causes no backoff. */
export class LaterError extends Error {
  override readonly name = "LaterError";
  readonly afterMs: number;

  constructor(message: string, afterMs: number) {
    super(message);
    this.afterMs = afterMs;
  }
}
