const firstBytes = 1_024;

/**
 * A growable buffer for bytes that arrive in chunks. Retaining the chunks themselves is expensive:
 * a one-byte chunk takes a hundred bytes of memory, or pins the 64 KiB buffer that it was read
 * into.
 */
export class JoinedBytes {
  #bytes = Buffer.alloc(0);
  #length = 0;

  get length(): number {
    return this.#length;
  }

  add(piece: Uint8Array): void {
    const length = this.#length + piece.length;
    if (length > this.#bytes.length) {
      const larger = Buffer.allocUnsafe(Math.max(firstBytes, length, 2 * this.#bytes.length));
      larger.set(this.#bytes.subarray(0, this.#length));
      this.#bytes = larger;
    }
    this.#bytes.set(piece, this.#length);
    this.#length = length;
  }

  /** A view of the contents, not a copy. */
  get all(): Buffer {
    return this.#bytes.subarray(0, this.#length);
  }

  /** Empties the buffer. Views that `bytes` returned earlier stay valid. */
  clear(): void {
    this.#bytes = Buffer.alloc(0);
    this.#length = 0;
  }
}
