import type { Json } from "../../support/manifests.ts";
import type { Queue } from "./queue.ts";

/** A Demand in a scenario's database that has no pod, so that only the scenario changes it. */
export class BareDemand {
  readonly name: string;
  readonly id: number;
  readonly #queue: Queue;

  private constructor(queue: Queue, { id, name }: Json) {
    this.#queue = queue;
    this.id = id;
    this.name = name;
  }

  static async register(queue: Queue): Promise<BareDemand> {
    const text = "select * from spillway.register($1, 'shop', null)";
    return new BareDemand(queue, (await queue.sql(text, `bare-${queue.name}`))[0]);
  }

  /** Calls a function of the schema, with the Demand as its first argument. */
  rows(name: string, ...values: unknown[]): Promise<Json[]> {
    const all = [name === "add_all" ? [this.id] : this.id, ...values];
    const text = `select to_jsonb(it) as it from spillway.${name}(${all.map((_, at) => `$${at + 1}`).join()}) it`;
    return this.#queue.sql(text, ...all).then((rows) => rows.map(({ it }) => it));
  }

  async call(name: string, ...values: unknown[]): Promise<Json> {
    return (await this.rows(name, ...values))[0];
  }

  /** Changes the states of rows. */
  async write(term: number, ids: unknown[], states: string[] = [], others?: object): Promise<Json> {
    const text = "select spillway.write($1, $2, $3, $4, other_changes => $5)";
    const [row] = await this.#queue.sql(text, [this.id], [term], ids, states, [others ?? null]);
    return row.write[0];
  }

  /** @returns the number of a new term. */
  async claim(): Promise<number> {
    return (await this.call("claim", "a", 1, 0, true)).term;
  }

  /**
   * Adds a row whose request has two bytes.
   * @param more further arguments of `spillway.add`.
   * @param columns assignments that change the row afterwards.
   */
  async add(more = "", columns = ""): Promise<number> {
    const [{ id }] = await this.#queue.sql(
      `select currval('spillway.row_ids')::int as id from spillway.add($1, '{}' ${more && `, ${more}`})`,
      this.name,
    );
    if (columns !== "") await this.update("jobs", columns, `row_id = ${id}`);
    return id;
  }

  async update(table: string, columns: string, where = "true"): Promise<void> {
    const text = `update spillway.${table} set ${columns} where demand = $1 and ${where}`;
    await this.#queue.sql(text, this.id);
  }

  /** The value of an expression for each row of a table, in the order of their ids. */
  async column(table: string, expression: string): Promise<unknown[]> {
    const key = table === "jobs" ? "row_id" : "id";
    const text = `select ${expression} as it from spillway.${table} where demand = $1 order by ${key}`;
    return (await this.#queue.sql(text, this.id)).map(({ it }) => it);
  }
}
