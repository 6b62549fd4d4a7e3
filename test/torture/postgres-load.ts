/** The producers and workers of the torture. They run in its process, which no fault hits. */
import { setTimeout as delay } from "node:timers/promises";
import pg from "pg";
import type { Json } from "../support/manifests.ts";
import type { PostgresNodes } from "../integration/postgres/postgres-nodes.ts";
import type { AddLine, LeaseLine } from "../support/queue-history.ts";
import type { SeededRandom } from "../support/seeded-random.ts";
import type { KeyedRun } from "./unique-key-history.ts";
import { KeyedLoad } from "./postgres-keys.ts";
import { NeighbourLoad, neighbours, paddingOf } from "./postgres-neighbours.ts";

export const demand = "mails";

interface Order {
  readonly key: string;
  readonly tenant: string | null;
  readonly orderingKey: string | null;
}

/** @returns the job's id, unless the add was rolled back. */
type Add = (order: Order) => Promise<string | undefined>;

export class Load {
  readonly adds: AddLine[] = [];
  readonly leases: LeaseLine[] = [];
  readonly rolledBack = new Set<string>();
  /** When a worker first learned that the queue had stored the result, by job id. */
  readonly doneAtMs = new Map<string, number>();
  readonly keyed: KeyedLoad;
  readonly #neighbours: NeighbourLoad;
  readonly #nodes: PostgresNodes;
  readonly #random: SeededRandom;
  readonly #producers: Promise<void>[] = [];
  /** When the newest job that has started was added. */
  #newestStartedMs = 0;
  #lastKey = 0;
  #isAdding = true;
  #isWorking = true;

  constructor(nodes: PostgresNodes, random: SeededRandom) {
    this.#nodes = nodes;
    this.#random = random;
    this.keyed = new KeyedLoad(demand, random);
    this.#neighbours = new NeighbourLoad(nodes, random);
  }

  /** The Demands that have started no job which was added after this time. */
  standingSince(atMs: number): string[] {
    const newest = new Map(this.#neighbours.newestStartedMs).set(demand, this.#newestStartedMs);
    return [demand, ...neighbours].filter((it) => (newest.get(it) ?? 0) < atMs);
  }

  /** Adds and runs the jobs of the other Demands. */
  runNeighbours(pool: () => pg.Pool, workers: readonly string[]): void {
    this.#producers.push(this.#repeat(() => this.#neighbours.add(pool()), 3_000));
    const work = async (node: string, name: string): Promise<void> => {
      while (this.#isWorking) await this.#neighbours.work(node, name);
    };
    for (const name of neighbours) void work(this.#random.pick(workers), name);
  }

  /** Stores orders with their jobs. One in five transactions is rolled back. */
  addInSql(uri: string): void {
    const pool = new pg.Pool({ connectionString: uri, max: 2, query_timeout: 15_000 });
    pool.on("error", () => undefined).on("connect", (it) => it.on("error", () => undefined));
    const add: Add = async (order) => {
      const { key, tenant, orderingKey } = order;
      const client = await pool.connect();
      try {
        await client.query("begin");
        await client.query("insert into orders values ($1)", [key]);
        const { rows } = await client.query(
          "select spillway.add($1, $2, ordering_key => $3, tenant => $4)",
          [demand, this.#request(order), orderingKey, tenant],
        );
        // Other transactions commit meanwhile.
        await delay(this.#random.pick([0, 0, 0, 300]));
        const isKept = this.#random.chance(0.8);
        if (!isKept) this.rolledBack.add(key);
        await client.query(isKept ? "commit" : "rollback");
        client.release();
        return isKept ? rows[0].add : undefined;
      } catch (error) {
        client.release(true);
        throw error;
      }
    };
    const addKeyed = async (): Promise<void> => {
      const client = await pool.connect();
      await this.keyed.addInSql(client).then(
        () => client.release(),
        () => client.release(true),
      );
    };
    const producers = [this.#produce("SQL", add), this.#repeat(addKeyed)];
    this.#producers.push(Promise.all(producers).then(() => pool.end()));
  }

  addAt(node: string): void {
    const add: Add = async (order) => {
      const headers = {
        ...(order.tenant !== null && { "spillway-tenant": order.tenant }),
        ...(order.orderingKey !== null && { "spillway-ordering-key": order.orderingKey }),
      };
      const route = `POST /v1/demands/${demand}/jobs`;
      return (await this.#nodes.call(node, route, this.#request(order), headers)).id;
    };
    this.#producers.push(this.#produce(node, add));
    this.#producers.push(this.#repeat(() => this.keyed.addAt(this.#nodes, node)));
  }

  /** Runs one slot. */
  async workAt(node: string): Promise<void> {
    const call = (route: string, body: Json): Promise<Json> =>
      this.#nodes.call(node, `POST /v1/${route}`, body).catch(() => ({}));
    while (this.#isWorking) {
      const [job] = (await call(`capabilities/${demand}/pull`, { wait: "5s" })).jobs ?? [];
      const fromMs = Date.now();
      const add = this.keyed.adds[job?.request.keyed];
      const run: KeyedRun | undefined = add && { add, id: job.id, fromMs };
      if (run !== undefined) this.keyed.runs.push(run);
      const durationsMs = run === undefined ? [5, 5, 20, 20, 50, 400] : [5, 100, 400];
      await delay(job === undefined ? 100 : this.#random.pick(durationsMs));
      if (job === undefined) continue;
      const { id, lease, request } = job;
      this.#newestStartedMs = Math.max(this.#newestStartedMs, request.atMs ?? 0);
      const isWorked = this.#random.chance(0.95);
      const untilMs = Date.now();
      const { state } = await call(`leases/${lease}/${isWorked ? "complete" : "fail"}`, {});
      if (state === "done" && !this.doneAtMs.has(id)) this.doneAtMs.set(id, Date.now());
      // A settlement that succeeds proves that the lease was valid when the call began.
      if (run !== undefined) {
        if (state !== undefined) run.validUntilMs = untilMs;
        continue;
      }
      const times = { fromMs, validUntilMs: state === undefined ? fromMs : untilMs };
      const orderingKey = request.orderingKey && `${request.orderingKey} of ${request.tenant}`;
      const keys = { key: request.key, orderingKey: orderingKey ?? "" };
      this.leases.push({ what: "lease", id, ...keys, ...times, isWorked });
    }
  }

  async stopAdding(): Promise<void> {
    this.#isAdding = false;
    await Promise.all(this.#producers);
  }

  stopWorking(): void {
    this.#isWorking = false;
  }

  #request(order: Order): Json {
    return { ...order, atMs: Date.now(), padding: paddingOf(this.#random) };
  }

  async #repeat(add: () => Promise<void>, maxGapMs = 1_200): Promise<void> {
    while (this.#isAdding) {
      await add().catch(() => undefined);
      await delay(this.#random.integer(100, maxGapMs));
    }
  }

  async #produce(pod: string, add: Add): Promise<void> {
    while (this.#isAdding) {
      const key = `order-${++this.#lastKey}`;
      const atMs = Date.now();
      const orderingKey = this.#random.pick([null, null, ..."abcd"]);
      const tenant = this.#random.pick([null, "x", "y"]);
      const id = await add({ key, tenant, orderingKey }).catch(() => undefined);
      const times = { atMs, notBeforeMs: atMs, tookMs: Date.now() - atMs };
      this.adds.push({ what: "add", pod, key, ...times, ...(id && { id }) });
      await delay(this.#random.integer(100, 600));
    }
  }
}
