/** A pod of the Demand, in memory or in PostgreSQL, whose grants and outcomes are checked. */
import type { ToWorker } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { Member } from "../../../sidecar/terms/queue-term.ts";
import type { DemandReply } from "../../../sidecar/work/queue/demand-events.ts";
import type { QueuePodEffect, QueuePodInput } from "../../../sidecar/work/replication/index.ts";
import type { CallInput } from "../../support/demand-rig.ts";
import { SimSidecar } from "../sim-sidecar.ts";
import { maxSkewMs, type Promises } from "./checkers.ts";
import { demandName, type Dependencies } from "./dependencies.ts";
import { periodicTimes } from "../schedule-load.ts";

/** The manifest's schedule, and a wall clock that is a little wrong. */
export function skewedSchedule({ world, random, promises }: Dependencies) {
  const skewMs = random.integer(-maxSkewMs, maxSkewMs);
  const nowEpochMs = () => Math.max(0, world.nowMs + skewMs);
  const calendar = { nowEpochMs, nextEpochMs: periodicTimes };
  return { calendar, schedules: promises.schedules.manifest() };
}

export abstract class CheckedPod extends SimSidecar {
  abstract readonly hurtUntilMs: number;
  readonly #promises: Promises;
  readonly #replies = new Map<number, (reply: DemandReply) => void>();
  /** A subclass has the lower numbers for its own calls. */
  #lastCall = 1_000_000;

  constructor(self: Member, dependencies: Dependencies) {
    super(self, dependencies);
    this.#promises = dependencies.promises;
    this.queues.set(demandName, this);
  }

  /** It changes when the queue is lost. */
  protected abstract get queueId(): number | undefined;

  abstract handle(input: QueuePodInput): void;

  /** Makes a call at this pod's queue. */
  call(input: CallInput, onReply?: (reply: DemandReply) => void): void {
    const call = ++this.#lastCall;
    if (onReply !== undefined) this.#replies.set(call, onReply);
    this.handle({ ...input, call });
  }

  /** Performs the effects that send, reply, or tell of an outcome. It ignores the others. */
  protected carry(effect: QueuePodEffect): void {
    this.carryForQueue(demandName, effect);
    if (effect.type === "reply") {
      this.#replies.get(effect.call)?.(effect.reply);
      this.#replies.delete(effect.call);
    } else if (effect.type === "outcome") {
      this.#promises.resultSent(effect.job.id, this.queueId);
    } else if (effect.type === "addedJobEnded") {
      this.#promises.outcomeArrived(this, effect.id, effect.job);
    }
  }

  protected override onSentToWorker({ kind }: ToWorker): void {
    if (kind.case !== "deliver") return;
    for (const { id } of kind.value.jobs) this.#promises.grantSent(id, this.queueId);
  }
}
