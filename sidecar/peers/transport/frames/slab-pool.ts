/**
 * Reusable buffers for outgoing frames. A writer borrows a slab for one batch and then returns it,
 * so an idle stream holds no memory. The bytes of a batch belong to the transport until it calls
 * `Slab.written`. A slab with no batch in flight is reused from its start. So a busy connection
 * cycles through one or two slabs, which stay in the CPU cache, and creates no garbage.
 */
import { segmentBufferBytes } from "./wire-limits.ts";

/** A buffer that is filled from start to end, and reused when all its batches are written. */
export class Slab {
  readonly bytes: Uint8Array;
  /** The offset of the first free byte. */
  used = 0;
  /** `lent` to a writer, `pooled`, or `full` and waiting until its batches are written. */
  state: "lent" | "pooled" | "full" = "lent";
  readonly #onIdle: (slab: Slab) => void;
  #inFlight = 0;

  constructor(sizeBytes: number, onIdle: (slab: Slab) => void) {
    this.bytes = Buffer.allocUnsafeSlow(sizeBytes);
    this.#onIdle = onIdle;
  }

  get freeBytes(): number {
    return this.bytes.length - this.used;
  }

  /** Whether none of its batches is in flight. */
  get idle(): boolean {
    return this.#inFlight === 0;
  }

  /** Records that a batch was passed to the transport. */
  sent(): void {
    this.#inFlight += 1;
  }

  /**
   * Records that the transport has finished with a batch. After an error the transport may still
   * read the bytes, so the slab is never reused and is left to the garbage collector.
   */
  readonly written = (error?: Error | null): void => {
    if (error !== undefined && error !== null) return;
    this.#inFlight -= 1;
    if (this.#inFlight === 0) this.#onIdle(this);
  };
}

/** The maximum number of slabs in the pool. */
const maxPooled = 16;

/** The slabs that have free space. */
export class SlabPool {
  readonly #slabBytes: number;
  readonly #pooled: Slab[] = [];

  /** @param slabBytes The size of a slab. Larger frames get larger slabs, which are not pooled. */
  constructor(slabBytes = segmentBufferBytes) {
    this.#slabBytes = slabBytes;
  }

  /** @returns a slab with at least `minBytes` free. The caller owns it until `release`. */
  acquire(minBytes: number): Slab {
    const slab = minBytes > this.#slabBytes ? undefined : this.#pooled.pop();
    if (slab === undefined) return this.#allocate(minBytes);
    slab.state = slab.freeBytes >= minBytes ? "lent" : "full";
    return slab.state === "lent" ? slab : this.acquire(minBytes);
  }

  /** Returns a slab. One with less than an eighth free waits until its batches are written. */
  release(slab: Slab): void {
    if (slab.idle) slab.used = 0;
    slab.state = "full";
    if (slab.freeBytes >= this.#slabBytes / 8) this.#pool(slab);
  }

  readonly #onIdle = (slab: Slab): void => {
    if (slab.state === "lent") return;
    slab.used = 0;
    if (slab.state === "full") this.#pool(slab);
  };

  #allocate(minBytes: number): Slab {
    return new Slab(Math.max(this.#slabBytes, minBytes), this.#onIdle);
  }

  /** Pools a slab of the usual size if there is space. Others are left to the garbage collector. */
  #pool(slab: Slab): void {
    if (slab.bytes.length !== this.#slabBytes || this.#pooled.length >= maxPooled) return;
    slab.state = "pooled";
    this.#pooled.push(slab);
  }
}
