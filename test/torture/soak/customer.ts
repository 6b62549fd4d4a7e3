/** A tenant of the soak, which writes what it sees to the journal. */
import { setTimeout as delay } from "node:timers/promises";
import type { Demand, JobOptions } from "spillway";
import type { TenantEvent } from "./tenant-checker.ts";
import { fresh, keyAgeMs, newTask, record, recordActivity, type Task } from "./workload.ts";

export type Tasks = Demand<Task, string>;

export class Customer {
  readonly name = `tenant-${fresh()}`;
  readonly store: string;
  readonly demand: Tasks;
  readonly willBeErased: boolean;

  constructor(store: string, demand: Tasks, willBeErased: boolean) {
    this.store = store;
    this.demand = demand;
    this.willBeErased = willBeErased;
  }

  get tenant() {
    return this.demand.tenant(this.name);
  }

  record(event: TenantEvent): void {
    record({ type: "tenant", store: this.store, tenant: this.name, ...event });
  }

  /** Repeats a call that a fault has made fail. */
  async call<T>(act: () => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt += 1) {
      try {
        return await act();
      } catch (error) {
        if (attempt === 100) throw error;
        recordActivity(`${this.store} tenants`, String(error));
        await delay(3_000);
      }
    }
  }

  /** Adds a job that must run, unless the tenant will be erased. @returns its id. */
  async add(task = newTask(), more: JobOptions = {}): Promise<string> {
    const options = { tenant: this.name, idempotencyKey: task.id, ...more };
    const { id } = await this.call(() => this.demand.add(task, options));
    if (!this.willBeErased) this.acknowledged(task.id);
    return id;
  }

  acknowledged(id: string): void {
    record({ type: "acknowledged", store: this.store, id });
  }

  /** Adds a job, and again after `between`. A fault may delay that until its key has expired. */
  async addTwice(between: () => Promise<unknown>): Promise<void> {
    const task = newTask();
    const expiresAtMs = Date.now() + keyAgeMs;
    const first = await this.add(task);
    await between();
    const second = await this.add(task);
    if (Date.now() < expiresAtMs) this.record({ event: "repeated", first, second });
  }

  async isStillDelayed(id: string): Promise<boolean> {
    const status = await this.call(() => this.demand.lookup(id));
    return status?.state === "delayed" && status.attempts === 0;
  }

  async recordJobs(): Promise<void> {
    const { jobs } = await this.call(() => this.demand.list({ tenant: this.name }));
    this.record({ event: "listed", jobs: jobs.map((it) => it.id) });
  }
}
