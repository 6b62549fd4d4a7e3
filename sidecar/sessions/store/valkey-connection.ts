/**
 * The connection to a Valkey or Redis that somebody else runs: one server, a cluster, or the master
 * that sentinels name. Twice a second it checks that the server is a master that takes writes, and
 * reads its `run_id`, its time, its number of replicas and its eviction policy.
 *
 * No command is ever sent twice. The second run of a compare-and-set would report that nothing was
 * written, and the front would then repeat a write that has taken effect.
 */
import { lookup } from "node:dns/promises";
import { Cluster, type Redis } from "iovalkey";
import type { Timers, WallClock } from "../../../runtime/index.ts";
import type { Clock } from "../../../runtime/pure/ports.ts";
import { AgreedClock } from "./agreed-clock.ts";
import type { StoreStatus } from "./relief-store.ts";
import { openClients, type ValkeyAddress } from "./valkey-clients.ts";
import { probeScript } from "./valkey-scripts.ts";

/** The dependencies of a connection. */
export interface ValkeyComponents {
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly timers: Timers;
}

/** The settings of a connection. */
export interface ValkeyConnectionOptions {
  readonly address: ValkeyAddress;
  /** The check writes this key. */
  readonly probeKey: string;
  /**
   * Called after each check, and when the connection breaks. `runId` is the `run_id` of the server,
   * or of all masters of a cluster. If it comes with a `problem`, only writes fail.
   */
  readonly onStatus: (status: StoreStatus) => void;
}

const checkPeriodMs = 500;
/** A write waits this long for a replica, if the server has any. */
const replicaTimeoutMs = 500;
/**
 * A server whose last replica has gone gets no writes for this long. The replica may have been
 * promoted, and then they would be lost.
 */
const replicaGoneMs = 20_000;

/** Whether the server has refused a command because it has no memory left. */
export function isOutOfMemory(error: unknown): boolean {
  return messageOf(error).includes("OOM ");
}

/** A connection that reconnects by itself. Its commands reject if they fail or time out. */
export class ValkeyConnection {
  /** The server's time, or that of most masters of a cluster. */
  readonly clock: AgreedClock;
  /** The `maxmemory-policy` by which a master may evict keys, when it was last read. */
  evictionPolicy: string | undefined;
  readonly #options: ValkeyConnectionOptions;
  readonly #components: ValkeyComponents;
  readonly #client: Redis | Cluster;
  readonly #sentinel: Redis | undefined;
  /** The `run_id` at the last check that succeeded. */
  #runId = "";
  /** When every master last had a replica, and whether that was at the last check. */
  #replicas = { seenAtMs: -Infinity, areThere: false };
  /** Why the client has no connection. Commands then fail with a message that says less. */
  #connectionError: unknown;
  /** Why the last socket has failed since a check succeeded. It names a bad certificate. */
  #socketError: Error | undefined;
  /** A cluster's client does not notice by itself that a master has been replaced. */
  #mayHaveOldSlots = false;
  /** The WAIT that is in flight, and the one that will follow it. */
  #wait: Promise<boolean> = Promise.resolve(true);
  #nextWait: Promise<boolean> | undefined;
  #cancelCheck: () => void = () => undefined;
  #isClosed = false;

  constructor(options: ValkeyConnectionOptions, components: ValkeyComponents) {
    const { address } = options;
    this.clock = new AgreedClock(components.wallClock, components.clock);
    this.#options = options;
    this.#components = components;
    const { client, sentinel } = openClients(address, (error) => (this.#socketError = error));
    this.#client = client;
    this.#sentinel = sentinel;
    this.#client.on("error", (error: Error) => (this.#connectionError = error));
    this.#client.on("ready", () => (this.#connectionError = undefined));
    this.#client.on("close", () => this.#reportLoss("the connection was closed"));
    this.#checkLater(0);
  }

  /** Whether the server has lately lost its last replica, and should get no writes. */
  get isReplicaGone(): boolean {
    return this.#expectsReplica && !this.#replicas.areThere;
  }

  get(key: string): Promise<Buffer | null> {
    return this.#watched(this.#client.getBuffer(key));
  }

  run(script: string, key: string, args: readonly (string | Buffer)[]): Promise<unknown> {
    // In lower case, or a cluster's client does not find the key.
    return this.#watched(this.#client.callBuffer("eval", script, 1, key, ...args));
  }

  /**
   * Whether a replica has all earlier writes, or the server has no replicas. A WAIT blocks the
   * connection, so one serves all the writes that have arrived during the one before.
   */
  isReplicated(): Promise<boolean> {
    if (!this.#expectsReplica) return Promise.resolve(true);
    this.#nextWait ??= this.#wait.then(async () => {
      if (this.#nextWait !== undefined) this.#wait = this.#nextWait;
      this.#nextWait = undefined;
      const counts = this.#masters().map((master) =>
        master.wait(1, replicaTimeoutMs).catch(() => 0),
      );
      return (await Promise.all(counts)).every((count) => count > 0);
    });
    return this.#nextWait;
  }

  /** Updates `evictionPolicy`. Replicas do not count, because they evict what their master does. */
  async readEvictionPolicy(): Promise<void> {
    const policies = await Promise.all(this.#masters().map(evictionPolicyOf));
    this.evictionPolicy = policies.find((it) => it !== undefined);
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelCheck();
    this.#sentinel?.disconnect();
    this.#client.disconnect();
  }

  get #expectsReplica(): boolean {
    return this.#components.clock.nowMs() - this.#replicas.seenAtMs <= replicaGoneMs;
  }

  #masters(): readonly Redis[] {
    return this.#client instanceof Cluster ? this.#client.nodes("master") : [this.#client];
  }

