/** Batches the messages of one tick of the event loop, so that each channel gets them together. */

/** A batch ends at this size, so that its receiver can start while the next one is in flight. */
const batchBytes = 262_144;

/** How an outbox encodes and sends its batches. */
export interface OutboxOptions<Target, Message> {
  /** An estimate of the encoded size. */
  readonly estimateSize: (message: Message) => number;
  readonly encode: (messages: readonly Message[]) => Uint8Array;
  readonly send: (target: Target, encode: () => Uint8Array) => void;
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
    const { estimateSize, encode, send } = this.#options;
    const all = this.#messages;
    this.#messages = new Map();
    for (const [target, messages] of all) {
      let first = 0;
      let end = 0;
      let sizeBytes = 0;
      for (const message of messages) {
        end += 1;
        sizeBytes += estimateSize(message);
        if (sizeBytes < batchBytes && end < messages.length) continue;
        const batch = messages.slice(first, end);
        send(target, () => encode(batch));
        first = end;
        sizeBytes = 0;
      }
    }
  }
}
