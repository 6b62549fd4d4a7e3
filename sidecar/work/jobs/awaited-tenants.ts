import { type AwaitedTenant, awaitedTenantIn } from "../core/job-batches.ts";
import type { Job } from "../core/job.ts";

/** A parent looks at its batch at least once a minute. */
const shownMs = 120_000;

const maxTenants = 10;

/** A worker may save any text, and no real names are longer. */
const maxLength = 1_000;

/**
 * The paused tenants for which runs have lately gone to sleep, for status. The sleeping runs cannot
 * be asked, because they may be rows that are not loaded.
 */
export class AwaitedTenants {
  #recent: (AwaitedTenant & { readonly atMs: number })[] = [];

  note({ checkpoint }: Job, nowMs: number): void {
    const awaited = awaitedTenantIn(checkpoint?.data);
    if (awaited === undefined) return;
    const { name, demand } = awaited;
    if (name.length + demand.length > maxLength) return;
    const others = this.#recent.filter((it) => it.name !== name || it.demand !== demand);
    this.#recent = [{ name, demand, atMs: nowMs }, ...others.slice(0, maxTenants - 1)];
  }

  /** The latest is first. */
  report(isResumed: (tenant: AwaitedTenant) => boolean, nowMs: number): AwaitedTenant[] {
    this.#recent = this.#recent.filter((it) => nowMs - it.atMs < shownMs && !isResumed(it));
    return this.#recent.map(({ name, demand }) => ({ name, demand }));
  }
}
