import type { Clock } from "../pure/ports.ts";
import { realClock } from "../clock.ts";

const ttlMs = 1_000;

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
export class CachedMetrics implements MetricsSource {
  readonly contentType: string;
  readonly #sources: readonly MetricsSource[];
  readonly #clock: Clock;
  #cached: { readonly atMs: number; readonly text: Promise<string> } | undefined;

  /** @param sources one or more, of the same media type. */
  constructor(sources: readonly MetricsSource[], clock: Clock = realClock) {
    this.contentType = sources[0]?.contentType ?? "text/plain";
    this.#sources = sources;
    this.#clock = clock;
  }

  expose(): Promise<string> {
    const nowMs = this.#clock.nowMs();
    if (this.#cached === undefined || nowMs - this.#cached.atMs >= ttlMs) {
      const texts = Promise.all(this.#sources.map((source) => source.expose()));
      this.#cached = { atMs: nowMs, text: texts.then((all) => all.join("\n")) };
    }
    return this.#cached.text;
  }
}
