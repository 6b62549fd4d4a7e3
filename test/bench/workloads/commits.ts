/** The commands of program.ts for the part `transactions`. */
import { setTimeout as delay } from "node:timers/promises";
import pg from "pg";
import { eventually } from "../../support/eventually.ts";
import { atRate, type Rate } from "../sessions/load.ts";
import type { Client } from "./clients.ts";

/** Times on the machine's monotonic clock, by the `addedAtMs` of their jobs. */
export type Times = [addedAtMs: number, atMs: number][];

const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6;

export function commitCommands(client: Client, [first = "", ...others]: readonly string[]) {
  let pool: pg.Pool | undefined;
  const starts: Times = [];

  /** @returns when its commit was called. */
  async function transact(uri: string, queue: string, holdMs: number): Promise<Times[number]> {
    pool ??= new pg.Pool({ connectionString: uri, idleTimeoutMillis: 0 });
    const sql = await pool.connect();
    await sql.query("begin");
    const addedAtMs = nowMs();
    await client.addInTransaction?.(sql, queue, { text: "x".repeat(100), addedAtMs });
    if (holdMs > 0) await delay(holdMs);
    const commitAtMs = nowMs();
    await sql.query("commit");
    sql.release();
    return [addedAtMs, commitAtMs];
  }

  return {
    /** Adds to the first queue. Each transaction stays open for `holdMs` after its add. */
    async commitAtRate({ uri, holdMs, ...rate }: Rate & { uri: string; holdMs: number }) {
      const commits: Times = [];
      await atRate(rate, async () => commits.push(await transact(uri, first, holdMs)));
      return commits;
    },

    /** Adds one job to each other queue. Random gaps spread them over the period of a poll. */
    async commitToOthers({ uri }: { uri: string }) {
      const commits: Times = [];
      for (const queue of others) {
        await delay(1_000 * Math.random());
        commits.push(await transact(uri, queue, 0));
      }
      return commits;
    },

    /** Starts a worker that stays, and notes when its jobs start. */
    async noteStarts({ slots }: { slots: number }): Promise<void> {
      await client.work(slots, async ({ addedAtMs = NaN }) => {
        starts.push([addedAtMs, nowMs()]);
      });
    },

    async takeStarts({ count }: { count: number }): Promise<Times> {
      await eventually(() => starts.length >= count, { what: "the start of all jobs" });
      return starts.splice(0);
    },
  };
}
