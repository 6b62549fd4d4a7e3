/** One program: its configuration and the one backend that its Demands and Capabilities share. */
import { Config } from "./config.ts";
import { EmbeddedBackend } from "./embedded-backend/index.ts";
import { openNode } from "./embedded-backend/open-node.ts";
import { SdkError } from "./sdk-error.ts";
import { sidecarBackend } from "./sidecar-backend/index.ts";
import type { ManagedSessions } from "./sessions/managed-sessions.ts";
import type { ResolvedSessionOptions } from "./sessions/session-options.ts";
import type { WarningListener } from "./warning.ts";
import type { WorkItemOptions } from "./work/producer.ts";
import type { Ticket } from "./work/ticket.ts";
import type { WorkBackend } from "./work/work-backend.ts";

/** A counted reference to the backend. */
export interface BackendHold {
  readonly backend: WorkBackend;
  /** Releases the reference. The last one closes the backend. Idempotent. */
  release(): Promise<void>;
}

/** How `spillway/testing` watches what a program does. */
export interface TestHooks {
  /** Runs a function of the program. The clock stands still meanwhile. */
  run<T>(title: string, action: () => Promise<T>): Promise<T>;
  /** Records an add. @returns the ticket for the program. */
  observe<Res>(ticket: Ticket<Res>, add: ObservedAdd): Ticket<Res>;
  /** Runs what is due within this time. */
  advance(durationMs: number): Promise<void>;
}

/** The backend of `spillway/testing`. */
export interface TestMode extends WorkBackend, TestHooks {
  /** @param reopen is called once, when the test environment is reset. */
  openSessions(
    options: ResolvedSessionOptions,
    reopen: () => Promise<unknown>,
  ): Promise<ManagedSessions>;
}

/** One call of `addWorkItem`. */
export interface ObservedAdd {
  readonly demand: string;
  readonly request: unknown;
  readonly options: WorkItemOptions;
}

/** The services that a Demand or Capability needs from its program. */
export interface Host {
  /** @throws {SdkError} `NOT_CONFIGURED`. */
  acquire(): BackendHold;
  readonly warn: WarningListener;
  readonly testMode?: TestHooks | undefined;
}

/** The Host of a real program. */
export class Program implements Host {
  readonly config = new Config();
  readonly warn: WarningListener = this.config.warn;
  #backend: WorkBackend | undefined;
  #holdCount = 0;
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

  acquire(): BackendHold {
    const backend = (this.#backend ??= this.#testMode ?? this.#open());
    this.#holdCount += 1;
    let released = false;
    const release = async (): Promise<void> => {
      if (released) {
        return;
      }
      released = true;
      this.#holdCount -= 1;
      if (this.#holdCount === 0) {
        this.#backend = undefined;
        this.config.release();
        await backend.close();
      }
    };
    return { backend, release };
  }

  #open(): WorkBackend {
    const config = this.config.use();
    return config.mode === "sidecar"
      ? sidecarBackend(config.socketPath)
      : new EmbeddedBackend({ config, warn: this.warn, openNode });
  }
}

/** The program of this process. It is global because `CML.Config` is. */
export const thisProgram = new Program();
