import type { Clock } from "./pure/ports.ts";
import { realClock } from "./clock.ts";

const keptMs = 1_000;

/** Metrics in the Prometheus text format. */
export interface MetricsSource {
  /** Media type of `expose`. */
  readonly contentType: string;
  expose(): Promise<string>;
}

/**
 * Joins several sources and caches the result for a second. Rendering takes milliseconds, and
 * anybody who can reach the listener can request it.
 */
export class MetricsText implements MetricsSource {
  readonly contentType: string;
  readonly #sources: readonly MetricsSource[];
  readonly #clock: Clock;
  #made: { readonly atMs: number; readonly text: Promise<string> } | undefined;

  /** @param sources one or more, of the same media type. */
  constructor(sources: readonly MetricsSource[], clock: Clock = realClock) {
    this.contentType = sources[0]?.contentType ?? "text/plain";
    this.#sources = sources;
    this.#clock = clock;
  }

  expose(): Promise<string> {
    const nowMs = this.#clock.nowMs();
    if (this.#made === undefined || nowMs - this.#made.atMs >= keptMs) {
      const texts = Promise.all(this.#sources.map((source) => source.expose()));
      this.#made = { atMs: nowMs, text: texts.then((all) => all.join("\n")) };
    }
    return this.#made.text;
  }
}
