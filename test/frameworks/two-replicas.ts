/** A tier with two fronts and three relief processes, and an application beside each front. */
import { Redis } from "ioredis";
import { type RedisTier, startRedisTier } from "../relief/redis-tier.ts";
import { type Replica, startReplica } from "./replica.ts";

/** A running application. */
export class TwoReplicas {
  readonly first: Replica;
  readonly second: Replica;
  readonly #tier: RedisTier;

  private constructor(tier: RedisTier, first: Replica, second: Replica) {
    this.#tier = tier;
    this.first = first;
    this.second = second;
  }

  /** Runs a shell command twice in a folder, with the variables that a pod has. */
  static async start(command: string, folder: string, tagPath?: string): Promise<TwoReplicas> {
    await using started = new AsyncDisposableStack();
    const tier = await startRedisTier({ tags: tagPath === undefined ? [] : [tagPath] });
    started.defer(tier.close);
    const start = async (index: number): Promise<Replica> => {
      const { url, socketPath } = tier.front(index);
      const env = { SPILLWAY_REDIS_URL: url, SPILLWAY_REDIS_SOCKET: socketPath };
      return started.adopt(await startReplica(command, folder, env), (it) => it.close());
    };
    const running = new TwoReplicas(tier, await start(0), await start(1));
    started.move();
    return running;
  }

  /** The end of what both have printed. */
  output(): string {
    return this.first.output() + this.second.output();
  }

  /**
   * Kills the relief process that is the primary of the most partitions, so at least of a third.
   * It runs again when `meanwhile` has ended, also if that has failed.
   */
  async withoutOneRelief(meanwhile: () => Promise<void>): Promise<void> {
    const { processes } = this.#tier;
    const counts = await Promise.all(
      processes.reliefs.map((it) => processes.metricOf(it, "spillway_relief_primary_partitions")),
    );
    const name = processes.reliefs[counts.indexOf(Math.max(...counts))] ?? "";
    await processes.end(name, "SIGKILL");
    try {
      await meanwhile();
    } finally {
      await processes.start(name);
      await processes.ready();
    }
  }

  /** Signs a user out everywhere. @returns the number of sessions. */
  async revoke(user: string): Promise<unknown> {
    const client = new Redis(this.#tier.front(1).socketPath);
    return client.call("SPILLWAY.REVOKE", user).finally(() => client.disconnect());
  }

  /** @throws {Error} when a sidecar has crashed. */
  async close(): Promise<void> {
    await Promise.all([this.first.close(), this.second.close()]);
    this.#tier.close();
    const { crashes } = this.#tier.processes;
    if (crashes.length > 0) throw new Error(crashes.join("\n"));
  }
}
