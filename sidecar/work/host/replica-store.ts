/**
 * The store of a queue whose jobs are in the memory of pods, and perhaps on their disks.
 * ../replication/queue-pod.ts explains the protocol.
 */
import type { Batch, BatchCall } from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import type { Refusal, Result } from "../../refusals/refusal.ts";
import { contractTagOf } from "../core/contract-cache.ts";
import type { SystemCode } from "../core/job.ts";
import type { WorkRefusal } from "../core/refusal.ts";
import type { QueueExposure } from "../core/snapshot.ts";
import { droppedOutcome, lostJob, type JobIdParts, type JobIdIssuer } from "../core/job-id.ts";
import { isOneQueue } from "../jobs/demand-options.ts";
import type { FailureGroup } from "../jobs/failure-counts.ts";
import type { JobFilter } from "../jobs/job-filter.ts";
import type { Bulk, BulkSlice } from "../queue/demand-events.ts";
import { QueuePod, type QueuePodComponents } from "../replication/index.ts";
import type { HostComponents } from "./host-components.ts";
import { noReply, uncommitted, whyNotInQueue } from "./host-refusals.ts";
import { LogSlots } from "./log-slots.ts";
import { refusalOf } from "./pending-calls.ts";
import type { Action, AddResult, ReplicaEffect, Store, StoreHost } from "./store.ts";
import type { AddOptions } from "../core/add-options.ts";
import type { LocalCaller } from "../service/work-service.ts";

/** A drain that takes longer warns of its jobs, because the process may be killed first. */
const warnAfterMs = 1_000;
const lossRemedies = {
  memory: "To keep them, set spec.queue.durability to Replicated or Disk",
  disk: "To keep them, give the pod a volume claim with spillway.dev/state-volume",
  replicated: "To keep them, leave another pod running, or set spec.queue.dedicated.storage",
  postgres: "",
} as const;

export class ReplicaStore implements Store {
  readonly pod: QueuePod;
  readonly isExternal = false;
  readonly #components: HostComponents;
  readonly #host: StoreHost;
  readonly #name: string;
  readonly #isReplicated: boolean;
  readonly #disk: LogSlots | undefined;
  readonly #fills: NonNullable<QueuePodComponents["fills"]>;
  #issuer: { readonly queueId: number; readonly idIssuer: JobIdIssuer } | undefined;
  #declineWarnAtMs = -Infinity;

