/** Watches elections. Its checkers detect a violation long before it affects a program. */
import { partitionOf } from "../../../sidecar/sessions/store/records/index.ts";
import type { CacheEntry } from "../../../sidecar/sessions/protocol/router.ts";

/** The latest primary of each partition. */
export class Primaries {
  readonly #fail: (checker: string, message: string) => void;
  readonly #latest = new Map<number, { readonly pod: string; readonly term: number }>();

  constructor(fail: (checker: string, message: string) => void) {
    this.#fail = fail;
  }

  of(partition: number): string | undefined {
    return this.#latest.get(partition)?.pod;
  }

  elected(partition: number, pod: string, term: number): void {
    const before = this.#latest.get(partition);
    if (before !== undefined && term <= before.term) {
      this.#fail("terms-grow", `${pod} won term ${term} after ${before.pod} won ${before.term}`);
    }
    this.#latest.set(partition, { pod, term });
  }

  /** Its last terms may have been lost with the disks that had them. */
  forgetTerm(partition: number): void {
    const latest = this.#latest.get(partition);
    if (latest !== undefined) this.#latest.set(partition, { ...latest, term: 0 });
  }

  /** Checks an entry that a program can use now. */
  checkUsable({ key, pod }: CacheEntry): void {
    const latest = this.of(partitionOf(key));
    if (latest !== pod) this.#fail("one-primary", `${key} of ${pod} is usable after ${latest} won`);
  }
}
