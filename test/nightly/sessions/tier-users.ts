/** Users of a running tier. This process is the program of every front, and uses the SDK. */
import { SdkError, SessionCacheManager } from "../../../clients/typescript/index.ts";
import type { SetOptions } from "../../../clients/typescript/sessions/set-options.ts";
import type { TierProcesses } from "../../support/tier-processes.ts";

interface Sdk {
  readonly SdkError: typeof SdkError;
  readonly SessionCacheManager: typeof SessionCacheManager;
}

const valueBytes = 400;
const concurrency = 64;
/** A tier that is unavailable for this long has not recovered. */
const recoveryTimeoutMs = 60_000;

/** @returns `count` session ids. */
export function idsOf(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, index) => `${prefix}-${index}`);
}

/** The code of an SDK's error. Other errors are rethrown. */
export function codeOf(error: unknown): string {
  if (error instanceof SdkError) return error.code;
  throw error;
}

/** Writes sessions, remembers what was acknowledged, and checks it. */
export class TierUsers {
  /** The longest time from the first try of a call to its success. A caller may reset it. */
  slowestMs = 0;
  readonly #managers: ReadonlyMap<string, SessionCacheManager>;
  readonly #acknowledged = new Map<string, string>();
  /** Of writes that have failed, and so may take effect at any time. */
  readonly #uncertain = new Set<string>();
  readonly #sdk: Sdk;
  #writes = 0;

  /** @param sdk @default that of this checkout */
  constructor(
    tier: Pick<TierProcesses, "fronts" | "sidecarOf">,
    sdk: Sdk = { SdkError, SessionCacheManager },
  ) {
    this.#sdk = sdk;
    const open = (front: string) => new sdk.SessionCacheManager({ sidecar: tier.sidecarOf(front) });
    this.#managers = new Map(tier.fronts.map((front) => [front, open(front)]));
  }

  at(front: string): SessionCacheManager {
    const manager = this.#managers.get(front);
    if (manager === undefined) throw new Error(`there is no front ${front}`);
    return manager;
  }

  /** Writes a new value for each id, and repeats it until it is acknowledged. */
  async write(front: string, ids: Iterable<string>, options: SetOptions = {}): Promise<void> {
    await inParallel(ids, async (id) => {
      const label = `${id} ${(this.#writes += 1)}`;
      const set = () => this.at(front).set(id, label.padEnd(valueBytes), options);
      await this.#repeat(set, () => this.#uncertain.add(label));
      this.#acknowledged.set(id, label);
    });
  }

  /** Reads each id. @returns a sentence for each session that is not as it was acknowledged. */
  async check(front: string, ids: Iterable<string>): Promise<string[]> {
    const wrong: string[] = [];
    await inParallel(ids, async (id) => {
      const value = await this.#repeat(() => this.at(front).get(id));
      const label = value?.toString().trimEnd();
      const expected = this.#acknowledged.get(id);
      if (label === expected || (label?.startsWith(`${id} `) && this.#uncertain.has(label))) return;
      wrong.push(`${front} read ${label ?? "no session"} instead of ${expected ?? "no session"}`);
    });
    return wrong;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#managers.values()].map((manager) => manager.close()));
  }

  async #repeat<T>(call: () => Promise<T>, onFailure?: () => unknown): Promise<T> {
    const startMs = performance.now();
    for (;;) {
      try {
        const result = await call();
        this.slowestMs = Math.max(this.slowestMs, performance.now() - startMs);
        return result;
      } catch (error) {
        const isLate = performance.now() - startMs > recoveryTimeoutMs;
        const isAway = error instanceof this.#sdk.SdkError && error.code === "SESSIONS_AWAY";
        if (!isAway || isLate) throw error;
        onFailure?.();
      }
    }
  }
}

async function inParallel(ids: Iterable<string>, call: (id: string) => Promise<void>) {
  const iterator = ids[Symbol.iterator]();
  const shared = { [Symbol.iterator]: () => iterator };
  const work = async (): Promise<void> => {
    for (const id of shared) await call(id);
  };
  await Promise.all(Array.from({ length: concurrency }, work));
}
