/** Compact storage for cached objects, because the informer caches hold thousands of them. */

/**
 * An immutable value that is stored as JSON, because it is seldom read. As objects, a spec or a
 * status takes seven times the memory of its JSON.
 */
export class Serialized<T> {
  readonly #json: string;
  /** The size of the JSON in the heap. V8 needs two bytes per character unless all are Latin-1. */
  readonly sizeBytes: number;

  private constructor(json: string) {
    this.#json = flatten(json);
    this.sizeBytes = /[\u0100-\uffff]/.test(json) ? 2 * json.length : json.length;
  }

  /**
   * @param value must consist only of what JSON can represent.
   * @param previous is returned if it holds the same value, so callers can compare by identity.
   */
  static of<T>(value: T, previous?: Serialized<T>): Serialized<T> {
    const json = JSON.stringify(value);
    return previous !== undefined && previous.#json === json ? previous : new Serialized(json);
  }

  /** Parses the value again with each call. */
  read(): T {
    const value: unknown = JSON.parse(this.#json);
    if (this.#isOriginal(value)) return value;
    throw new Error("unreachable");
  }

  /** Only `of` creates the JSON, and it does so from a `T`. */
  #isOriginal(value: unknown): value is T {
    return value !== undefined;
  }
}

const maxInternedStrings = 4_096;

/** Interns strings that many objects have in common, such as routes. Only the first 4,096 are. */
export class StringPool {
  readonly #strings = new Map<string, string>();

  intern(text: string): string {
    const interned = this.#strings.get(text);
    if (interned !== undefined) return interned;
    const flat = flatten(text);
    if (this.#strings.size < maxInternedStrings) this.#strings.set(flat, flat);
    return flat;
  }
}

/**
 * Copies a string into one piece. V8 stores a concatenated string as a tree of its parts, which
 * takes twice the memory, and a sliced string retains the whole original.
 */
function flatten(text: string): string {
  return Buffer.from(text).toString();
}
