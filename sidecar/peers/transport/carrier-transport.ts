import { ByteBudget } from "../../../runtime/byte-budget.ts";
import type { Clock, NodeId } from "../../../runtime/pure/ports.ts";
import type { Logger, Timers } from "../../../runtime/index.ts";
import { type SessionTiming, sessionTiming } from "./frames/liveness.ts";
import type { HelloContent, NodeName } from "./frames/session-messages.ts";
import { type OfferedValues, SessionOffer } from "./frames/session-offer.ts";
import { SlabPool } from "./frames/slab-pool.ts";
import {
  checkWireLimits,
  receiveBudgetBytes,
  sendBudgetBytes,
  type WireLimits,
  wireLimits,
} from "./frames/wire-limits.ts";
import type { Carrier, CarrierFactory, CarrierListener } from "./carrier.ts";
import {
  CarrierSession,
  type SessionComponents,
  type SessionEvents,
  type SessionRefusal,
} from "./carrier-session.ts";
import type { DialTarget, PeerSession, PeerTransport, SessionEnd } from "./ports.ts";
import { judgeSessions } from "./session-registry.ts";
import { TransportError } from "./transport-error.ts";
import { realTurns, type Turns } from "./turns.ts";
import { errorMessage } from "../../../runtime/error-message.ts";

export interface TransportComponents {
  readonly factory: CarrierFactory;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  /** @default realTickScheduler */
  readonly turns?: Turns;
}

export interface TransportOptions {
  /** This node, as its certificate names it. */
  readonly local: NodeName & { readonly incarnation: number };
  /** The values to offer in feature negotiation. @default all that are implemented */
  readonly offer?: OfferedValues;
  /** @default wireLimits */
  readonly limits?: Partial<WireLimits>;
  /** @default connectionTiming */
  readonly timing?: Partial<SessionTiming>;
  /** Memory for received messages that are not delivered yet, for all peers. @default 64 MiB */
  readonly receiveBudgetBytes?: number;
  /** Memory for messages that wait for credit, for all peers. @default 256 MiB */
  readonly sendBudgetBytes?: number;
  /** The maximum number of connections, including those in their handshake. @default 1,024 */
  readonly maxSessions?: number;
}

/** How long `close` waits for connections to end. */
const closeTimeoutMs = 2_000;

/** A dial in flight. */
interface Dial {
  readonly promise: Promise<PeerSession>;
  readonly abort: (reason: string) => void;
}

/** Settles the promise of a dial when its connection has opened or failed. */
interface Opening {
  readonly resolve: (session: PeerSession) => void;
  readonly reject: (error: TransportError) => void;
}

/** Dials and accepts peer connections, and keeps at most one for each node. */
export class CarrierTransport implements PeerTransport, SessionEvents {
  readonly receiveBudget: ByteBudget;
  readonly #factory: CarrierFactory;
  readonly #session: SessionComponents;
  readonly #logger: Logger;
  readonly #maxSessions: number;
  /** Admitted connections, one for each node. */
  readonly #open = new Map<NodeId, CarrierSession>();
  /** All connections whose raw connection still exists, including opening and closing ones. */
  readonly #alive = new Set<CarrierSession>();
  readonly #dials = new Map<NodeId, Dial>();
  readonly #openings = new Map<CarrierSession, Opening>();
  /** Dials whose connection lost against a duplicate. They resolve when the winner opens. */
  readonly #waitingForOther = new Map<NodeId, Opening>();
  readonly #listeners: CarrierListener[] = [];
  #sessionListener: ((session: PeerSession) => void) | undefined;
  #onAllGone: (() => void) | undefined;
  #closed = false;

