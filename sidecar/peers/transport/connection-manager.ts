import type { Clock, Incarnation, NodeId } from "../../../runtime/pure/ports.ts";
import type { CloseCode } from "./frames/close-code.ts";
import { ByteBudget } from "../../../runtime/byte-budget.ts";
import type { Logger, Timers } from "../../../runtime/index.ts";
import { type ConnectionTiming, connectionTiming } from "./frames/liveness.ts";
import type { HelloContent, NodeName } from "./frames/control-messages.ts";
import { FeatureOffer, type OfferedValues } from "./frames/feature-offer.ts";
import { SlabPool } from "./frames/slab-pool.ts";
import {
  checkWireLimits,
  receiveBudgetBytes,
  sendBudgetBytes,
  windowBudgetBytes,
  type WireLimits,
  wireLimits,
} from "./frames/wire-limits.ts";
import type { RawConnection, RawConnectionFactory, RawListener } from "./raw-connection.ts";
import {
  type ConnectionComponents,
  ConnectionDriver,
  type ConnectionEvents,
  type ConnectionRefusal,
} from "./connection-driver.ts";
import type {
  ConnectionEnd,
  DialOrProbe,
  DialTarget,
  PeerConnection,
  PeerTransport,
} from "./ports.ts";
import { TransportError } from "./transport-error.ts";
import { realTickScheduler, type TickScheduler } from "./tick-scheduler.ts";
import { errorMessage } from "../../../runtime/error-message.ts";

export interface TransportComponents {
  readonly factory: RawConnectionFactory;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  /** @default realTickScheduler */
  readonly ticks?: TickScheduler;
  /** Called when a probe shows that an older process with this node's id and certificate runs. */
  readonly onOlderNamesake?: (address: string) => void;
}

export interface TransportOptions {
  /** This node, as its certificate names it. */
  readonly local: NodeName & { readonly incarnation: number };
  /** The values to offer in feature negotiation. @default all that are implemented */
  readonly offer?: OfferedValues;
  /** @default wireLimits */
  readonly limits?: Partial<WireLimits>;
  /** @default connectionTiming */
  readonly timing?: Partial<ConnectionTiming>;
  /** Memory for received messages that are not delivered yet, for all peers. @default 64 MiB */
  readonly receiveBudgetBytes?: number;
  /** Memory for messages that wait for credit, for all peers. @default 256 MiB */
  readonly sendBudgetBytes?: number;
  /** The maximum number of connections, including those in their handshake. @default 1,024 */
  readonly maxConnections?: number;
}

/** How long `close` waits for connections to end. */
const closeTimeoutMs = 2_000;

/** A dial in flight. */
interface Dial {
  readonly promise: Promise<PeerConnection>;
  readonly abort: (reason: string) => void;
}

/** Settles the promise of a dial when its connection has opened or failed. */
interface DialResolvers {
  readonly resolve: (connection: PeerConnection) => void;
  readonly reject: (error: TransportError) => void;
}

/** Dials and accepts peer connections, and keeps at most one for each node. */
export class ConnectionManager implements PeerTransport, ConnectionEvents {
  readonly receiveBudget: ByteBudget;
  readonly #factory: RawConnectionFactory;
  readonly #shared: ConnectionComponents;
  readonly #logger: Logger;
  readonly #maxConnections: number;
  readonly #onOlderNamesake: TransportComponents["onOlderNamesake"];
  /** Admitted connections, one for each node. */
  readonly #open = new Map<NodeId, ConnectionDriver>();
  /** All connections whose raw connection still exists, including opening and closing ones. */
  readonly #all = new Set<ConnectionDriver>();
  /** By node id. A probe is listed by its address. */
  readonly #dials = new Map<string, Dial>();
  readonly #resolvers = new Map<ConnectionDriver, DialResolvers>();
  /** Dials whose connection lost against a duplicate. They resolve when the winner opens. */
  readonly #waitingForWinner = new Map<NodeId, DialResolvers>();
  readonly #listeners: RawListener[] = [];
  #connectionListener: ((connection: PeerConnection) => void) | undefined;
  #onAllDisconnected: (() => void) | undefined;
  #closed = false;