  /** @param isCleared an earlier Demand has begun to clear the disk. */
  constructor(components: HostComponents, host: StoreHost, isCleared: boolean) {
    const { self, random } = components;
    const options = () => host.prepared().options;
    const idIssuer = (): JobIdIssuer => this.#idIssuer;
    this.#components = components;
    this.#host = host;
    this.#name = host.prepared().name;
    this.#isReplicated = isOneQueue(options());
    this.#disk = this.#openDisk();
    const onTurn = (): void => host.later({ type: "fillTurn" });
    this.#fills = { budget: host.ledger.fillBudget, onTurn };
    this.pod = new QueuePod(
      {
        self: { nodeId: self.nodeId, incarnation: self.incarnation },
        random,
        isGroupOfOne: !this.#isReplicated,
        spread: { demand: this.#name, terms: () => host.terms() },
        fills: this.#fills,
        options,
        memory: () => host.ledger.memoryFor(this.#name),
        createQueue: (id) => host.createQueue(id, { options: options(), idIssuer: idIssuer() }),
        get idIssuer() {
          return idIssuer();
        },
      },
      this.#disk?.read({ isCleared }),
    );
  }

  get exposure(): QueueExposure {
    const unsavedJobs = this.#isSaved ? 0 : (this.pod.queue?.openJobs ?? 0);
    return { unsavedJobs, isOnDisk: this.#disk !== undefined };
  }

  add(request: Uint8Array, options: AddOptions, caller: LocalCaller, refusal?: WorkRefusal) {
    const { origin, signal } = caller;
    const { contract, options: settings } = this.#host.prepared();
    const contractTag = contractTagOf(contract.work);
    const mayExist = origin !== undefined || settings.queue.durability !== "memory";
    return new Promise<AddResult>((resolve) => {
      const call = this.#host.calls.open((reply) => {
        if (reply.kind !== "added") resolve(refusalOf(reply, mayExist ? uncommitted : noReply));
        else resolve({ ok: true, value: { id: reply.id, state: reply.state } });
      }, signal && { signal, onAbort: this.#abandon });
      this.#host.later({ type: "add", call, request, options, caller, contractTag, refusal });
    });
  }

  batch(call: BatchCall, contractTag: number): Promise<Result<Batch>> {
    return this.#host.batch(call, contractTag);
  }

  watch(id: string, waiter: object): boolean {
    if (this.#isReplicated) this.#host.later({ type: "watchJob", id, waiter });
    return this.#isReplicated || this.#host.queue().sequenceOf(id) !== undefined;
  }

  isIssuerOf(id: string, { nodeId }: JobIdParts): boolean {
    if (this.#isReplicated) return false;
    return this.pod.isOrSucceeds(nodeId) || this.#host.queue().sequenceOf(id) !== undefined;
  }

  whyMissing(id: string, parts: JobIdParts): Refusal {
    const { pod } = this;
    if (pod.hasLost(parts)) return lostJob;
    if (this.#isReplicated) return whyNotInQueue(this.#host.queue(), pod.term?.queueId ?? 0, parts);
    if (!this.isIssuerOf(id, parts)) return lostJob;
    // Only the process that issued a job id can verify it.
    const own = this.#idIssuer.resolve(id, parts);
    return own.ok || own.refusal === lostJob ? droppedOutcome() : own.refusal;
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
    const value = this.#host.queue().list(filter, page, this.#components.clock.nowMs());
    return { ok: true, value } as const;
  }

  bulk(bulk: Bulk): Promise<Result<BulkSlice>> {
    return this.#host.bulk(bulk);
  }

  failureGroups(state: "dead" | "delayed"): FailureGroup[] {
    return state === "dead" ? this.#host.queue().deadGroups() : this.#host.queue().retryGroups();
  }

  perform(effect: ReplicaEffect): void {
    if (effect.type === "fillDeclined") this.#warnOfDecline(effect);
    else void this.#disk?.write(effect).then((written) => this.#host.later(written));
  }

  async drain(podDrained: Promise<void>): Promise<void> {
    if (this.#isSaved) return;
    const { timers, logger } = this.#components;
    const cancelWarning = timers.after(warnAfterMs, () => {
      const jobs = this.#endangeredJobs;
      const remedy = lossRemedies[this.#host.prepared().options.queue.durability];
      const message = `unfinished jobs are lost unless they are done in time. ${remedy}`;
      if (jobs > 0 && !this.pod.hasSuccessor) logger.warn({ demand: this.#name, jobs }, message);
    });
    await podDrained;
    cancelWarning();
  }

  close(code: SystemCode, reason: string): boolean {
    const { logger } = this.#components;
    const jobs = code === "SHUTDOWN" ? this.#endangeredJobs : 0;
    if (jobs > 0) logger.warn({ demand: this.#name, jobs }, "unfinished jobs are lost");
    this.#fills.budget.set(this.#fills, []);
    if (this.#isReplicated || (this.#disk !== undefined && code === "SHUTDOWN")) return true;
    this.#host.handle({ type: "close", code, reason });
    void this.#disk?.clear();
    return false;
  }

  /** The issuer of job ids for the queue of the pod's term. */
  get #idIssuer(): JobIdIssuer {
    const queueId = this.pod.term?.queueId ?? 0;
    if (this.#issuer?.queueId !== queueId) {
      this.#issuer = { queueId, idIssuer: this.#components.idIssuer.of(this.#name, queueId) };
    }
    return this.#issuer.idIssuer;
  }

  /** Whether this is a group of one on a disk that outlives the pod. */
  get #isSaved(): boolean {
    const isOnClaim = this.#disk !== undefined && this.#components.isPersistent === true;
    return isOnClaim && !this.#isReplicated;
  }

  /** The unfinished jobs that neither such a disk nor a pod which stays has. */
  get #endangeredJobs(): number {
    if (!this.#isReplicated) return this.exposure.unsavedJobs;
    return this.pod.unsavedJobs(this.#components.clock.nowMs());
  }

  #openDisk(): LogSlots | undefined {
    const { openStore, isPersistent = false } = this.#components;
    const { durability, dedicated } = this.#host.prepared().options.queue;
    // The producers of a dedicated queue are never sent a replica, and usually have no claim.
    const hasDisk = durability === "disk" || (dedicated?.storage !== undefined && isPersistent);
    const store = hasDisk ? openStore?.() : undefined;
    const uid = (): string => this.#host.prepared().uid ?? "";
    const demand = { name: this.#name, uid, isGroupOfOne: !this.#isReplicated };
    return store && new LogSlots(demand, { ...this.#components, store });
  }

  readonly #abandon = (call: number): void => {
    this.#host.handle({ type: "addCancelled", call });
  };

  #warnOfDecline({ charge, memory }: Extract<ReplicaEffect, { type: "fillDeclined" }>): void {
    const { logger, clock } = this.#components;
    if (clock.nowMs() < this.#declineWarnAtMs) return;
    this.#declineWarnAtMs = clock.nowMs() + 60_000;
    const needed = { heapBytes: charge.heapBytes, totalBytes: charge.totalBytes };
    logger.warn(
      { demand: this.#name, needed, others: memory.others, limit: memory.limit },
      "this pod has no memory for a replica of the queue, and so cannot be its backup. " +
        "Raise the annotation spillway.dev/memory-limit",
    );
  }
}
