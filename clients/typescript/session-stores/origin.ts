/**
 * Tracks where a request's session came from: whether it was read from the table, and in what
 * state. Frameworks call `set` both for a new session and for one that they have read, but only a
 * new one may be written if the table has none.
 *
 * Frameworks copy the store's object into their own with `for … in`. So the origin travels as an
 * extra enumerable property with a string key. It serializes to nothing, so it is not stored, and
 * frameworks do not see it as a change.
 */
import { propertyOf } from "../../../runtime/pure/unknown-value.ts";
import type { SessionEntry, SessionVersion } from "../index.ts";
import type { ExpiryAtRead, SessionSnapshot } from "./session-data.ts";

const originKey = "spillwayOrigin";

/** The state of one request's session. */
export class Origin {
  readonly id: string;
  /** The entry that this request has read. Undefined for a new session. */
  read: SessionEntry | undefined;
  /** What a save has stored while the request had no ancestry, until that records it. */
  firstSave: { readonly value: string; readonly version: SessionVersion } | undefined;
  /** The version that this request last read or wrote. Undefined for a new session. */
  version: SessionVersion | undefined;
  /** The session's JSON at that time. */
  value: Buffer | string | undefined;
  /** The session's contents at that time. */
  snapshot: SessionSnapshot | undefined;
  /**
   * Whether the store has taken a version that the request has not read. A revocation may have made
   * that version, so no save of this session may lift a bar (`protocol/retained-tags.ts`).
   */
  hasSkippedVersion = false;
  /** The cookie's expiry when this request read the session. */
  expiry: ExpiryAtRead | undefined;
  /** The session lasts at least until then, as far as this request knows. In ms since 1970. */
  endsAtMs = 0;
  /** The last operation, while it is in flight. */
  #last: Promise<void> | undefined;

  constructor(id: string) {
    this.id = id;
  }

  toJSON(): undefined {
    return undefined;
  }

  /** Runs operations in order, because a request may save twice without waiting. */
  async runInOrder(act: () => Promise<void>): Promise<void> {
    const operation = this.#last === undefined ? act() : this.#last.then(act, act);
    this.#last = operation;
    try {
      await operation;
    } finally {
      if (this.#last === operation) this.#last = undefined;
    }
  }
}

/** Attaches an origin to a freshly parsed session, which the framework will copy. */
export function markAsRead(session: object, id: string): Origin {
  const origin = new Origin(id);
  Reflect.set(session, originKey, origin);
  return origin;
}

/**
 * Returns the origin of a session, attaching a new one if necessary. An origin that was copied from
 * a session with another id, as programs do at sign-in, is ignored.
 * @param predecessor The session that this one replaces under the same id. It passes on its origin.
 */
export function originOf(session: object, id: string, predecessor?: unknown): Origin {
  const found = findOrigin(session, id);
  if (found !== undefined) return found;
  const origin = findOrigin(predecessor, id) ?? new Origin(id);
  // A program that copies all properties of an earlier session must not replace it.
  const property = { configurable: true, enumerable: true, get: () => origin, set() {} };
  Reflect.defineProperty(session, originKey, property);
  return origin;
}

function findOrigin(session: unknown, id: string): Origin | undefined {
  const found = propertyOf(session, originKey);
  return found instanceof Origin && found.id === id ? found : undefined;
}