  async #watched<T>(command: Promise<T>): Promise<T> {
    try {
      return await command;
    } catch (error) {
      this.#mayHaveOldSlots ||= !isOutOfMemory(error);
      throw error;
    }
  }

  #checkLater(afterMs: number): void {
    if (this.#isClosed) return;
    this.#cancelCheck = this.#components.timers.after(afterMs, () => {
      void this.#check()
        .then(
          () => this.#report(this.#runId, this.isReplicaGone ? "its replica is gone" : undefined),
          (error: unknown) => this.#reportLoss(error),
        )
        .finally(() => this.#checkLater(checkPeriodMs));
    });
  }

  async #check(): Promise<void> {
    if (this.#client instanceof Cluster && this.#mayHaveOldSlots) this.#client.refreshSlotsCache();
    this.#mayHaveOldSlots = false;
    const masters = this.#masters();
    if (masters.length === 0) throw new Error("none of its nodes responds");
    const found = await Promise.all(masters.map((master) => this.#inspect(master)));
    await this.readEvictionPolicy();
    const runIds = found.map(({ runId }) => runId).toSorted();
    await this.run(probeScript, this.#options.probeKey, []).catch((error: unknown) => {
      if (!isOutOfMemory(error)) throw error;
    });
    this.#socketError = undefined;
    this.clock.retainOnly(new Set(runIds));
    if (runIds.join() !== this.#runId) {
      this.#runId = runIds.join();
      this.#mayHaveOldSlots = true;
      this.#replicas.seenAtMs = -Infinity;
    }
    this.#replicas.areThere = found.every(({ hasReplica }) => hasReplica);
    if (this.#replicas.areThere) this.#replicas.seenAtMs = this.#components.clock.nowMs();
  }

  async #inspect(master: Redis): Promise<{ readonly runId: string; readonly hasReplica: boolean }> {
    const { clock } = this.#components;
    const sentAtMs = clock.nowMs();
    const [[seconds, microseconds], server, replication] = await Promise.all([
      master.time(),
      master.info("server"),
      master.info("replication"),
    ]);
    // Some hosted servers hide their `run_id`.
    const runId = /^run_id:(\w+)/m.exec(server)?.[1] ?? nameOf(master);
    const epochMs = Number(seconds) * 1_000 + Number(microseconds) / 1_000;
    this.clock.observe(runId, epochMs, (clock.nowMs() - sentAtMs) / 2);
    if (/^role:slave/m.test(replication) || (await this.#isDeposed(master).catch(() => false))) {
      // The address or the sentinel leads to the new master.
      if (master === this.#client) master.disconnect(true);
      throw new Error("it is not the master");
    }
    return { runId, hasReplica: /^slave\d+:.*state=online/m.test(replication) };
  }

  /** A master that has been replaced keeps serving until a sentinel reaches it. */
  async #isDeposed({ stream: { remoteAddress, remotePort } }: Redis): Promise<boolean> {
    const { masterName = "" } = this.#options.address;
    const named = await this.#sentinel?.call("sentinel", "get-master-addr-by-name", masterName);
    if (!Array.isArray(named)) return false;
    const hosts = await lookup(String(named[0]), { all: true });
    return Number(named[1]) !== remotePort || !hosts.some((it) => it.address === remoteAddress);
  }

  #reportLoss(error: unknown): void {
    this.#mayHaveOldSlots = true;
    this.#report(undefined, messageOf(this.#socketError ?? this.#connectionError ?? error));
  }

  #report(runId: string | undefined, reason: string | undefined): void {
    if (this.#isClosed) return;
    this.#options.onStatus({ runId, problem: reason && `its server cannot be used: ${reason}` });
  }
}

/** @returns undefined if the server evicts nothing, or hides its policy, as some hosted ones do. */
async function evictionPolicyOf(master: Redis): Promise<string | undefined> {
  const memory = await master.info("memory").catch((error: unknown) => {
    if (/^(?:NOPERM|ERR) /.test(messageOf(error))) return "";
    throw error;
  });
  const policy = /^maxmemory_policy:(\S+)/m.exec(memory)?.[1];
  const isUnlimited = /^maxmemory:0\b/m.test(memory);
  return policy === "noeviction" || isUnlimited ? undefined : policy;
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

function nameOf({ options: { host = "", port = 0 } }: Redis): string {
  return `${host}:${String(port)}`;
}
