/**
 * Collects the messages of one turn of the event loop, so that each link gets them in one piece.
 */

/** A batch ends after this. Its receiver can begin while the next one is on its way. */
const batchBytes = 262_144;

/** The codec of an outbox, and its way out. */
export interface OutboxOptions<Target, Message> {
  /** About the encoded size. */
  readonly bytesOf: (message: Message) => number;
  readonly encode: (messages: readonly Message[]) => Uint8Array;
  readonly send: (target: Target, bytes: Uint8Array) => void;
}

/** Messages that have not been sent yet, in order for each target. */
export class Outbox<Target, Message> {
  readonly #options: OutboxOptions<Target, Message>;
  #messages = new Map<Target, Message[]>();

  constructor(options: OutboxOptions<Target, Message>) {
    this.#options = options;
  }

  add(target: Target, message: Message): void {
    const messages = this.#messages.get(target);
    if (messages === undefined) this.#messages.set(target, [message]);
    else messages.push(message);
  }

  flush(): void {
    if (this.#messages.size === 0) return;
    const { bytesOf, encode, send } = this.#options;
    const all = this.#messages;
    this.#messages = new Map();
    for (const [target, messages] of all) {
      let [first, end, sizeBytes] = [0, 0, 0];
      for (const message of messages) {
        end += 1;
        sizeBytes += bytesOf(message);
        if (sizeBytes < batchBytes && end < messages.length) continue;
        send(target, encode(messages.slice(first, end)));
        [first, sizeBytes] = [end, 0];
      }
    }
  }
}
