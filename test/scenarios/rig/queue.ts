import { expect } from "vitest";
import type { Demand, JobFilter, JobOptions, Tenant } from "../../../clients/typescript/index.ts";
import type { JobState } from "../../../sidecar/work/core/job.ts";
import type { Json } from "../../support/manifests.ts";
import type { Difference } from "../differences.ts";
import type { Driver, DriverEvent, Ending, Task } from "./driver.ts";

/**
 * Something that not every target has. Besides those of differences.ts, there are:
 * - `clock`: time passes only while the scenario waits, so it can assert that a time has not come.
 * - `settling`: the primary has all earlier adds after 200 ms. A real server may be late.
 * - `sql` and `restart`: the methods of `Queue`.
 * - `steps`, `handler`, and `reads by ids` in a list or a count: plain HTTP has none of them.
 */
export type Feature =
  Difference | "clock" | "settling" | "sql" | "restart" | "steps" | "handler" | "reads by ids";

/** The client, the store and the clock of one scenario. */
export interface Fixture {
  readonly driver: Driver;
  nowEpochMs(): number;
  wait(durationMs: number): Promise<void>;
  sql?: (text: string, values: unknown[]) => Promise<Json[]>;
  restart?: (downMs: number) => Promise<void>;
  shiftWallClock?: (byMs: number) => void;
  apply?: (spec: Json) => void;
  close(): Promise<void>;
}

const pollMs = 50;
const maxPolls = 1_200;
const needsLocalNode = "The scenario must need `clock`, and `a wall clock` or `manifests`.";

/** The Demand of one scenario, which has one worker. */
export class Queue {
  readonly name: string;
  readonly lookup = this.#method("lookup");
  readonly list = this.#method("list");
  readonly cancel = this.#method("cancel");
  readonly wake = this.#method("wake");
  readonly cancelMany = this.#method("cancelMany");
  readonly redriveMany = this.#method("redriveMany");
  readonly discardMany = this.#method("discardMany");
  readonly pause = this.#method("pause");
  readonly resume = this.#method("resume");
  readonly lookupBatch = this.#method("lookupBatch");
  readonly tenants = this.#method("tenants");
  readonly #fixture: Fixture;
  readonly #events: readonly DriverEvent[];
  readonly #lacks: readonly Feature[];

  constructor(name: string, fixture: Fixture, events: DriverEvent[], lacks: readonly Feature[]) {
    this.name = name;
    this.#fixture = fixture;
    this.#events = events;
    this.#lacks = lacks;
  }

  /** A scenario asks this to expect either side of an entry of differences.ts. */
  has(feature: Feature): boolean {
    return !this.#lacks.includes(feature);
  }

  /** @returns the job's id. */
  add(task: Task = {}, options: JobOptions = {}): Promise<string> {
    return this.#fixture.driver.call("add", task, options);
  }

  tenant(name: string): Tenant {
    const method =
      (own: string) =>
      (...args: Json[]) =>
        this.#fixture.driver.call("tenant", name, own, ...args);
    return {
      name,
      configure: method("configure"),
      pause: method("pause"),
      resume: method("resume"),
      status: method("status"),
      erase: method("erase"),
    };
  }

  /** Adds a job, and waits for its end. @returns its id. */
  async addEnded(task: Task = {}, options: JobOptions = {}): Promise<string> {
    const id = await this.add(task, options);
    await this.result(id);
    return id;
  }

  /** Adds through `spillway.add`, and commits. It needs the feature `sql`. */
  addInSql(task: Task = {}, options: JobOptions = {}): Promise<string> {
    // The client would refuse an invalid rule, and SQL does not. Only the cost follows the rule.
    const { cron = null, timeZone = null, ...others } = options;
    const query = async (text: string, values: unknown[]) => ({
      rows: await this.sql(text, ...values.slice(0, -3), cron, timeZone, values.at(-1)),
    });
    return this.#fixture.driver.call("addInTransaction", { query }, task, others);
  }