  constructor(components: TransportComponents, options: TransportOptions) {
    const { factory, clock, timers, logger, ticks = realTickScheduler } = components;
    this.#factory = factory;
    this.#logger = logger;
    this.#onOlderNamesake = components.onOlderNamesake;
    this.#maxConnections = options.maxConnections ?? 1_024;
    this.receiveBudget = new ByteBudget(options.receiveBudgetBytes ?? receiveBudgetBytes);
    this.#shared = {
      local: options.local,
      offer: new FeatureOffer(options.offer),
      limits: checkWireLimits({ ...wireLimits, ...options.limits }),
      timing: { ...connectionTiming, ...options.timing },
      receiveBudget: this.receiveBudget,
      windowBudget: new ByteBudget(windowBudgetBytes),
      sendBudget: new ByteBudget(options.sendBudgetBytes ?? sendBudgetBytes),
      slabs: new SlabPool(),
      clock,
      timers,
      ticks,
      logger,
    };
  }

  async listen(address: {
    readonly host: string;
    readonly port: number;
  }): Promise<{ host: string; port: number }> {
    if (this.#closed) throw new TransportError("CLOSED", "the transport is closed");
    const listener = await this.#factory.listen(address, (raw) => {
      this.#accept(raw);
    });
    this.#listeners.push(listener);
    return { ...listener.address };
  }

  dial(target: DialTarget): Promise<PeerConnection> {
    const { nodeId } = target;
    const open = this.#open.get(nodeId);
    if (open !== undefined) return Promise.resolve(open);
    return this.#dialOnce(target);
  }

  async identify(address: { readonly host: string; readonly port: number }): Promise<NodeId> {
    return (await this.#dialOnce({ ...address, nodeId: undefined })).peer.nodeId;
  }

  #dialOnce(target: DialOrProbe): Promise<PeerConnection> {
    const key = keyOf(target);
    const refusal = this.#dialRefusal(key);
    if (refusal !== undefined) return Promise.reject(refusal);
    const dial = this.#dials.get(key) ?? this.#startDial(target);
    this.#dials.set(key, dial);
    return dial.promise;
  }

  onConnection(listener: (connection: PeerConnection) => void): void {
    this.#connectionListener = listener;
  }

  connections(): readonly PeerConnection[] {
    return [...this.#open.values()];
  }

  async close(reason: string): Promise<void> {
    this.#closed = true;
    for (const dial of [...this.#dials.values()]) dial.abort("the transport is closing");
    for (const connection of [...this.#all]) connection.close("SHUTDOWN", reason);
    const listeners = this.#listeners.splice(0);
    // Errors are ignored: nothing more can be done about a listener that fails to close.
    await Promise.allSettled([...listeners.map((each) => each.close()), this.#allDisconnected()]);
  }

  admit(connection: ConnectionDriver, hello: HelloContent): ConnectionRefusal | undefined {
    if (this.#closed) return { code: "SHUTDOWN", reason: "the node is stopping" };
    if (connection.isProbe) return this.#endProbe(connection, hello);
    const existing = this.#open.get(hello.nodeId);
    if (existing === undefined) {
      this.#open.set(hello.nodeId, connection);
      return undefined;
    }
    const result = resolveDuplicate(
      { localId: this.#shared.local.nodeId, peerId: hello.nodeId },
      { incarnation: existing.peer.incarnation, dialled: existing.dialled },
      { incarnation: hello.incarnation, dialled: connection.dialled },
    );
    const { code, reason } = result;
    if (result.loser === "candidate") return { code, reason };
    // Register the new connection first, so that close listeners of the old one find it.
    this.#open.set(hello.nodeId, connection);
    existing.close(code, reason);
    return undefined;
  }

  #endProbe(connection: ConnectionDriver, hello: HelloContent): ConnectionRefusal {
    const { nodeId, incarnation } = this.#shared.local;
    if (hello.nodeId === nodeId && hello.incarnation < incarnation) {
      this.#onOlderNamesake?.(connection.peer.address);
    }
    this.#resolvers.get(connection)?.resolve(connection);
    this.#resolvers.delete(connection);
    return { code: "IDLE", reason: "the connection was only a probe" };
  }

  opened(connection: ConnectionDriver): void {
    const { nodeId: peer, incarnation, address } = connection.peer;
    const { dialled } = connection;
    this.#logger.info({ peer, incarnation, address, dialled }, "connected to another sidecar");
    this.#resolvers.get(connection)?.resolve(connection);
    this.#resolvers.delete(connection);
    this.#waitingForWinner.get(peer)?.resolve(connection);
    this.#waitingForWinner.delete(peer);
    if (!dialled) this.#connectionListener?.(connection);
  }

  /** Dials the node again. The old connection is closed when the new one is admitted. */
  replace(connection: ConnectionDriver, target: DialOrProbe): void {
    const { nodeId } = connection.peer;
    if (this.#open.get(nodeId) !== connection || this.#dials.has(nodeId)) return;
    if (this.#dialRefusal(nodeId) !== undefined) return;
    const dial = this.#startDial(target);
    this.#dials.set(nodeId, dial);
    dial.promise.then(
      (fresh) => {
        // If the peer dialled in the meantime, `opened` has already reported that connection.
        if (fresh.dialled) this.#connectionListener?.(fresh);
      },
      (error: unknown) => {
        const reason = errorMessage(error);
        this.#logger.info(
          { peer: nodeId, reason },
          "cannot renew the connection to another sidecar yet",
        );
      },
    );
  }

  ended(connection: ConnectionDriver, end: ConnectionEnd): void {
    const { nodeId: peer, address } = connection.peer;
    const { code, reason, clean } = end;
    const fields = { peer, address, code, reason, clean };
    const expected = clean && code !== "MALFORMED" && code !== "INTERNAL";
    if (expected && connection.isProbe) this.#logger.debug(fields, "probed another sidecar");
    else if (expected) this.#logger.info(fields, "disconnected from another sidecar");
    else this.#logger.warn(fields, "disconnected from another sidecar");
    if (this.#open.get(peer) === connection) this.#open.delete(peer);
    const resolvers = this.#resolvers.get(connection);
    this.#resolvers.delete(connection);
    if (resolvers !== undefined) this.#onRefused(peer, resolvers, end);
  }

  disconnected(connection: ConnectionDriver): void {
    this.#all.delete(connection);
    if (this.#all.size === 0) this.#onAllDisconnected?.();
  }

  #dialRefusal(nodeId: NodeId): TransportError | undefined {
    if (this.#closed) return new TransportError("CLOSED", "the transport is closed");
    if (nodeId === this.#shared.local.nodeId) {
      return new TransportError("IDENTITY_MISMATCH", `node ${nodeId} is this node itself`);
    }
    if (this.#all.size + this.#dials.size >= this.#maxConnections) {
      const limit = `the limit of ${this.#maxConnections} connections is reached`;
      return new TransportError("LIMIT_EXCEEDED", `node ${nodeId} is not dialled: ${limit}`);
    }
    return undefined;
  }

  #startDial(target: DialOrProbe): Dial {
    const { host, port } = target;
    const nodeId = keyOf(target);
    const where = target.nodeId === undefined ? nodeId : `node ${nodeId} at ${host}:${port}`;
    const controller = new AbortController();
    const { promise, resolve, reject } = Promise.withResolvers<PeerConnection>();
    let connection: ConnectionDriver | undefined;
    const abort = (reason: string): void => {
      reject(new TransportError("DIAL_FAILED", `${where}: ${reason}`));
      controller.abort();
      // Otherwise it could open after its dial has failed, and nobody would own it.
      connection?.close("OPEN_TIMEOUT", reason);
    };
    const { openTimeoutMs } = this.#shared.timing;
    const cancelTimer = this.#shared.timers.after(openTimeoutMs, () => {
      abort(`the connection did not open within ${openTimeoutMs} ms`);
    });
    const settled = (): void => {
      cancelTimer();
      this.#dials.delete(nodeId);
      this.#waitingForWinner.delete(nodeId);
    };
    promise.then(settled, settled);
    const startedAtMs = this.#shared.clock.nowMs();
    this.#factory.dial(target, controller.signal).then(
      (raw) => {
        if (controller.signal.aborted) raw.close("the dial was cancelled");
        else
          connection = this.#startDriver(raw, startedAtMs, {
            target,
            resolvers: { resolve, reject },
          });
      },
      (error: unknown) => {
        reject(dialError(where, error));
      },
    );
    return { promise, abort };
  }

  #accept(raw: RawConnection): void {
    if (this.#closed || this.#all.size >= this.#maxConnections) {
      this.#logger.warn({ address: raw.remoteAddress }, "a connection was refused: too many");
      raw.close("the node accepts no more connections");
      return;
    }
    this.#startDriver(raw, this.#shared.clock.nowMs());
  }

  #startDriver(
    raw: RawConnection,
    startedAtMs: number,
    dialled?: { readonly target: DialOrProbe; readonly resolvers: DialResolvers },
  ): ConnectionDriver {
    const connection = new ConnectionDriver(this.#shared, {
      raw,
      startedAtMs,
      events: this,
      ...(dialled === undefined ? {} : { target: dialled.target }),
    });
    this.#all.add(connection);
    if (dialled !== undefined) this.#resolvers.set(connection, dialled.resolvers);
    connection.start();
    return connection;
  }

  /** Settles a dial whose connection ended in the handshake. A duplicate resolves to the winner. */
  #onRefused(peer: NodeId, resolvers: DialResolvers, end: ConnectionEnd): void {
    if (end.code === "DUPLICATE_SESSION" || end.code === "SUPERSEDED") {
      const other = this.#open.get(peer);
      if (other === undefined) this.#waitingForWinner.set(peer, resolvers);
      else resolvers.resolve(other);
      return;
    }
    const code = end.code === "TRANSPORT_LOST" ? "DIAL_FAILED" : end.code;
    resolvers.reject(new TransportError(code, `node ${peer}: ${end.reason}`));
  }

  /** Resolves when no connection is left, or after `closeTimeoutMs`. */
  #allDisconnected(): Promise<void> {
    if (this.#all.size === 0) return Promise.resolve();
    const { promise, resolve } = Promise.withResolvers<undefined>();
    const cancelTimer = this.#shared.timers.after(closeTimeoutMs, () => {
      resolve(undefined);
    });
    this.#onAllDisconnected = () => {
      cancelTimer();
      resolve(undefined);
    };
    return promise;
  }
}

