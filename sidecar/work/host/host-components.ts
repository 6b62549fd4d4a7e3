/** The parts that `DemandHost` and `CapabilityHost` have in common. */
import type { MemoryAlarm } from "../../../runtime/process/memory-alarm.ts";
import type { ByteBudget } from "../../../runtime/byte-budget.ts";
import type { Clock, Random } from "../../../runtime/pure/ports.ts";
import type { JobTimes } from "../core/snapshot.ts";
import type { JobIdIssuer } from "../core/job-id.ts";
import type { Logger, Timers, WallClock } from "../../../runtime/index.ts";
import { type TickScheduler, realTickScheduler } from "../../peers/transport/index.ts";
import type { Channels } from "../../peers/channels.ts";
import type { Neighbourhood } from "../../peers/neighbourhood.ts";
import type { Database } from "../postgres/index.ts";
import type { AuthorityLink } from "../../terms/term-authority.ts";
import { availableParallelism } from "node:os";
import {
  type BatchEngine,
  BatchPump,
  type BatchPumpComponents,
} from "../../../runtime/engine/batch-pump.ts";

/** The service name of the channels between Demands and Capabilities. */
export const workService = "work";

/** A Demand and a Capability that exchange no jobs, because their contracts are incompatible. */
export interface Incompatible {
  /** Which of the two is on this node. */
  readonly own: "demand" | "capability";
  readonly demand: string;
  readonly capability: string;
  /** The node that has the other one. */
  readonly peer: string;
  /** One clause that says what differs. */
  readonly reason: string;
}

/** The write-ahead log of a node's queues. It treats jobs as opaque bytes. */
export interface QueueStore {
  /** Reserves space until `release`. @returns false if jobs would exceed this `share`. */
  tryReserve(sizeBytes: number, share: number): boolean;
  release(sizeBytes: number): void;
  /** The jobs of a queue, in any order. `writtenAtMs` is Unix time. */
  list(
    queue: string,
  ): Iterable<{ readonly key: string; readonly bytes: Uint8Array; readonly writtenAtMs: number }>;
  /**
   * Writes changed jobs, after those of earlier calls. Once it resolves, they survive a kill of
   * the process.
   * @throws if the write fails.
   */
  write(queue: string, changed: ChangedJobs, nowEpochMs: number): Promise<void>;
  /** Like `write`, but all or nothing is written, and once it resolves it survives a power cut. */
  commit(queue: string, changed: ChangedJobs, nowEpochMs: number): Promise<void>;
  /** Whether writes that had been completed could not be read again. */
  readonly isDamaged: boolean;
}

export interface ChangedJobs {
  /** A job without bytes is deleted. */
  readonly jobs: readonly { readonly key: string; readonly bytes: Uint8Array | undefined }[];
  /** The jobs are a snapshot: all other jobs of the queue are deleted. */
  readonly isSnapshot: boolean;
}

/** The components that a host needs from its node. */
export interface HostComponents {
  readonly self: { readonly nodeId: string; readonly incarnation: number };
  readonly idIssuer: JobIdIssuer;
  readonly random: Random;
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly timers: Timers;
  /** @default the ticks of Node's event loop */
  readonly ticks?: TickScheduler;
  /** The maximum number of inputs in one tick of an engine. @default 32, or 1,024 with one core */
  readonly maxInputsPerTick?: number;
  readonly channels: Channels;
  readonly neighbourhood: Pick<Neighbourhood, "want" | "connections">;
  /** Names the primaries of replicated queues. Without it, they never get one. */
  readonly authority?: AuthorityLink | undefined;
  /** The pod's database. It is only called for a Demand with durability Postgres. */
  readonly database: () => Database;
  /** If absent, memory never counts as low. */
  readonly memory?: MemoryAlarm;
  /** The memory for what peers have sent and this node has not passed on yet. */
  readonly receiveBudget: ByteBudget;
  /** Called once for each peer and reason. */
  readonly onIncompatible: (incompatible: Incompatible) => void;
  /** Receives the waiting and running times of a Demand after each tick. @default not recorded */
  readonly onJobTimes?: (demand: string, times: JobTimes) => void;
  /** See `WindowPodComponents`. */
  readonly isHeld?: (() => boolean) | undefined;
  /** Called after each run of a queue. @default nothing is called */
  readonly onQueueRan?: (() => void) | undefined;
  readonly logger: Logger;
  /** Opens the write-ahead log. It is only called for a Demand that is kept on a disk. */
  readonly openStore?: () => QueueStore;
  /** The log outlives a planned stop, for the next start. @default it is deleted with the pod */
  readonly isPersistent?: boolean;
}

/**
 * With short ticks, a producer and a worker run in parallel. Two programs with 64 jobs in flight
 * had 1.4 to 1.6 times the throughput of long ticks. On one core they cannot run in parallel, and
 * long ticks had 1.2 times the throughput.
 */
const defaultInputsPerTick = availableParallelism() > 1 ? 32 : 1_024;

/** Creates the pump that drives a host's engine. @param handlers carry out effects and failures. */
export function createHostPump<Input, Effect>(
  engine: BatchEngine<Input, Effect>,
  {
    clock,
    timers,
    channels,
    ticks = realTickScheduler,
    maxInputsPerTick = defaultInputsPerTick,
  }: Pick<HostComponents, "clock" | "timers" | "channels" | "ticks" | "maxInputsPerTick">,
  handlers: Pick<BatchPumpComponents<Input, Effect>, "perform" | "onFailure" | "onRan">,
): BatchPump<Input, Effect> {
  return new BatchPump(engine, {
    ...handlers,
    clock,
    timers,
    maxInputs: maxInputsPerTick,
    afterTick: (callback) => {
      ticks.afterTick(callback);
    },
    onWaiting: (waits) => {
      channels.setEngineBusy(waits);
    },
    flush: () => {
      channels.flush();
    },
  });
}
