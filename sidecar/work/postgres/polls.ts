/**
 * Polls for new work for all Demands of a pod in one statement. So an idle Demand costs a few index
 * lookups, and needs neither a scan nor a tick of its engine.
 */
import { nextMultipleMs, restAfterMs } from "../window/index.ts";
import type { Connection } from "./connection.ts";

/** Every poll ends at a multiple of this, so that a scan reports a database that is slow. */
const longestMs = 30_000;

interface Poll {
  readonly id: number;
  readonly periodMs: number;
  readonly endsAtMs: number;
  readonly end: () => void;
  dueAtMs: number;
}

export class Polls {
  readonly #connection: Connection;
  readonly #polls = new Set<Poll>();
  /** The next statement. It stays set while that runs. */
  #next: { readonly atMs: number; readonly cancel: () => void } | undefined;
  #restUntilMs = 0;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Resolves when a scan of the Demand may find something. Never rejects. */
  wait(id: number, periodMs: number): Promise<void> {
    const nowMs = this.#connection.time.clock.nowMs();
    const dueAtMs = nextMultipleMs(periodMs, nowMs);
    const endsAtMs = nextMultipleMs(longestMs, nowMs);
    this.#plan(dueAtMs);
    return new Promise((end) => void this.#polls.add({ id, periodMs, dueAtMs, endsAtMs, end }));
  }

  /** The polls that wait never end. */
  close(): void {
    this.#next?.cancel();
    this.#restUntilMs = Infinity;
  }

  #plan(dueAtMs: number): void {
    const { clock, timers } = this.#connection.time;
    const atMs = Math.max(dueAtMs, this.#restUntilMs);
    if (atMs >= (this.#next?.atMs ?? Infinity)) return;
    this.#next?.cancel();
    this.#next = { atMs, cancel: timers.after(atMs - clock.nowMs(), () => void this.#run(atMs)) };
  }

  async #run(atMs: number): Promise<void> {
    const { clock } = this.#connection.time;
    // A timer may fire a little early, and no second statement may be planned before this one.
    this.#restUntilMs = atMs;
    const due = [...this.#polls].filter(({ dueAtMs }) => dueAtMs <= atMs);
    const startMs = clock.nowMs();
    const busyIds = await this.#withWork(due.map(({ id }) => id));
    const nowMs = Math.max(atMs, clock.nowMs());
    for (const poll of due) {
      poll.dueAtMs = nextMultipleMs(poll.periodMs, nowMs);
      if (!busyIds.has(poll.id) && nowMs < poll.endsAtMs) continue;
      this.#polls.delete(poll);
      poll.end();
    }
    this.#restUntilMs = Math.max(this.#restUntilMs, nowMs + restAfterMs(nowMs - startMs));
    this.#next = undefined;
    this.#plan(Math.min(...Array.from(this.#polls, ({ dueAtMs }) => dueAtMs)));
  }

  /** After a failure it returns all, and their scans report the error. */
  async #withWork(ids: readonly number[]): Promise<ReadonlySet<number>> {
    const [row] = await this.#connection
      .query<{ ids: number[] }>("select spillway.poll($1) as ids", [`{${ids.join(",")}}`])
      .catch(() => []);
    return new Set(row?.ids ?? ids);
  }
}
