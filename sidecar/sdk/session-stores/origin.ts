/**
 * Where the session that a request has in hand comes from: whether it was in the table, and what it
 * was then. Frameworks ask a store to "set" both a new session and one that they read; only the
 * first may be written where there is none.
 *
 * They make an object of their own from what a store gave them, by `for … in`. So an origin goes
 * along as one member more, which is enumerable, has a text for a name, and is nothing in JSON:
 * neither is it written, nor does a framework take it for a change.
 */
import type { SessionVersion } from "../index.ts";
import type { EndRead, SeenSession } from "./session-data.ts";

const member = "spillwayOrigin";

/** See the head of the file. */
export class Origin {
  readonly id: string;
  /** What this request read or wrote last; undefined: nothing, the session is new. */
  version: SessionVersion | undefined;
  /** What the session was then. */
  seen: SeenSession | undefined;
  /**
   * The program copied all members of this session into another one, among them the framework's
   * hidden id.
   */
  isCopied = false;
  /** How its cookie was to end when this request read it. */
  end: EndRead | undefined;
  /** What was asked for last, while it is not done. */
  #last: Promise<void> | undefined;

  constructor(id: string) {
    this.id = id;
  }

  toJSON(): undefined {
    return undefined;
  }

  /**
   * Acts when what was asked for before is done: a request may save twice without waiting. At once,
   * where nothing is: a save is before the `destroy` that follows it.
   */
  async inTurn(act: () => Promise<void>): Promise<void> {
    const turn = this.#last === undefined ? act() : this.#last.then(act, act);
    this.#last = turn;
    try {
      await turn;
    } finally {
      if (this.#last === turn) this.#last = undefined;
    }
  }
}

/** Gives an origin to a session that was just parsed, which the framework is going to copy. */
export function markAsRead(session: object, id: string): Origin {
  const origin = new Origin(id);
  Reflect.set(session, member, origin);
  return origin;
}

/**
 * The origin of a session, which gets one if it has none. One that was copied from a session of
 * another id, as programs do at a sign-in, says nothing of this one.
 */
export function originOf(session: object, id: string): Origin {
  const found: unknown = Reflect.get(session, member);
  if (found instanceof Origin && found.id === id) return found;
  const origin = new Origin(id);
  // A copy of another session overwrites this member: the only sign that its id came along.
  let current: unknown = origin;
  Reflect.defineProperty(session, member, {
    configurable: true,
    enumerable: true,
    get: () => current,
    set: (other: unknown) => {
      if (other instanceof Origin) other.isCopied = true;
      current = other;
    },
  });
  return origin;
}
