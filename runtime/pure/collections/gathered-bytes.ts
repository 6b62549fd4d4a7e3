/**
 * Scatter-gather output. A message with long payloads stays a list of parts until it is written, so
 * each payload is copied only once, straight into its frames. Encoding the message into a buffer
 * of its own would cost another copy, and a large allocation.
 */

/** The bytes of an outgoing message, in one piece or in parts. */
export type MessageBytes = Uint8Array | GatheredBytes;

export class GatheredBytes {
  readonly length: number;
  readonly #parts: readonly Uint8Array[];

  /** @param parts must not change until the message is sent. */
  constructor(parts: readonly Uint8Array[]) {
    this.#parts = parts;
    this.length = parts.reduce((sum, { length }) => sum + length, 0);
  }

  /** @returns the bytes from `start` to `end`, exclusive, without copying them. */
  subarray(start: number, end: number): GatheredBytes {
    const parts: Uint8Array[] = [];
    let at = 0;
    for (const part of this.#parts) {
      if (at >= end) break;
      if (at + part.length > start) parts.push(part.subarray(Math.max(0, start - at), end - at));
      at += part.length;
    }
    return new GatheredBytes(parts);
  }

  copyTo(target: Uint8Array, offset: number): void {
    let at = offset;
    for (const part of this.#parts) {
      target.set(part, at);
      at += part.length;
    }
  }
}

export function copyInto(target: Uint8Array, message: MessageBytes, offset: number): void {
  if (message instanceof GatheredBytes) message.copyTo(target, offset);
  else target.set(message, offset);
}

/** @returns the message in one piece. Only one that is in parts is copied. */
export function contiguous(message: MessageBytes): Uint8Array {
  if (!(message instanceof GatheredBytes)) return message;
  const bytes = new Uint8Array(message.length);
  message.copyTo(bytes, 0);
  return bytes;
}
