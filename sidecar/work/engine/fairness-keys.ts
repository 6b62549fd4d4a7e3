import { ChurnMap } from "../../../runtime/pure/churn-map.ts";
import { FairnessKey } from "./fairness.ts";
import type { Item } from "./item.ts";

type Key = FairnessKey<Item>;

/** The fairness keys that have open items. */
export class FairnessKeys {
  readonly #none: Key = new FairnessKey("");
  readonly #named = new ChurnMap<string, Key>();

  /** The number of open items with this key. */
  openItems(name: string | undefined): number {
    return (name === undefined ? this.#none : this.#named.get(name))?.openItems ?? 0;
  }

  /** Counts a new or redriven item. @returns its key. */
  join({ fairnessKey: name }: Item): Key {
    const key = name === undefined ? this.#none : (this.#named.get(name) ?? this.#create(name));
    key.openItems += 1;
    return key;
  }

  /** An item of the key has ended. */
  leave(key: Key): void {
    key.openItems -= 1;
    if (key.openItems === 0 && key !== this.#none) this.#named.delete(key.name);
  }

  #create(name: string): Key {
    const key: Key = new FairnessKey(name);
    this.#named.set(name, key);
    return key;
  }
}
