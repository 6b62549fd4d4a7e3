/** A minimal ReliefStore, as a user could write it. */
import type { ReliefStore, StoreWrite } from "../../../../cli/relief.ts";

/** A database in memory, which forgets records and entries of its index as early as it may. */
export class MapStore implements ReliefStore {
  readonly records = new Map<string, StoreWrite>();
  /** For each tag, until when each key is listed. */
  readonly index = new Map<string, Map<string, number>>();

  load(key: string): ReturnType<ReliefStore["load"]> {
    return Promise.resolve(this.#find(key)?.record);
  }

  store(write: StoreWrite): ReturnType<ReliefStore["store"]> {
    const { key, over, tags, indexUntilMs } = write;
    if (this.#find(key)?.revision !== over) return Promise.resolve("rejected");
    for (const tag of tags) {
      const listed = new Map(this.index.get(tag));
      this.index.set(tag, listed.set(key, Math.max(listed.get(key) ?? 0, indexUntilMs)));
    }
    this.records.set(key, write);
    return Promise.resolve("stored");
  }

  search(tag: string, after: string | undefined, limit: number): Promise<readonly string[]> {
    const keys = [...(this.index.get(tag) ?? [])]
      .filter(([key, untilMs]) => key > (after ?? "") && untilMs >= Date.now())
      .map(([key]) => key);
    return Promise.resolve(keys.toSorted().slice(0, limit));
  }

  #find(key: string): StoreWrite | undefined {
    const found = this.records.get(key);
    return found !== undefined && found.retainUntilMs >= Date.now() ? found : undefined;
  }

  /** Opens it, with some methods replaced. */
  open(changes: Partial<ReliefStore> = {}): ReliefStore {
    return {
      load: (key) => this.load(key),
      store: (write) => this.store(write),
      search: (...args) => this.search(...args),
      ...changes,
    };
  }
}
