/** The store of a node's own queue. ../replication/own-pod.ts says what that is. */
import type { Batch, BatchCall } from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import { isOfService } from "../../../runtime/pure/node-id.ts";
import type { NodeId } from "../../../runtime/pure/ports.ts";
import { type Refusal, refusal, type Result } from "../../refusals/refusal.ts";
import type { DemandReport } from "../../reports/demand-report.ts";
import type { AddOptions } from "../core/add-options.ts";
import type { WorkRefusal } from "../core/refusal.ts";
import type { SystemCode } from "../core/job.ts";
import { droppedOutcome, type JobIdIssuer, type JobIdParts } from "../core/job-id.ts";
import type { DemandOptions } from "../jobs/demand-options.ts";
import { type AnnouncedQueue, isExclusive, OwnPod, OwnQueues } from "../replication/index.ts";
import type { LocalCaller } from "../service/work-service.ts";
import type { HostComponents } from "./host-components.ts";
import { noReply, uncommitted } from "./host-refusals.ts";
import { MemoryStore } from "./memory-store.ts";
import type { Store, StoreHost } from "./store.ts";

/** A long job could otherwise keep the queue unsaved until the process is killed. */
const maxSavingDrainMs = 4_000;

export class OwnStore extends MemoryStore implements Store {
  readonly pod: OwnPod;
  readonly isShared = false;
  readonly sinceEpochMs = Math.round(this.components.wallClock.nowEpochMs());
  readonly #idIssuer: JobIdIssuer;
  /** `Term.finishedSince` of the queue that was restored, if one was. */
  readonly #restoredSince: number | undefined;
  readonly #savedEpochMs: number | undefined;
  #queues: OwnQueues | undefined;

  constructor(components: HostComponents, host: StoreHost) {
    super(components, host);
    this.#idIssuer = components.idIssuer.of(this.name);
    const queue = host.createQueue({ options: host.prepared().options, idIssuer: this.#idIssuer });
    this.pod = new OwnPod(queue, () => host.ledger.memoryFor(this.name), this.hasSuccessor);
    const saved = this.saved?.read(components.clock.nowMs());
    if (saved !== undefined) this.pod.restore(saved, components.clock.nowMs());
    this.#restoredSince = saved?.finishedSince;
    this.#savedEpochMs = saved?.savedEpochMs;
    this.saved?.remove();
  }

  /** The queues of the Demand at all nodes. Undefined until the node has looked for others. */
  get queues(): OwnQueues | undefined {
    return this.#queues;
  }

  get isLasting(): boolean {
    return this.hasSuccessor && !isOfService(this.components.self.nodeId);
  }

  get isRestored(): boolean {
    return this.#restoredSince !== undefined;
  }

  /** The node whose queue has run ever since this one was saved, and so has missed no call. */
  get witness(): NodeId | undefined {
    const [oldest] = this.#queues?.all ?? [];
    const hasRun = oldest !== undefined && oldest.sinceEpochMs < (this.#savedEpochMs ?? -Infinity);
    return hasRun ? oldest.nodeId : undefined;
  }

  /** The options for the engine, which has the manifest's schedules only at the serving node. */
  get engineOptions(): DemandOptions {
    const { options } = this.host.prepared();
    // The engine adds the schedules again only if it gets another list.
    return { ...options, schedules: this.#isServed ? [...(options.schedules ?? [])] : [] };
  }

  /** Call it when the other queues or the manifest may have changed. */
  setOthers(others: readonly AnnouncedQueue[]): void {
    const { self, logger } = this.components;
    const { name: demand, options, contract } = this.host.prepared();
    const [wasServed, before] = [this.#isServed, this.#queues?.notServed];
    const { sinceEpochMs } = this;
    const own = { nodeId: self.nodeId, sinceEpochMs, isExclusive: isExclusive(options) };
    this.#queues = new OwnQueues(demand, own, others, this.#queues);
    const reason = this.#queues.notServed?.detail;
    if (reason !== undefined && before === undefined) {
      logger.error({ demand, reason }, "a Demand is not served");
    } else if (reason === undefined && before !== undefined) {
      logger.info({ demand }, "this node serves the Demand now");
    }
    if (wasServed === this.#isServed || !options.schedules?.length) return;
    this.host.handle({ type: "configure", contract: contract.work, options: this.engineOptions });
  }

  override add(
    request: Uint8Array,
    options: AddOptions,
    caller: LocalCaller,
    closed?: WorkRefusal,
  ) {
    const reason = closed ?? this.#queues?.addRefusal(options, this.pod.queue);
    return super.add(request, options, caller, reason);
  }

  report(): Partial<DemandReport> {
    const { all = [], notServed } = this.#queues ?? {};
    const otherQueues = all
      .map((it) => it.nodeId)
      .filter((it) => it !== this.components.self.nodeId);
    return otherQueues.length === 0 ? {} : { otherQueues, notServed: notServed?.detail };
  }

  override async batch(call: BatchCall, contractTag: number): Promise<Result<Batch>> {
    if (this.components.allowsOwnBatches?.() === true) return super.batch(call, contractTag);
    const detail =
      `This process has its own queue of the Demand ${this.name}, so a parent that goes on at ` +
      "another node could not find its batch. Run it under `spillway up` or in a cluster, or " +
      "under `spillway run` with `store: Postgres`.";
    return refusal("INVALID_ARGUMENT", detail);
  }

  isLocal(): boolean {
    return true;
  }

  watch(id: string): boolean {
    return this.pod.queue.sequenceOf(id) !== undefined;
  }

  whyMissing(id: string, parts: JobIdParts): Refusal {
    // QUEUE_LOST would make a program add a job again that the other node still has.
    if (parts.nodeId !== this.components.self.nodeId) {
      const detail =
        `The id is of the node ${parts.nodeId}, whose own queue has ended or cannot be found ` +
        "from here. If that node runs, ask there.";
      return { code: "UNKNOWN_JOB", detail };
    }
    const isOfEarlierRun = parts.incarnation < this.components.self.incarnation;
    if (isOfEarlierRun && parts.incarnation >= (this.#restoredSince ?? Infinity)) {
      return droppedOutcome();
    }
    const resolved = this.#idIssuer.resolve(id, parts);
    return resolved.ok ? droppedOutcome() : resolved.refusal;
  }

  override async drain(podDrained: Promise<void>): Promise<void> {
    if (!this.hasSuccessor) return super.drain(podDrained);
    const limit = Promise.withResolvers<void>();
    const cancel = this.components.timers.after(maxSavingDrainMs, limit.resolve);
    await Promise.race([podDrained, limit.promise]);
    cancel();
  }

  close(code: SystemCode, reason: string): boolean {
    const { self, clock } = this.components;
    const term = { queueId: self.incarnation, finishedSince: this.#restoredSince };
    const saved = code === "SHUTDOWN" ? this.saved : undefined;
    if (saved?.write(this.pod.queue, term, clock.nowMs())) return true;
    if (code === "SHUTDOWN") this.warnOfLoss();
    this.host.handle({ type: "close", code, reason });
    return false;
  }

  /** A restored queue would lose the times of its schedules while it looks for others. */
  get #isServed(): boolean {
    if (this.#queues === undefined) return this.isRestored;
    return this.#queues.notServed === undefined;
  }

  protected get hasSuccessor(): boolean {
    return this.saved !== undefined;
  }

  protected get endangeredJobs(): number {
    return this.pod.queue.openJobs;
  }

  /** A producer that repeats its adds may have sent this one before. */
  protected unansweredAdd({ origin }: LocalCaller): Refusal {
    return origin === undefined ? noReply : uncommitted;
  }
}
