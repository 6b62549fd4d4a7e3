/**
 * Relief nodes store the sessions that pods share. This entry runs one with your own hooks, or with
 * a database of your choice.
 * @module spillway/relief
 */
import type { LogLevel } from "../runtime/index.ts";
import type { ReliefStore } from "../sidecar/sessions/store/relief-store.ts";

export type { LogLevel };
export { type StoreCheck, storeContract } from "../sidecar/sessions/store/store-contract.ts";
export type {
  OpenStore,
  ReliefStore,
  StoreResult,
  StoreStatus,
  StoreWrite,
} from "../sidecar/sessions/store/relief-store.ts";

/** A session that has been created. */
export interface ArrivedSession {
  /** The name of the SessionTier. */
  readonly tier: string;
  /** Names the session in lists and events. Relief nodes never see its id. */
  readonly handle: string;
}

/** A session that a program has ended. */
export interface LeftSession extends ArrivedSession {
  readonly reason: "delete" | "revoke";
}

/**
 * The node of `spillway run`, as a class to extend. The commands work with its file as usual.
 *
 * A hook is called at one relief node, the session's primary, after the write has been stored. No
 * write waits for it. It is called at most once: if the primary fails at that moment, it is not.
 * If a hook throws or rejects, the node logs the first such error and continues.
 */
export class SessionPressureRelief {
  readonly #file: string;

  /** @param file The YAML file of a node with the role `relief`. */
  constructor(file: string) {
    this.#file = file;
  }

  /** Override it to learn of new sessions. */
  onArrive(_session: ArrivedSession): void | Promise<void> {}

  /** Override it to learn of sessions that are deleted or revoked. Expiry gives no call. */
  onLeave(_session: LeftSession): void | Promise<void> {}

  /**
   * Override it to store the sessions of a tier in your database, as `OpenStore` describes.
   * @returns undefined to store them as the manifest says.
   */
  openStore(_tier: string): ReliefStore | undefined {
    return undefined;
  }

  /**
   * Runs the node until SIGTERM or SIGINT, and reloads its file on SIGHUP. It logs to standard
   * output.
   * @returns whether every step of the shutdown has succeeded.
   * @throws {Error} if the node cannot start. The message says why, and what to do.
   */
  async run({ logLevel = "info" }: { readonly logLevel?: LogLevel } = {}): Promise<boolean> {
    // A test that only needs `storeContract` does not load the engines.
    const { runNode } = await import("./run/run-node.ts");
    return runNode(this.#file, {
      logLevel,
      environment: { PATH: "/usr/bin:/bin", HOME: "/" },
      extras: {
        openStore: (tier) => this.openStore(tier),
        onSessionEvent: (tier, kind, handle) =>
          kind === "arrive"
            ? this.onArrive({ tier, handle })
            : this.onLeave({ tier, handle, reason: kind }),
      },
    });
  }
}
