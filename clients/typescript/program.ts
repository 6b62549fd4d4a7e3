/**
 * One program: its configuration, and what its Demands and Capabilities share.
 *
 * A hot reload runs a module again, and closes nothing that it made before. So Demands with one
 * name and contract share a stream, and a Capability replaces the older one of its name. The
 * program lives on `globalThis`, because a reload or a bundler may also copy this library.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { hash } from "node:crypto";
import { Config, type ResolvedConfig } from "./config.ts";
import { EmbeddedBackend } from "./embedded-backend/index.ts";
import { openNode } from "./embedded-backend/open-node.ts";
import { HintStream } from "./hint-stream.ts";
import { SdkError } from "./sdk-error.ts";
import { sidecarBackend } from "./sidecar-backend/index.ts";
import type { ManagedSessions } from "./sessions/managed-sessions.ts";
import type { ResolvedSessionOptions } from "./sessions/session-options.ts";
import type { WarningListener } from "./warning.ts";
import type { JobOptions } from "./work/job-options.ts";
import type { Outcome } from "./work/outcome.ts";
import { Producer } from "./work/producer.ts";
import { UnreadRefusals } from "./work/unread-refusals.ts";
import type { DemandSpec, WorkBackend } from "./work/work-backend.ts";

/** A counted reference. */
export interface Hold<Shared> {
  readonly value: Shared;
  /** Releases the reference. The last one closes the value. Call it once. */
  readonly release: () => Promise<void>;
}

/** The backend of `spillway/testing`, which also watches what the program does. */
export interface TestMode extends WorkBackend {
  /** Runs a function of the program. The clock stands still meanwhile. */
  run<T>(title: string, action: () => Promise<T>): Promise<T>;
  /** A function of the program has thrown an error that it did not expect. */
  reportError(error: unknown): void;
  /** Throws unless an add in a transaction can be imitated by a plain one. */
  checkTransaction(demand: string): void;
  /** Records an accepted add. */
  observe(add: ObservedAdd, outcome: Promise<Outcome<unknown>>): void;
  /** The ids of the jobs that a batch has gained since the last call, in order. */
  newChildren(demand: string, batch: string): Promise<string[]>;
  /** The time of the test's clock. */
  nowEpochMs(): number;
  /** Whether the test wants the attempt to end, now that the result of this name is saved. */
  crashesAfter(name: string): boolean;
  /** Lets workers take jobs until this outcome has come. */
  awaitOutcome<T>(outcome: Promise<T>): Promise<T>;
  /** Runs what is due within this time. */
  advance(durationMs: number): Promise<void>;
  /** @param reopen is called once, when the test environment is reset. */
  openSessions(
    options: ResolvedSessionOptions,
    reopen: () => Promise<unknown>,
  ): Promise<ManagedSessions>;
}

/** One add that the queue has accepted. */
export interface ObservedAdd {
  readonly demand: string;
  readonly id: string;
  readonly request: unknown;
  readonly options: JobOptions;
}

/** The state of a process, or of one `TestEnvironment`. */
export class Program {
  readonly config = new Config();
  readonly warn: WarningListener = this.config.warn;
  readonly unreadRefusals = new UnreadRefusals(this.warn);
  /** The newest open Capability of each name and contract. */
  readonly capabilities = new Map<string, { close(): Promise<void> }>();
  /** The job on which the calling function works. */
  readonly currentJob = new AsyncLocalStorage<{ readonly id: string; readonly tenant: string }>();
  readonly #producers = new Map<string, Counted<Producer>>();
  readonly #hintStreams = new Map<string, Counted<HintStream>>();
  #backend: Counted<WorkBackend> | undefined;
  #testMode: TestMode | undefined;
  #hasSessions = false;

  get testMode(): TestMode | undefined {
    return this.#testMode;
  }

