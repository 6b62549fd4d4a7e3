import type { ChildProcess } from "node:child_process";

/** Starts a program. */
export type Spawn = (command: string, args: readonly string[]) => ChildProcess;

/** What both processes of a system are told, as JSON. */
export interface Setup {
  /** Where the server between them listens, if there is one. */
  readonly port?: number;
  readonly detail?: string;
  /** Of a request and of a result. @default payloadBytes */
  readonly sizeBytes?: number;
}

/** What the parent prepares before the two processes start. */
export interface Prepared {
  readonly setup: Setup;
  /** The servers or sidecars, whose CPU time counts for the system. */
  readonly pids: readonly number[];
  /** Ends them and removes their files. */
  close(): void | Promise<void>;
}

/** The side that adds jobs and gets results. */
export interface Producer {
  /** Given to the worker's process. */
  readonly address: Setup;
  /** Adds one job; it counts once its result is at `onResult`. */
  add(request: Uint8Array): void;
  /** Sets the one receiver of results. @param listener gets the size of each. */
  onResult(listener: (sizeBytes: number) => void): void;
  /** Resolves when a worker is there. */
  ready(): Promise<void>;
}

/** One way of having work done by another process. */
export interface WorkSystem {
  /** @returns why the system cannot run on this machine; undefined when it can. */
  missing(): string | undefined;
  /** Runs in the parent. */
  prepare(spawn: Spawn): Promise<Prepared>;
  /** Runs in the producer's process. */
  produce(setup: Setup): Promise<Producer>;
  /**
   * Runs in the worker's process: answers each job with `result` as long as the process lives.
   */
  provide(setup: Setup, address: Setup, result: Uint8Array): Promise<void>;
}

/** A system in which adding and working can be measured apart. */
export interface BacklogSystem extends WorkSystem {
  /** @returns a function that adds jobs with one call, and waits for their acknowledgement. */
  readonly adder: (setup: Setup) => (requests: readonly Uint8Array[]) => Promise<unknown>;
  /** Starts a worker, whose jobs have no result. */
  readonly work: (
    setup: Setup,
    slots: number,
    job: () => void | Promise<void>,
  ) => { close(): Promise<unknown> };
}

/** A system whose producer and worker are not written in TypeScript. */
export interface ForeignSystem extends Pick<WorkSystem, "missing" | "prepare"> {
  /** @returns a program that takes the arguments and messages of process.ts. */
  command(): readonly string[];
}

/** Bytes of a request and of a result. */
export const payloadBytes = 128;

/** Jobs that a worker works on at once, in every system. */
export const concurrency = 256;
