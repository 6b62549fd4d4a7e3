/** The part that replicated and own queues share: their engine has all jobs, in memory. */
import type { Batch, BatchCall, ReadTenants } from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import type { Refusal, Result } from "../../refusals/refusal.ts";
import { jobsLostWarning } from "../../reports/demand-report.ts";
import type { AddOptions } from "../core/add-options.ts";
import { contractTagOf } from "../core/contract-cache.ts";
import { refused, type WorkRefusal } from "../core/refusal.ts";
import { droppedChildren } from "../jobs/batch-lists.ts";
import type { FailureGroup } from "../jobs/failure-counts.ts";
import type { JobFilter } from "../jobs/job-filter.ts";
import type { Bulk, BulkSlice } from "../queue/demand-events.ts";
import type { SavedQueue } from "../replication/index.ts";
import { savedQueueOf } from "../saved/saved-queue.ts";
import type { LocalCaller } from "../service/work-service.ts";
import type { HostComponents } from "./host-components.ts";
import { refusalOf } from "./pending-calls.ts";
import type { Action, AddResult, StoreHost } from "./store.ts";

/** A drain that takes longer warns of its jobs, because the process may be killed first. */
const warnAfterMs = 1_000;

export abstract class MemoryStore {
  readonly isExternal = false;
  protected readonly components: HostComponents;
  protected readonly host: StoreHost;
  protected readonly name: string;
  protected readonly saved: SavedQueue | undefined;

  constructor(components: HostComponents, host: StoreHost) {
    this.components = components;
    this.host = host;
    this.name = host.prepared().name;
    this.saved = savedQueueOf(components, this.name, () => host.prepared().contract.work);
  }

  add(request: Uint8Array, options: AddOptions, caller: LocalCaller, refusal?: WorkRefusal) {
    const { signal } = caller;
    const contractTag = contractTagOf(this.host.prepared().contract.work);
    return new Promise<AddResult>((resolve) => {
      const call = this.host.calls.open((reply) => {
        if (reply.kind !== "added") resolve(refusalOf(reply, this.unansweredAdd(caller)));
        else resolve({ ok: true, value: { id: reply.id, state: reply.state } });
      }, signal && { signal, onAbort: this.#abandon });
      this.host.later({ type: "add", call, request, options, caller, contractTag, refusal });
    });
  }

  batch(call: BatchCall, contractTag: number): Promise<Result<Batch>> {
    return this.host.batch(call, contractTag);
  }

  withJob<T>(_id: string, act: Action<T>) {
    return act();
  }

  withMergedJob<T>(_id: string, act: Action<T>) {
    return act();
  }

  withPredecessor<T>(_id: string, act: Action<T>) {
    return act();
  }

  async list(filter: JobFilter, page: { limit: number; after: number }) {
    if (this.host.queue().lacksChildren(filter)) return refused(droppedChildren);
    const value = this.host.queue().list(filter, page, this.components.clock.nowMs());
    return { ok: true, value } as const;
  }

  bulk(bulk: Bulk): Promise<Result<BulkSlice>> {
    return this.host.bulk(bulk);
  }

  async tenants(query: ReadTenants) {
    const value = this.host.queue().tenants(query, this.components.clock.nowMs());
    return { ok: true, value } as const;
  }

  async setTombstone(tenant: string, isSet: boolean): Promise<Result<boolean>> {
    const set = await this.host.administer({ case: "setTombstone", value: { tenant, isSet } });
    return set.ok ? { ok: true, value: set.value.value === true } : set;
  }

  failureGroups(state: "dead" | "delayed"): FailureGroup[] {
    return state === "dead" ? this.host.queue().deadGroups() : this.host.queue().retryGroups();
  }

  async drain(podDrained: Promise<void>): Promise<void> {
    const { timers, logger } = this.components;
    const cancelWarning = timers.after(warnAfterMs, () => {
      const jobs = this.endangeredJobs;
      if (jobs === 0 || this.hasSuccessor) return;
      logger.warn(
        { demand: this.name, jobs },
        `${jobsLostWarning} unless they are done in time. \`store: Postgres\` keeps them`,
      );
    });
    await podDrained;
    cancelWarning();
  }

  /** Call it when the process ends. */
  protected warnOfLoss(): void {
    const jobs = this.endangeredJobs;
    if (jobs > 0) this.components.logger.warn({ demand: this.name, jobs }, jobsLostWarning);
  }

  /** The unfinished jobs that no pod which stays has. */
  protected abstract readonly endangeredJobs: number;
  /** Whether a pod may still come that takes the queue over, now or from its file. */
  protected abstract readonly hasSuccessor: boolean;
  /** The refusal of an add that got no reply. */
  protected abstract unansweredAdd(caller: LocalCaller): Refusal;

  readonly #abandon = (call: number): void => {
    this.host.handle({ type: "addCancelled", call });
  };
}