  /** @throws {SdkError} `CONFIG_IN_USE`. */
  useTestMode(testMode: TestMode): void {
    if (this.#backend !== undefined || this.#hasSessions) {
      const message =
        "useTestEnvironment was called too late, because a Demand, Capability or " +
        "SessionCacheManager has already started. Call it first, and import the application after it.";
      throw new SdkError("CONFIG_IN_USE", message);
    }
    this.#testMode = testMode;
    this.config.ignore();
  }

  /** Each SessionCacheManager calls this. The test mode cannot begin afterwards. */
  addSessions(): void {
    this.#hasSessions = true;
  }

  /** The Demands, Capabilities and SessionCacheManagers that `action` makes belong here. */
  run<T>(action: () => T): T {
    return ofProcess().scope.run(this, action);
  }

  /** @throws {SdkError} `NOT_CONFIGURED`. */
  #holdBackend(): Hold<WorkBackend> {
    if (this.#backend === undefined) {
      const backend = this.#testMode ?? this.openBackend(this.config.use());
      this.#backend = new Counted(backend, () => {
        this.#backend = undefined;
        this.config.release();
        return backend.close();
      });
    }
    return this.#backend.hold();
  }

  /** @throws {SdkError} `NOT_CONFIGURED`, `INVALID_OPTION`. */
  holdProducer(spec: DemandSpec): Hold<Producer> {
    const key = hash("sha256", spec.contract.descriptorSet()) + JSON.stringify(spec);
    return this.#holdStream(this.#producers, key, spec, (it) => new Producer(spec, it, this.warn));
  }

  /** @returns undefined if the program has no sidecar. */
  holdHintStream(spec: DemandSpec): Hold<HintStream> | undefined {
    if (this.config.isEmbedded || this.config.socketPath === undefined) return undefined;
    const { name } = spec;
    return this.#holdStream(this.#hintStreams, name, spec, (it) => new HintStream(name, it));
  }

  #holdStream<Stream extends { close(): Promise<void> }>(
    streams: Map<string, Counted<Stream>>,
    key: string,
    spec: DemandSpec,
    create: (endpoint: ReturnType<WorkBackend["openDemand"]>) => Stream,
  ): Hold<Stream> {
    const known = streams.get(key);
    if (known !== undefined) return known.hold();
    const [endpoint, backend] = this.openEndpoint((it) => it.openDemand(spec));
    const stream = create(endpoint);
    const counted = new Counted(stream, async () => {
      streams.delete(key);
      await stream.close();
      await backend.release();
    });
    streams.set(key, counted);
    return counted.hold();
  }

  /** Holds the backend, unless `open` throws. */
  openEndpoint<T>(open: (backend: WorkBackend) => T): [T, Hold<WorkBackend>] {
    const backend = this.#holdBackend();
    try {
      return [open(backend.value), backend];
    } catch (error) {
      void backend.release();
      throw error;
    }
  }

  protected openBackend(config: ResolvedConfig): WorkBackend {
    return config.mode === "sidecar"
      ? sidecarBackend(config.socketPath)
      : new EmbeddedBackend({ config, warn: this.warn, openNode });
  }
}

class Counted<Shared> {
  readonly #value: Shared;
  readonly #close: () => Promise<void>;
  #count = 0;

  constructor(value: Shared, close: () => Promise<void>) {
    this.#value = value;
    this.#close = close;
  }

  hold(): Hold<Shared> {
    this.#count += 1;
    const release = async (): Promise<void> => {
      if (--this.#count === 0) await this.#close();
    };
    return { value: this.#value, release };
  }
}

/** Only copies of one version share a program, because they call each other's internals. */
const processKey: unique symbol = Symbol.for("spillway@0.1.0");

interface ProcessState {
  readonly program: Program;
  readonly scope: AsyncLocalStorage<Program>;
}

function ofProcess(): ProcessState {
  const globals: object & { [processKey]?: ProcessState } = globalThis;
  return (globals[processKey] ??= { program: new Program(), scope: new AsyncLocalStorage() });
}

/** The program of this process, which `config` configures. */
export const thisProgram = ofProcess().program;

/** The program to which a new object belongs. */
export function currentProgram(): Program {
  return ofProcess().scope.getStore() ?? thisProgram;
}
