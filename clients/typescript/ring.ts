/**
 * A replicated key-value store inside your program. Each value is on three members, and reads and
 * writes are linearizable. **Every value expires.** It is the code that relief pods run: each
 * process is a relief node and a front of one SessionTier.
 * @module spillway/ring
 */
import "./check-node.ts";
import { resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import {
  apiVersion,
  check,
  type Checked,
  formatRefusal,
  schemas,
  sidecarResource,
} from "../../resources/index.ts";
import { errorMessage } from "../../runtime/error-message.ts";
import { standaloneSockets } from "../../runtime/standalone-sockets.ts";
import type { Sidecar } from "../../sidecar/process/sidecar.ts";
import type { StandaloneNode } from "../../sidecar/process/standalone.ts";
import type {
  MembershipRequest,
  RingMember,
} from "../../sidecar/sessions/membership/ring-admin.ts";
import type { SdkLogger } from "./config.ts";
import { nodeLogger } from "./node-logger.ts";
import { SdkError } from "./sdk-error.ts";
import {
  SessionCacheManager,
  type SessionEntry,
  type SessionVersion,
} from "./sessions/session-cache-manager.ts";
import type { TierSessionListener } from "./sessions/tier-events.ts";
import { emitNodeWarning } from "./warning.ts";

export { SdkError };
export type { RingMember };

/** One node of a ring. */
export interface RingOptions {
  /** The name in its certificate. */
  readonly name: string;
  /** Paths of PEM files, such as `spillway certs` makes. Renewed ones are taken while it runs. */
  readonly credentials: StandaloneNode["credentials"];
  /** Some other nodes, each as `HOST:PORT`. One that runs is enough. */
  readonly peers: readonly string[];
  /** A folder of its own, for all that it stores. */
  readonly folder: string;
  /** Where other nodes connect to it, as `IP:PORT`. @default 0.0.0.0:7700 */
  readonly listen?: string;
  /** The IP addresses that others should dial. @default those of `listen` */
  readonly advertise?: readonly string[];
  /** Its zone or rack. Replicas go to different zones. @default none */
  readonly zone?: string;
  /**
   * The names of the first members, 3 to 15. The ring is made when all of them run and none has
   * one. So it has no effect on later starts. @default wait for a ring that others make
   */
  readonly bootstrap?: readonly string[];
  /**
   * Bytes for a cached key, its value and 32 more, at every node: 64 to 1,048,576. A value of up to
   * 256 KiB is stored even if it does not fit. @default 4,096
   */
  readonly entrySizeBytes?: number;
  /** How many values this node caches in shared memory. @default 1,000 */
  readonly cacheEntries?: number;
  /** A pino logger. @default errors become warnings of the process */
  readonly logger?: SdkLogger;
}

/** Options of a write. */
export interface RingWriteOptions {
  /** The value expires this long after the write, in ms. At most a year. @default 24 h */
  readonly ttlMs?: number;
}

const tier = "ring";
const defaultTtlMs = 24 * 3_600_000;
const bootstrapPauseMs = 100;
const startTimeoutMs = 30_000;
const anybody = { fronts: ["*"], relief: ["*"], relays: ["*"] };

/**
 * Starts a node. It resolves without waiting for the others, and calls wait for them: 10 s while
 * there is no ring, and otherwise about 30 s.
 * @throws {SdkError} `INVALID_OPTION`, `NODE_FAILED`.
 */
export async function startRing(options: RingOptions): Promise<Ring> {
  const { bootstrap, logger, ...rest } = options;
  const node = nodeOf(rest);
  const size = new Set(bootstrap).size;
  if (bootstrap !== undefined && (size < 3 || size > 15)) {
    const message = `startRing: bootstrap has ${String(size)} names. Write 3 to 15.`;
    throw new SdkError("INVALID_OPTION", message);
  }
  let ring: Ring | undefined;
  const onDuplicate = ({ message }: Error): void => {
    emitNodeWarning({ code: "NODE", message: `The ring is closed, because ${message}.` });
    void ring?.close();
  };
  try {
    const { startStandalone } = await import("../../sidecar/process/standalone.ts");
    const sidecar = await startStandalone(node, {
      logger: await nodeLogger(logger, emitNodeWarning),
      isEmbedded: true,
      extras: { onDuplicate },
    });
    if (sidecar === undefined)
      throw new Error(`another node runs in ${node.folder}. Name another folder`);
    ring = new Ring(sidecar, node.folder, bootstrap);
    return ring;
  } catch (cause) {
    throw new SdkError("NODE_FAILED", `startRing: ${errorMessage(cause)}.`, { cause });
  }
}

function nodeOf(options: Omit<RingOptions, "bootstrap" | "logger">): StandaloneNode {
  const { entrySizeBytes = 4_096, cacheEntries: entryCount = 1_000, ...rest } = options;
  const file = valid(check(schemas.node, { ...rest, roles: ["relief"] }));
  const spec = {
    front: { selector: { matchLabels: { app: tier } } },
    table: { entryCount, entrySizeBytes },
    ttl: { idle: "8760h", absolute: "8760h" },
    relief: {},
  };
  const manifest = { apiVersion, kind: "SessionTier", metadata: { name: tier }, spec };
  const ring = { front: true, relief: true, zone: file.zone, certificates: anybody };
  const resource = sidecarResource(valid(check(schemas.SessionTier, manifest)), {
    name: tier,
    ring,
  });
  return {
    ...file,
    folder: resolve(file.folder),
    resources: [resource],
    descriptorSets: [],
    sockets: ["app"],
  };
}

function valid<T>(checked: Checked<T>): T {
  if (checked.ok) return checked.value;
  const sentences = checked.refusals.map((it) => `${formatRefusal(it)}. ${it.remedy}`);
  throw new SdkError("INVALID_OPTION", `startRing: ${sentences.join(" ")}`);
}

/**
 * A running node. Keys have 1 to 255 bytes. Errors are `SdkError`s, with the codes of sessions:
 * `SESSIONS_AWAY` if no majority responds, and `TABLE_UNUSABLE` while there is no ring.
 */
class Ring {
  readonly #sidecar: Sidecar;
  readonly #folder: string;
  readonly #values: SessionCacheManager;
  /** Calls wait for this, in their order. It never rejects. */
  readonly #started: Promise<void>;
  #closing: Promise<void> | undefined;

  constructor(sidecar: Sidecar, folder: string, bootstrap: readonly string[] | undefined) {
    this.#sidecar = sidecar;
    this.#folder = folder;
    const socketPath = standaloneSockets(folder).app;
    this.#values = new SessionCacheManager({ sidecar: { socketPath, tier } });
    if (bootstrap !== undefined) void this.#bootstrap(bootstrap);
    this.#started = this.#firstResponse();
  }

  /** @returns undefined if there is no such value, or it has expired. */
  async get(key: string): Promise<Buffer | undefined> {
    await this.#started;
    return this.#values.get(key);
  }

  /** Reads a value with its version, for `compareAndSet`. */
  async getEntry(key: string): Promise<SessionEntry | undefined> {
    await this.#started;
    return this.#values.getEntry(key);
  }

  /** Resolves when a majority of the key's three members has the value. */
  async set(
    key: string,
    value: Uint8Array | string,
    options: RingWriteOptions = {},
  ): Promise<SessionVersion> {
    await this.#started;
    return this.#values.set(key, value, lifetimeOf(options));
  }

  /**
   * Writes only if the value still has the version that you read.
   * @param expected Undefined: write only if there is no value.
   * @returns the new version, or undefined if nothing was written.
   */
  async compareAndSet(
    key: string,
    expected: SessionVersion | undefined,
    value: Uint8Array | string,
    options: RingWriteOptions = {},
  ): Promise<SessionVersion | undefined> {
    await this.#started;
    return this.#values.compareAndSet(key, expected, value, lifetimeOf(options));
  }

  /** @returns whether there was a value. */
  async delete(key: string): Promise<boolean> {
    await this.#started;
    return this.#values.delete(key);
  }

  /**
   * Calls the listener when any node creates or deletes a value. It gets the key's handle.
   * `missed` says that events begin, or that some may have been lost.
   * @returns a function that removes the listener.
   */
  on(...given: ["arrive" | "delete", TierSessionListener] | ["missed", () => void]): () => void {
    const scope = { scope: "tier" } as const;
    return given[0] === "missed"
      ? this.#values.on(given[0], given[1], scope)
      : this.#values.on(given[0], given[1], scope);
  }

  /** The name of a key in events. Call it after a first read or write. */
  handleOf(key: string): string {
    return this.#values.handleOf(key);
  }

  /** The members as this node sees them. Empty while there is no ring. */
  members(): readonly RingMember[] {
    return this.#admin?.status.members ?? [];
  }

  /**
   * Makes a running node a member, and resolves when it has its values. Call it at a member.
   * @throws {SdkError} `CHANGE_REFUSED`, with the next step.
   */
  add(name: string): Promise<void> {
    return this.#change({ type: "add", names: [name] });
  }

  /** Removes a member, running or not, once the others have its values. It throws like `add`. */
  remove(name: string): Promise<void> {
    return this.#change({ type: "remove", names: [name] });
  }

  /** Hands its part over to the others, and stops. The node stays a member. */
  close(): Promise<void> {
    this.#closing ??= this.#stop();
    return this.#closing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  get #admin() {
    return this.#sidecar.node?.service.rings?.()[0];
  }

  /** Nodes that start together must find each other and hold elections. That may outlast a call. */
  async #firstResponse(): Promise<void> {
    const deadlineMs = performance.now() + startTimeoutMs;
    while (this.#closing === undefined && performance.now() < deadlineMs) {
      try {
        await this.#values.get("any key");
        return;
      } catch (error) {
        if (!(error instanceof SdkError) || error.code !== "SESSIONS_AWAY") return;
        await delay(bootstrapPauseMs);
      }
    }
  }

  async #bootstrap(names: readonly string[]): Promise<void> {
    while (this.#closing === undefined && this.#admin?.status.epoch === 0) {
      await this.#admin.change({ type: "init", names });
      await delay(bootstrapPauseMs, undefined, { ref: false });
    }
  }

  async #change(request: MembershipRequest): Promise<void> {
    if (this.#closing !== undefined) throw new SdkError("CLOSED", "The ring is closed.");
    const problem = await this.#admin?.change(request);
    if (problem !== undefined) throw new SdkError("CHANGE_REFUSED", `ring: ${problem}.`);
  }

  async #stop(): Promise<void> {
    await this.#values.close();
    await this.#sidecar.stop("the ring was closed", { drain: true });
    const { removeTables } = await import("../../sidecar/process/standalone.ts");
    removeTables(this.#folder);
  }
}

export type { Ring };

function lifetimeOf({ ttlMs = defaultTtlMs }: RingWriteOptions) {
  return { ttlMs, maxAgeMs: ttlMs };
}
