/** Runs a fixed number of concurrent uploads until it is stopped, and counts their results. */
import { setTimeout as delay } from "node:timers/promises";
import { SeededRandom } from "../support/seeded-random.ts";
import { inventUpload, sendUpload, type UploadEnd } from "./upload.ts";

/** How much load. */
export interface UploadsOptions {
  /** Where the web program is. */
  readonly url: string;
  /** Uploads under way at once. */
  readonly atOnce: number;
  /** Pause of each sender after an answer, ms. @default 200 */
  readonly pauseMs?: number;
  /** From the first sending of an upload to its answer at most, ms; later it counts as lost. */
  readonly withinMs: number;
  /** Of colours and keys. A key is never used twice on one cluster: another seed for each load. */
  readonly seed: number;
}

/** What a load came to. */
export interface UploadCounts {
  /** Uploads that began. Each is answered, retried or lost. */
  readonly sent: number;
  /** Answered with their own thumbnail by the first request. */
  readonly answered: number;
  /** Answered so by a later one with the same key: the connection of the first broke. */
  readonly retried: number;
  /** Why connections broke, of the first ones. */
  readonly breaks: readonly string[];
  /** Neither: another answer than their own thumbnail, or none in time. */
  readonly lost: number;
  /** Why, of the first ones. */
  readonly losses: readonly string[];
  /** From the first sending to the answer, ms. */
  readonly slowestMs: number;
}

const maxShown = 10;

export class Uploads {
  readonly #options: UploadsOptions;
  readonly #random: SeededRandom;
  /** By number; those above `#atOnce` end after their upload. */
  readonly #senders = new Map<number, Promise<void>>();
  readonly #losses: string[] = [];
  readonly #breaks: string[] = [];
  #atOnce = 0;
  #sent = 0;
  #answered = 0;
  #retried = 0;
  #lost = 0;
  #slowestMs = 0;

  constructor(options: UploadsOptions) {
    this.#options = options;
    this.#random = new SeededRandom(options.seed);
    this.setAtOnce(options.atOnce);
  }

  get counts(): UploadCounts {
    return {
      sent: this.#sent,
      answered: this.#answered,
      retried: this.#retried,
      lost: this.#lost,
      losses: [...this.#losses],
      breaks: [...this.#breaks],
      slowestMs: Math.round(this.#slowestMs),
    };
  }

  /** Uploads that began and ended. */
  get ended(): number {
    return this.#answered + this.#retried + this.#lost;
  }

  /** More senders begin at once; of too many, each ends after its upload. */
  setAtOnce(atOnce: number): void {
    this.#atOnce = atOnce;
    for (let index = 0; index < atOnce; index += 1) {
      if (!this.#senders.has(index)) this.#senders.set(index, this.#send(index));
    }
  }

  /** No upload begins any more; resolves when the last one has ended. */
  async stop(): Promise<UploadCounts> {
    this.setAtOnce(0);
    await Promise.all(this.#senders.values());
    return this.counts;
  }

  async #send(index: number): Promise<void> {
    const { url, withinMs, pauseMs = 200 } = this.#options;
    while (index < this.#atOnce) {
      const upload = inventUpload(this.#random, this.#sent);
      this.#sent += 1;
      this.#count(await sendUpload(url, upload, withinMs));
      await delay(pauseMs);
    }
    this.#senders.delete(index);
  }

  #count({ breaks, tookMs, lost }: UploadEnd): void {
    this.#slowestMs = Math.max(this.#slowestMs, tookMs);
    this.#breaks.push(...breaks.slice(0, maxShown - this.#breaks.length));
    if (lost === undefined) {
      if (breaks.length === 0) this.#answered += 1;
      else this.#retried += 1;
      return;
    }
    this.#lost += 1;
    if (this.#losses.length < maxShown) this.#losses.push(lost);
  }
}
