/** The send buffer of one side of a stream. Entries wait until the tick ends or the peer reads. */

/** A batch ends before it exceeds these. One entry alone may be larger. */
const maxBatch = { entries: 1_000, bytes: 1_048_576 } as const;

/** About what an entry takes in memory without its payload. */
const entryBytes = 256;

interface Batch<Entry> {
  readonly entries: Entry[];
  sizeBytes: number;
}

/** A first-in, first-out queue of entries, divided into messages. */
export class BatchQueue<Entry> {
  readonly #flush: () => void;
  readonly #batches: Batch<Entry>[] = [];
  #sizeBytes = 0;
  #isScheduled = false;

  /** @param flush is called after each tick of the event loop in which entries were pushed. */
  constructor(flush: () => void) {
    this.#flush = flush;
  }

  /** About how much memory the entries take. */
  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  push(entry: Entry, payloadBytes = 0): void {
    const sizeBytes = entryBytes + payloadBytes;
    const last = this.#batches.at(-1);
    this.#sizeBytes += sizeBytes;
    if (last !== undefined && fits(last, sizeBytes)) {
      last.entries.push(entry);
      last.sizeBytes += sizeBytes;
    } else this.#batches.push({ entries: [entry], sizeBytes });
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(this.#afterTick);
  }

  /** Removes the entries of the next message. @returns undefined if the queue is empty. */
  take(): Entry[] | undefined {
    const batch = this.#batches.shift();
    this.#sizeBytes -= batch?.sizeBytes ?? 0;
    return batch?.entries;
  }

  /** Removes all entries. */
  takeAll(): Entry[] {
    this.#sizeBytes = 0;
    return this.#batches.splice(0).flatMap(({ entries }) => entries);
  }

  readonly #afterTick = (): void => {
    this.#isScheduled = false;
    this.#flush();
  };
}

function fits(batch: Batch<unknown>, sizeBytes: number): boolean {
  return batch.entries.length < maxBatch.entries && batch.sizeBytes + sizeBytes <= maxBatch.bytes;
}