  /** Waits for the end of a job. */
  result(id: string): Promise<Ending> {
    return this.#fixture.driver.call("result", id);
  }

  /** Waits until a job with `hang` runs, and lets it go on. */
  async finish(id: string): Promise<void> {
    await this.seen("started", id);
    await this.#fixture.driver.call("finish", id);
  }

  /** @returns the counts that are not 0. */
  async counts(filter: JobFilter = {}): Promise<Partial<Record<JobState, number>>> {
    const counts: object = await this.#fixture.driver.call("counts", filter);
    return Object.fromEntries(Object.entries(counts).filter(([, count]) => count > 0));
  }

  /** @returns the ids of the first page of a list. */
  async ids(filter: JobFilter = {}): Promise<string[]> {
    return (await this.list(filter)).jobs.map(({ id }) => id);
  }

  /** The name of the task of each attempt so far, in order. Tasks without a name are left out. */
  get started(): string[] {
    return this.events("started").flatMap(({ name }) => name ?? []);
  }

  events(type: DriverEvent["type"], id?: string): DriverEvent[] {
    return this.#events.filter((it) => it.type === type && it.id === (id ?? it.id));
  }

  /** Waits for the first such event. */
  seen(type: DriverEvent["type"], id: string): Promise<DriverEvent> {
    return this.until(() => this.events(type, id)[0]);
  }

  /** Waits until `started` has this many names. @returns those. */
  async firstStarted(count: number): Promise<string[]> {
    await this.until(() => this.started.length >= count);
    return this.started.slice(0, count);
  }

  /** Waits until a job is in this state. */
  async reaches(id: string, state: JobState): Promise<void> {
    await this.until(async () => (await this.lookup(id))?.state === state);
  }

  /** Lets time pass until the probe returns neither false nor undefined. */
  async until<T>(probe: () => T | Promise<T>): Promise<Exclude<T, false | undefined>> {
    for (let polls = 0; polls < maxPolls; polls++) {
      const found = await probe();
      if (found !== false && found !== undefined) return found as Exclude<T, false | undefined>;
      await this.wait(pollMs);
    }
    return expect.fail(`This has not come true within a minute: ${String(probe)}`);
  }

  get nowEpochMs(): number {
    return this.#fixture.nowEpochMs();
  }

  /** Lets time pass. Without the feature `clock`, any longer time may pass. */
  wait(durationMs: number): Promise<void> {
    return this.#fixture.wait(durationMs);
  }

  /** Replaces the worker by one that has only this kind, or all. Only the SDK's driver can. */
  deploy(onlyKind?: string): Promise<void> {
    return this.#fixture.driver.call("deploy", onlyKind);
  }

  /** Runs a statement as the owner of the schema. @returns its rows. */
  sql(text: string, ...values: unknown[]): Promise<Json[]> {
    if (this.#fixture.sql === undefined) throw new Error("The scenario must need `sql`.");
    return this.#fixture.sql(text, values);
  }

  /** Kills the node, and starts another after this time. A long time costs no more than a short. */
  restart(downMs = 0): Promise<void> {
    if (this.#fixture.restart === undefined) throw new Error("The scenario must need `restart`.");
    return this.#fixture.restart(downMs);
  }

  /** Sets the node's wall clock forward or back. Its timers, and all other clocks, stay. */
  shiftWallClock(byMs: number): void {
    if (this.#fixture.shiftWallClock === undefined) throw new Error(needsLocalNode);
    this.#fixture.shiftWallClock(byMs);
  }

  /** Replaces the fields of the Demand's manifest. */
  apply(spec: Json): void {
    if (this.#fixture.apply === undefined) throw new Error(needsLocalNode);
    this.#fixture.apply(spec);
  }

  #method<Name extends keyof Demand & string>(name: Name): Demand<Task>[Name] {
    return ((...args: Json[]) => this.#fixture.driver.call(name, ...args)) as Json;
  }
}
