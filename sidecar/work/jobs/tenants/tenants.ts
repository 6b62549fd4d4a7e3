/**
 * The tenants that a queue knows, with one timer for each. Nobody declares a tenant: it is known
 * from its first job or record on.
 *
 * A tenant without jobs is forgotten once its pause is over and its bucket is full, since a new
 * bucket is no fuller. If `maxIdleTenants` forces one out earlier, its pause ends, and all new
 * tenants start with its bucket. One whose record a call has made is never forgotten.
 */
import { ChurnMap } from "../../../../runtime/pure/collections/churn-map.ts";
import { type HeapAccess, IndexedHeap } from "../../../../runtime/pure/collections/indexed-heap.ts";
import { Tenant } from "../../core/fairness.ts";
import type { Job } from "../../core/job.ts";
import type { StateRecords } from "../state-records.ts";
import { hasRecordOfCall, TenantRecords } from "./tenant-records.ts";

/** The most tenants without jobs that are remembered for their bucket or their pause. */
export const maxIdleTenants = 100_000;

/** The memory of a tenant with one lane, besides its name. A test compares it with the heap. */
const tenantOverheadBytes = 768;

const byDueTime: HeapAccess<Tenant<Job>> = {
  before: (left, right) => left.dueMs < right.dueMs,
  indexOf: (tenant) => tenant.timerIndex,
  setIndex: (tenant, index) => {
    tenant.timerIndex = index;
  },
};

/** Each change costs O(log n) in the number of tenants. */
export class Tenants {
  /** The tenant of the jobs that name none. It is never forgotten. */
  readonly unnamed = new Tenant<Job>("");
  /** When the bucket of a tenant that is not known will be full. */
  newFullAtMs = -Infinity;
  readonly records: TenantRecords;
  readonly #named = new ChurnMap<string, Tenant<Job>>();
  /** Tenants that are blocked until some time, and tenants that will be forgotten at some time. */
  readonly #waking = new IndexedHeap(byDueTime);
  readonly #idle = new IndexedHeap(byDueTime);
  #nameLengths = 0;

  constructor(records: StateRecords) {
    this.records = new TenantRecords(records);
  }

  /** The memory of the tenants, with or without jobs, and of their records. */
  get sizeBytes(): number {
    return bytesOf(this.#named.size, this.#nameLengths) + this.records.sizeBytes;
  }

  /** The part of `sizeBytes` that stays however many jobs leave. */
  get recordedBytes(): number {
    return bytesOf(this.records.size, this.records.nameLengths) + this.records.sizeBytes;
  }

  get nextDeadlineMs(): number {
    return Math.min(this.#waking.peek()?.dueMs ?? Infinity, this.#idle.peek()?.dueMs ?? Infinity);
  }

  /** @param name is empty or undefined for the jobs that name no tenant. */
  find(name = ""): Tenant<Job> | undefined {
    return name === "" ? this.unnamed : this.#named.get(name);
  }

  isPaused(name: string, nowMs: number): boolean {
    return (this.find(name)?.pausedUntilMs ?? -Infinity) > nowMs;
  }

  /** The tenant as it would be at its next job. This adds none. */
  peek(name: string): Tenant<Job> {
    return this.find(name) ?? this.#blank(name);
  }

  /** The caller must `schedule` a tenant that may be new, or it is never forgotten. */
  findOrAdd(name = ""): Tenant<Job> {
    const known = this.find(name);
    if (known !== undefined) return known;
    const tenant = this.#blank(name);
    this.#named.set(name, tenant);
    this.#nameLengths += name.length;
    return tenant;
  }

  /** The named tenants. None may be added or forgotten meanwhile. */
  named(): Iterable<Tenant<Job>> {
    return this.#named.values();
  }

  all(): Tenant<Job>[] {
    return [this.unnamed, ...this.#named.values()];
  }

  /** A tenant whose timer is due. The same one is returned until it is scheduled again. */
  due(nowMs: number): Tenant<Job> | undefined {
    const waking = this.#waking.peek();
    if (waking !== undefined && waking.dueMs <= nowMs) return waking;
    const idle = this.#idle.peek();
    return idle !== undefined && idle.dueMs <= nowMs ? idle : undefined;
  }

  /**
   * Sets the timer of a tenant that has changed, or forgets the tenant.
   * @param freeAtMs when its pause and its rate allow the next grant.
   */
  schedule(tenant: Tenant<Job>, freeAtMs: number, nowMs: number): void {
    const isBusy = tenant.openJobs > 0 || tenant.unsent > 0;
    if (isBusy || tenant === this.unnamed || hasRecordOfCall(tenant)) {
      setTimer(tenant, freeAtMs > nowMs ? this.#waking : undefined, freeAtMs);
      return;
    }
    const forgetAtMs = Math.max(tenant.pausedUntilMs, tenant.fullAtMs);
    if (forgetAtMs <= nowMs) this.#forget(tenant);
    else setTimer(tenant, this.#idle, forgetAtMs);
    const surplus = this.#idle.size > maxIdleTenants ? this.#idle.peek() : undefined;
    if (surplus !== undefined) this.#forget(surplus);
  }

  wakeAt(tenant: Tenant<Job>, dueMs: number): void {
    setTimer(tenant, this.#waking, dueMs);
  }

  #blank(name: string): Tenant<Job> {
    const tenant = new Tenant<Job>(name);
    tenant.fullAtMs = this.newFullAtMs;
    return tenant;
  }

  #forget(tenant: Tenant<Job>): void {
    this.newFullAtMs = Math.max(this.newFullAtMs, tenant.fullAtMs);
    setTimer(tenant, undefined, Infinity);
    if (tenant.pause !== undefined) {
      tenant.pause = undefined;
      this.records.update(tenant);
    }
    // A scan may reach a tenant again that it has forced out, and its name may be in use by then.
    if (this.#named.get(tenant.name) !== tenant) return;
    this.#named.delete(tenant.name);
    this.#nameLengths -= tenant.name.length;
  }
}

function bytesOf(tenants: number, nameLengths: number): number {
  return tenants * tenantOverheadBytes + 2 * nameLengths;
}

function setTimer(tenant: Tenant<Job>, timers: Tenant<Job>["timers"], dueMs: number): void {
  if (tenant.timers !== timers) tenant.timers?.remove(tenant);
  tenant.timers = timers;
  tenant.dueMs = dueMs;
  timers?.put(tenant);
}
