/** Writes of sessions through the SDK, counted by their outcome. */
import { setTimeout as delay } from "node:timers/promises";
import type { SessionCacheManager } from "../../clients/typescript/index.ts";
import { errorMessage } from "../../runtime/error-message.ts";

const value = Buffer.alloc(400, 1);
const sessionCount = 5_000;

/** A load that runs until `stop`. */
export class WriteLoad {
  stored = 0;
  /** The errors said that nothing was changed. */
  refused = 0;
  /** The messages of all other errors. */
  readonly unknown: string[] = [];
  readonly #clients: readonly SessionCacheManager[];
  readonly #running = new Set<Promise<void>>();
  #timer: NodeJS.Timeout | undefined;
  #count = 0;
  #isStopped = false;

  /** The clients take turns. */
  constructor(
    clients: readonly SessionCacheManager[],
    size: { readonly inFlight: number } | { readonly perSecond: number },
  ) {
    this.#clients = clients;
    if ("inFlight" in size) {
      for (let count = 0; count < size.inFlight; count++) this.#track(this.#writeUntilStop());
    } else {
      const startMs = performance.now();
      this.#timer = setInterval(() => {
        const due = ((performance.now() - startMs) * size.perSecond) / 1_000;
        while (this.#count < due) this.#track(this.#write());
      }, 10);
    }
  }

  /** Resolves when the last write has ended. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    clearInterval(this.#timer);
    await Promise.all(this.#running);
  }

  #track(writing: Promise<void>): void {
    this.#running.add(writing);
    void writing.then(() => this.#running.delete(writing));
  }

  async #writeUntilStop(): Promise<void> {
    while (!this.#isStopped) await this.#write();
  }

  async #write(): Promise<void> {
    const index = this.#count++;
    try {
      await this.#clients[index % this.#clients.length]?.set(`load-${index % sessionCount}`, value);
      this.stored += 1;
    } catch (error) {
      if (errorMessage(error).includes("Nothing was changed")) this.refused += 1;
      else this.unknown.push(errorMessage(error));
      await delay(200);
    }
  }
}
