/** A minimal ReliefStore, as a user could write it. */
import type { ReliefStore, StoreWrite } from "../../cli/relief.ts";

/** A database in memory. */
export class MapStore implements ReliefStore {
  readonly records = new Map<string, StoreWrite>();
  readonly index = new Map<string, Set<string>>();

  load(key: string): ReturnType<ReliefStore["load"]> {
    return Promise.resolve(this.records.get(key)?.record);
  }

  store(write: StoreWrite): ReturnType<ReliefStore["store"]> {
    const { key, over, tags } = write;
    if (this.records.get(key)?.revision !== over) return Promise.resolve("rejected");
    for (const tag of tags) this.index.set(tag, new Set(this.index.get(tag)).add(key));
    this.records.set(key, write);
    return Promise.resolve("stored");
  }

  search(tag: string, after: string | undefined, limit: number): Promise<readonly string[]> {
    const keys = [...(this.index.get(tag) ?? [])].filter((key) => key > (after ?? ""));
    return Promise.resolve(keys.toSorted().slice(0, limit));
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
