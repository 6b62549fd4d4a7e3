/** The torture test's other Demands. They share its pods, its connections and its SQL table. */
import { setTimeout as delay } from "node:timers/promises";
import type pg from "pg";
import type { Json } from "../support/manifests.ts";
import type { PostgresNodes } from "../integration/postgres/postgres-nodes.ts";
import type { SeededRandom } from "../support/seeded-random.ts";

export const neighbours = Array.from({ length: 19 }, (_, number) => `documents-${number}`);

export function paddingOf(random: SeededRandom): string {
  return "x".repeat(random.pick([0, 0, 1_000, 10_000, 50_000]));
}

export class NeighbourLoad {
  /** When the newest job that has started was added, by Demand. */
  readonly newestStartedMs = new Map<string, number>();
  readonly #nodes: PostgresNodes;
  readonly #random: SeededRandom;

  constructor(nodes: PostgresNodes, random: SeededRandom) {
    this.#nodes = nodes;
    this.#random = random;
  }

  /** Adds one job to each Demand. */
  async add(pool: pg.Pool): Promise<void> {
    const request = { atMs: Date.now(), padding: paddingOf(this.#random) };
    await pool.query(
      "select spillway.add(name, $2, ordering_key => $3) from unnest($1::text[]) name",
      [neighbours, request, this.#random.pick([null, "a", "b"])],
    );
  }

  /** Pulls some jobs of a Demand, and completes them. */
  async work(node: string, demand: string): Promise<void> {
    const call = (route: string, body: Json): Promise<Json> =>
      this.#nodes.call(node, `POST /v1/${route}`, body).catch(() => ({}));
    const { jobs = [] } = await call(`capabilities/${demand}/pull`, { max: 4, wait: "5s" });
    if (jobs.length === 0) await delay(250);
    const times = jobs.map(({ request }: Json) => request.atMs);
    this.newestStartedMs.set(demand, Math.max(this.newestStartedMs.get(demand) ?? 0, ...times));
    await Promise.all(jobs.map(({ lease }: Json) => call(`leases/${lease}/complete`, {})));
  }
}