  constructor(components: TransportComponents, options: TransportOptions) {
    const { factory, clock, timers, logger, turns = realTurns } = components;
    this.#factory = factory;
    this.#logger = logger;
    this.#maxSessions = options.maxSessions ?? 1_024;
    this.receiveBudget = new ByteBudget(options.receiveBudgetBytes ?? receiveBudgetBytes);
    this.#session = {
      local: options.local,
      offer: new SessionOffer(options.offer),
      limits: checkWireLimits({ ...wireLimits, ...options.limits }),
      timing: { ...sessionTiming, ...options.timing },
      receiveBudget: this.receiveBudget,
      sendBudget: new ByteBudget(options.sendBudgetBytes ?? sendBudgetBytes),
      slabs: new SlabPool(),
      clock,
      timers,
      turns,
      logger,
    };
  }

  async listen(address: {
    readonly host: string;
    readonly port: number;
  }): Promise<{ host: string; port: number }> {
    if (this.#closed) throw new TransportError("CLOSED", "the transport is closed");
    const listener = await this.#factory.listen(address, (carrier) => {
      this.#accept(carrier);
    });
    this.#listeners.push(listener);
    return { ...listener.address };
  }

  dial(target: DialTarget): Promise<PeerSession> {
    const { nodeId } = target;
    const open = this.#open.get(nodeId);
    if (open !== undefined) return Promise.resolve(open);
    const refusal = this.#dialRefusal(nodeId);
    if (refusal !== undefined) return Promise.reject(refusal);
    const underWay = this.#dials.get(nodeId);
    if (underWay !== undefined) return underWay.promise;
    const dial = this.#startDial(target);
    this.#dials.set(nodeId, dial);
    return dial.promise;
  }

  onSession(listener: (session: PeerSession) => void): void {
    this.#sessionListener = listener;
  }

  sessions(): readonly PeerSession[] {
    return [...this.#open.values()];
  }

  async close(reason: string): Promise<void> {
    this.#closed = true;
    for (const dial of [...this.#dials.values()]) dial.abort("the transport is closing");
    for (const session of [...this.#alive]) session.close("SHUTDOWN", reason);
    const listeners = this.#listeners.splice(0);
    // Errors are ignored: nothing more can be done about a listener that fails to close.
    await Promise.allSettled([...listeners.map((each) => each.close()), this.#allGone()]);
  }

  admit(session: CarrierSession, hello: HelloContent): SessionRefusal | undefined {
    if (this.#closed) return { code: "SHUTDOWN", reason: "the node is stopping" };
    const existing = this.#open.get(hello.nodeId);
    if (existing === undefined) {
      this.#open.set(hello.nodeId, session);
      return undefined;
    }
    const verdict = judgeSessions(
      { localId: this.#session.local.nodeId, peerId: hello.nodeId },
      { incarnation: existing.peer.incarnation, dialled: existing.dialled },
      { incarnation: hello.incarnation, dialled: session.dialled },
    );
    const { code, reason } = verdict;
    if (verdict.goes === "candidate") return { code, reason };
    // Register the new connection first, so that close listeners of the old one find it.
    this.#open.set(hello.nodeId, session);
    existing.close(code, reason);
    return undefined;
  }

  opened(session: CarrierSession): void {
    const { nodeId: peer, incarnation, address } = session.peer;
    const { dialled } = session;
    this.#logger.info({ peer, incarnation, address, dialled }, "connected to another sidecar");
    this.#openings.get(session)?.resolve(session);
    this.#openings.delete(session);
    this.#waitingForOther.get(peer)?.resolve(session);
    this.#waitingForOther.delete(peer);
    if (!dialled) this.#sessionListener?.(session);
  }

  /** Dials the node again. The old connection is closed when the new one is admitted. */
  replace(session: CarrierSession, target: DialTarget): void {
    const { nodeId } = target;
    if (this.#open.get(nodeId) !== session || this.#dials.has(nodeId)) return;
    if (this.#dialRefusal(nodeId) !== undefined) return;
    const dial = this.#startDial(target);
    this.#dials.set(nodeId, dial);
    dial.promise.then(
      (fresh) => {
        // If the peer dialled in the meantime, `opened` has already reported that connection.
        if (fresh.dialled) this.#sessionListener?.(fresh);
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

  ended(session: CarrierSession, end: SessionEnd): void {
    const { nodeId: peer, address } = session.peer;
    const { code, reason, clean } = end;
    const fields = { peer, address, code, reason, clean };
    const expected = clean && code !== "MALFORMED" && code !== "INTERNAL";
    if (expected) this.#logger.info(fields, "disconnected from another sidecar");
    else this.#logger.warn(fields, "disconnected from another sidecar");
    if (this.#open.get(peer) === session) this.#open.delete(peer);
    const opening = this.#openings.get(session);
    this.#openings.delete(session);
    if (opening !== undefined) this.#onRefused(peer, opening, end);
  }

  gone(session: CarrierSession): void {
    this.#alive.delete(session);
    if (this.#alive.size === 0) this.#onAllGone?.();
  }

  #dialRefusal(nodeId: NodeId): TransportError | undefined {
    if (this.#closed) return new TransportError("CLOSED", "the transport is closed");
    if (nodeId === this.#session.local.nodeId) {
      return new TransportError("IDENTITY_MISMATCH", `node ${nodeId} is this node itself`);
    }
    if (this.#alive.size + this.#dials.size >= this.#maxSessions) {
      const bound = `the limit of ${this.#maxSessions} connections is reached`;
      return new TransportError("LIMIT_EXCEEDED", `node ${nodeId} is not dialled: ${bound}`);
    }
    return undefined;
  }

  #startDial(target: DialTarget): Dial {
    const { nodeId, host, port } = target;
    const where = `node ${nodeId} at ${host}:${port}`;
    const controller = new AbortController();
    const { promise, resolve, reject } = Promise.withResolvers<PeerSession>();
    let session: CarrierSession | undefined;
    const abort = (reason: string): void => {
      reject(new TransportError("DIAL_FAILED", `${where}: ${reason}`));
      controller.abort();
      // Otherwise it could open after its dial has failed, and nobody would own it.
      session?.close("OPEN_TIMEOUT", reason);
    };
    const { openTimeoutMs } = this.#session.timing;
    const cancelTimer = this.#session.timers.after(openTimeoutMs, () => {
      abort(`the connection did not open within ${openTimeoutMs} ms`);
    });
    const settled = (): void => {
      cancelTimer();
      this.#dials.delete(nodeId);
      this.#waitingForOther.delete(nodeId);
    };
    promise.then(settled, settled);
    const sinceMs = this.#session.clock.nowMs();
    this.#factory.dial(target, controller.signal).then(
      (carrier) => {
        if (controller.signal.aborted) carrier.close("the dial was cancelled");
        else session = this.#begin(carrier, sinceMs, { target, opening: { resolve, reject } });
      },
      (error: unknown) => {
        reject(dialError(where, error));
      },
    );
    return { promise, abort };
  }

  #accept(carrier: Carrier): void {
    if (this.#closed || this.#alive.size >= this.#maxSessions) {
      this.#logger.warn({ address: carrier.remoteAddress }, "a connection was refused: too many");
      carrier.close("the node accepts no more connections");
      return;
    }
    this.#begin(carrier, this.#session.clock.nowMs());
  }

  #begin(
    carrier: Carrier,
    sinceMs: number,
    dialled?: { readonly target: DialTarget; readonly opening: Opening },
  ): CarrierSession {
    const session = new CarrierSession(this.#session, {
      carrier,
      sinceMs,
      events: this,
      ...(dialled === undefined ? {} : { target: dialled.target }),
    });
    this.#alive.add(session);
    if (dialled !== undefined) this.#openings.set(session, dialled.opening);
    session.start();
    return session;
  }

  /** Settles a dial whose connection ended in the handshake. A duplicate resolves to the winner. */
  #onRefused(peer: NodeId, opening: Opening, end: SessionEnd): void {
    if (end.code === "DUPLICATE_SESSION" || end.code === "SUPERSEDED") {
      const other = this.#open.get(peer);
      if (other === undefined) this.#waitingForOther.set(peer, opening);
      else opening.resolve(other);
      return;
    }
    const code = end.code === "TRANSPORT_LOST" ? "DIAL_FAILED" : end.code;
    opening.reject(new TransportError(code, `node ${peer}: ${end.reason}`));
  }

  /** Resolves when no connection is left, or after `closeTimeoutMs`. */
  #allGone(): Promise<void> {
    if (this.#alive.size === 0) return Promise.resolve();
    const { promise, resolve } = Promise.withResolvers<undefined>();
    const cancelTimer = this.#session.timers.after(closeTimeoutMs, () => {
      resolve(undefined);
    });
    this.#onAllGone = () => {
      cancelTimer();
      resolve(undefined);
    };
    return promise;
  }
}

function dialError(where: string, error: unknown): TransportError {
  if (error instanceof TransportError) return error;
  const what = errorMessage(error);
  return new TransportError("DIAL_FAILED", `${where}: ${what}`, { cause: error });
}
