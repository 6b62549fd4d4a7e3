/** What the hosts of demands and capabilities share. */
import type { MemoryAlarm } from "../../runtime/memory-alarm.ts";
import type { ByteBudget } from "../../runtime/byte-budget.ts";
import type { Clock, Random } from "../../runtime/pure/ports.ts";
import type { ItemTimes, Tickets } from "./engine/index.ts";
import type { Logger, Timers, WallClock } from "../../runtime/index.ts";
import { type Turns, realTurns } from "../peers/transport/index.ts";
import type { Links } from "../peers/links.ts";
import { availableParallelism } from "node:os";
import { type TurnEngine, TurnPump, type TurnPumpComponents } from "../../runtime/turn-pump.ts";

/** The service between demands and capabilities, as channels name it. */
export const workService = "work";

/** A demand and a capability that exchange no items, for their contracts do not fit. */
export interface Incompatible {
  /** Which of the two this node holds. */
  readonly own: "demand" | "capability";
  readonly demand: string;
  readonly capability: string;
  /** Node that holds the other. */
  readonly peer: string;
  /** What differs, one clause. */
  readonly reason: string;
}

/** What is on a disk of the queues of a node. Items are bytes to it. */
export interface QueueStore {
  /** Whether an item of this size may be added. The room is kept until `release`. */
  hasRoomFor(sizeBytes: number): boolean;
  /** The item was added, or is none. Never rejects. */
  release(sizeBytes: number): Promise<void>;
  /** Items of a queue, in whatever order, with when they were written, ms since 1970. */
  list(
    queue: string,
  ): Iterable<{ readonly key: string; readonly bytes: Uint8Array; readonly writtenAtMs: number }>;
  /**
   * Writes changed items, after those of earlier calls. Then a process that is killed leaves them.
   * @throws when it cannot.
   */
  write(queue: string, changed: ChangedItems, nowEpochMs: number): Promise<void>;
}

/** See `QueueStore`. */
export interface ChangedItems {
  /** Without bytes: the item is not kept any more. */
  readonly items: readonly { readonly key: string; readonly bytes: Uint8Array | undefined }[];
  /** What is not among them goes. */
  readonly isWhole: boolean;
}

/** The node, as far as a host needs it. */
export interface HostComponents {
  readonly self: { readonly nodeId: string; readonly incarnation: number };
  readonly tickets: Tickets;
  readonly random: Random;
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly timers: Timers;
  /** @default Node's own turns */
  readonly turns?: Turns;
  /** Inputs of one turn of an engine at most. @default 32; 1,024 where this process has one core */
  readonly maxInputsOfTurn?: number;
  readonly links: Links;
  /** Without it, memory is never short. */
  readonly memory?: MemoryAlarm;
  /** The memory for what peers have sent and this node has not passed on yet. */
  readonly receiveBudget: ByteBudget;
  /** Told once for each peer and reason. */
  readonly onIncompatible: (incompatible: Incompatible) => void;
  /** Gets the waiting and running times of a Demand after each turn. @default none are recorded */
  readonly onItemTimes?: (demand: string, times: ItemTimes) => void;
  readonly logger: Logger;
  /** Where queues go that are to be on a disk; opened with the first. */
  readonly queueFile?: () => QueueStore;
  /** A planned stop leaves that file to the next start. @default it goes with the pod */
  readonly isStateKept?: boolean;
}

/**
 * Inputs of one turn at most. Two programs that hand 64 items to and fro did 1.4 to 1.6 times as
 * many a second as with long turns, for both work at the same time; with one core for both they
 * cannot, and long turns did 1.2 times as many.
 */
const defaultInputsOfTurn = availableParallelism() > 1 ? 32 : 1_024;

/** @param own what the host does with effects and failures. */
export function hostPump<Input, Effect>(
  engine: TurnEngine<Input, Effect>,
  {
    clock,
    timers,
    links,
    turns = realTurns,
    maxInputsOfTurn = defaultInputsOfTurn,
  }: Pick<HostComponents, "clock" | "timers" | "links" | "turns" | "maxInputsOfTurn">,
  own: Pick<TurnPumpComponents<Input, Effect>, "perform" | "onFailure" | "onRan">,
): TurnPump<Input, Effect> {
  return new TurnPump(engine, {
    ...own,
    clock,
    timers,
    maxInputs: maxInputsOfTurn,
    afterTurn: (callback) => {
      turns.afterTurn(callback);
    },
    onWaiting: (waits) => {
      links.engineWaits(waits);
    },
    flush: () => {
      links.flush();
    },
  });
}
