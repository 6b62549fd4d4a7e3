/** Replaces the sidecars of a shared tier one at a time, while its users read and write. */
import { sdkOf } from "../../support/releases.ts";
import { TierProcesses } from "../../support/tier-processes.ts";
import { idsOf, TierUsers } from "../sessions/tier-users.ts";

/**
 * @param releases built folders. Everything starts with the first, whose SDK the programs keep.
 * @returns a sentence for each session that was lost or is wrong, and for each crash.
 */
export async function rollSessions(
  [first, ...later]: readonly [string, ...string[]],
  reliefs: number,
): Promise<string[]> {
  const releases = new Map<string, string>();
  const releaseOf = (name: string) => releases.get(name) ?? first;
  const tier = await TierProcesses.start({ fronts: 2, reliefs, releaseOf });
  const load = new Load(new TierUsers(tier, sdkOf(first)));
  try {
    await load.round();
    for (const release of later) {
      // One front goes first, so that each version of a front meets each version of a relief pod.
      for (const name of ["web-0", ...tier.reliefs, "web-1"]) {
        releases.set(name, release);
        await load.during(async () => {
          await tier.end(name, "SIGTERM");
          await tier.start(name);
          await tier.ready();
        });
        // Only a primary's version decides, so the new process must have its partitions again.
        await load.during(() => tier.balanced());
        await load.checkAll();
      }
    }
    return [...tier.crashes, ...load.wrong];
  } finally {
    await load.users.close();
    tier.close();
  }
}

class Load {
  readonly users: TierUsers;
  readonly wrong: string[] = [];
  readonly #ids = idsOf("busy", 20);
  #rounds = 0;

  constructor(users: TierUsers) {
    this.users = users;
  }

  /** One front changes some sessions and signs new users in, and the other reads them. */
  async round(): Promise<void> {
    const [writer, reader] = this.#rounds % 2 === 0 ? ["web-0", "web-1"] : ["web-1", "web-0"];
    const newIds = idsOf(`new-${(this.#rounds += 1)}`, 2);
    const ids = [...this.#ids.slice(0, 20), ...newIds];
    this.#ids.push(...newIds);
    await this.users.write(writer, ids);
    this.wrong.push(...(await this.users.check(reader, ids)));
  }

  /** Runs rounds until the step has ended. */
  async during(step: () => Promise<void>): Promise<void> {
    const ended = new AbortController();
    const rounds = async (): Promise<void> => {
      do await this.round();
      while (!ended.signal.aborted);
    };
    await Promise.all([step().finally(() => ended.abort()), rounds()]);
  }

  async checkAll(): Promise<void> {
    for (const front of ["web-0", "web-1"]) {
      this.wrong.push(...(await this.users.check(front, this.#ids)));
    }
  }
}