function keyOf({ nodeId, host, port }: DialOrProbe): string {
  return nodeId ?? `${host}:${port}`;
}

function dialError(where: string, error: unknown): TransportError {
  if (error instanceof TransportError) return error;
  const what = errorMessage(error);
  return new TransportError("DIAL_FAILED", `${where}: ${what}`, { cause: error });
}

export interface ConnectionFacts {
  /** The incarnation of the peer. */
  readonly incarnation: Incarnation;
  /** True when this node dialled. */
  readonly dialled: boolean;
}

/** Which of two connections is closed, and with what code and reason. */
export interface DuplicateResolution {
  readonly loser: "candidate" | "existing";
  readonly code: CloseCode;
  readonly reason: string;
}

/**
 * Decides which of two connections to the same node survives. Both nodes reach the same result, in
 * whichever order the connections arrive:
 * 1. The newer incarnation of the peer wins, because the older process is gone.
 * 2. If one side dialled both, the newer connection wins (`SUPERSEDED`). A node dials again only
 *    when it has lost the older connection or wants to replace it.
 * 3. If each side dialled one, the one dialled by the lower node id wins (`DUPLICATE_SESSION`).
 */
export function resolveDuplicate(
  ids: { readonly localId: NodeId; readonly peerId: NodeId },
  existing: ConnectionFacts,
  candidate: ConnectionFacts,
): DuplicateResolution {
  if (candidate.incarnation !== existing.incarnation) {
    const newer = Math.max(candidate.incarnation, existing.incarnation);
    return {
      loser: candidate.incarnation < existing.incarnation ? "candidate" : "existing",
      code: "SUPERSEDED",
      reason: `the node has a newer incarnation, ${newer}`,
    };
  }
  if (candidate.dialled === existing.dialled) {
    const reason = "the same node opened a newer connection";
    return { loser: "existing", code: "SUPERSEDED", reason };
  }
  const lowerIsLocal = ids.localId < ids.peerId;
  const lower = lowerIsLocal ? ids.localId : ids.peerId;
  return {
    loser: candidate.dialled === lowerIsLocal ? "existing" : "candidate",
    code: "DUPLICATE_SESSION",
    reason: `both sides dialled; the connection dialled by ${lower} stays`,
  };
}
