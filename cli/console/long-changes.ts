/**
 * Changes that may take longer than a browser waits for a response. Such a change belongs to the
 * server, so it goes on when its page is closed. Each request waits for its end only briefly, and
 * otherwise gets the count so far, and an id with which it asks again.
 */
import { randomUUID } from "node:crypto";
import { LRUCache } from "lru-cache";
import { InspectError } from "../inspect/index.ts";
import type { ChangeResult } from "./api.ts";
import { failureOf } from "./failure.ts";

export type OnProgress = (changed: number) => void;

const waitMs = 1_000;

export class LongChanges {
  readonly #byId = new LRUCache<string, { changed: number; readonly end: Promise<ChangeResult> }>({
    max: 100,
  });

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
    const change = { changed: 0, end };
    this.#byId.set(id, change);
    return this.progress(id);
  }

  async progress(id: string): Promise<ChangeResult> {
    const change = this.#byId.get(id);
    if (change === undefined) {
      throw new InspectError("ARGUMENT_INVALID", "this change is not known", "Reload the list.");
    }
    const waited = Promise.withResolvers<undefined>();
    const timer = setTimeout(() => waited.resolve(undefined), waitMs);
    const result = await Promise.race([change.end, waited.promise]).finally(() =>
      clearTimeout(timer),
    );
    return result ?? { changed: change.changed, problems: [], runningId: id };
  }
}
