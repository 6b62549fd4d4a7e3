/**
 * Changes that may take longer than a browser waits for a response. They run in the server, so they
 * continue when the page is closed. If a change does not finish after a short wait, the request
 * returns the count so far and an id to poll with.
 */
import { randomUUID } from "node:crypto";
import { LRUCache } from "lru-cache";
import { InspectError } from "../inspect/index.ts";
import type { ChangeResult } from "./api.ts";
import { failureOf } from "./failure.ts";

export type OnProgress = (changed: number) => void;

const waitMs = 1_000;

interface Change {
  changed: number;
  readonly end: Promise<ChangeResult>;
  hasEnded: boolean;
  /** These wake the requests that wait. A race would stay attached to `end` for each of them. */
  readonly waiters: Set<() => void>;
}

export class LongChanges {
  readonly #byId = new LRUCache<string, Change>({ max: 100 });

  /** It rejects like `run`, unless that has already changed something. */
  start(run: (onProgress: OnProgress) => Promise<ChangeResult>): Promise<ChangeResult> {
    const id = randomUUID();
    const end: Promise<ChangeResult> = Promise.resolve()
      .then(() => run((changed) => (change.changed = changed)))
      .catch((error: unknown) => {
        if (change.changed === 0) throw error;
        const problem = `It has stopped, and may have changed more. ${failureOf(error).message}`;
        return { changed: change.changed, problems: [problem] };
      });
    const change: Change = { changed: 0, end, hasEnded: false, waiters: new Set() };
    const onEnd = (): void => {
      change.hasEnded = true;
      for (const wake of change.waiters) wake();
    };
    end.then(onEnd, onEnd);
    this.#byId.set(id, change);
    return this.progress(id);
  }

  async progress(id: string): Promise<ChangeResult> {
    const change = this.#byId.get(id);
    if (change === undefined) {
      throw new InspectError("ARGUMENT_INVALID", "this change is not known", "Reload the list.");
    }
    if (change.hasEnded) return change.end;
    const { promise, resolve: wake } = Promise.withResolvers<void>();
    const timer = setTimeout(wake, waitMs);
    change.waiters.add(wake);
    await promise;
    change.waiters.delete(wake);
    clearTimeout(timer);
    return change.hasEnded ? change.end : { changed: change.changed, problems: [], runningId: id };
  }
}
