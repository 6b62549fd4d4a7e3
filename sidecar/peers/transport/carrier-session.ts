import type { ByteBudget } from "../../../runtime/byte-budget.ts";
import type { Clock } from "../../../runtime/pure/ports.ts";
import { type Logger, Scheduler, type Timers } from "../../../runtime/index.ts";
import type { SessionCloseCode } from "./frames/close-code.ts";
import { frameType } from "./frames/frame.ts";
import type { SessionTiming } from "./frames/liveness.ts";
import type { HelloContent, NodeName } from "./frames/session-messages.ts";
import type { AgreedValues, SessionOffer } from "./frames/session-offer.ts";
import {
  type SessionEffect,
  type SessionInput,
  SessionProtocol,
} from "./frames/session-protocol.ts";
import type { SlabPool } from "./frames/slab-pool.ts";
import type { WireBreach } from "./frames/wire-breach.ts";
import type { WireLimits } from "./frames/wire-limits.ts";
import type { ByteLane, Carrier } from "./carrier.ts";
import { ControlLane } from "./control-lane.ts";
import { PeerLane } from "./peer-lane.ts";
import type {
  DialTarget,
  Lane,
  PeerIdentity,
  PeerSession,
  SessionEnd,
  SessionStats,
} from "./ports.ts";
import { TransportError } from "./transport-error.ts";
import type { Turns } from "./turns.ts";

/** The maximum number of data streams in a connection. */
export const maxDataLanes = 8;

/** What all connections of a node share. */
export interface SessionComponents {
  readonly local: NodeName & { readonly incarnation: number };
  readonly offer: SessionOffer;
  readonly limits: WireLimits;
  readonly timing: SessionTiming;
  readonly receiveBudget: ByteBudget;
  readonly sendBudget: ByteBudget;
  readonly slabs: SlabPool;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly turns: Turns;
  readonly logger: Logger;
}

/** The callbacks from a connection to its `ConnectionManager`. */
export interface SessionEvents {
  /** @returns why the connection is refused, or undefined to admit it. */
  admit(session: CarrierSession, hello: HelloContent): SessionRefusal | undefined;
  opened(session: CarrierSession): void;
  /** Asks for a new connection that replaces this one. Only the dialler calls it. */
  replace(session: CarrierSession, target: DialTarget): void;
  ended(session: CarrierSession, end: SessionEnd): void;
  /** The raw connection has closed too. Follows `ended`. */
  gone(session: CarrierSession): void;
}

export interface SessionRefusal {
  readonly code: SessionCloseCode;
  readonly reason: string;
}

export interface CarrierSessionOptions {
  readonly carrier: Carrier;
  /** The node that was dialled. Absent for an accepted connection. */
  readonly target?: DialTarget;
  /** When the dial began or the connection was accepted. The handshake timeout starts there. */
  readonly sinceMs: number;
  readonly events: SessionEvents;
}

/**
 * A `PeerConnection` on top of a `RawConnection`. It owns the streams, feeds their input to
 * `ConnectionProtocol` and carries out its effects. frames/session-protocol.ts explains the
 * protocol.
 */
export class CarrierSession implements PeerSession {
  readonly dialled: boolean;
  readonly #components: SessionComponents;
  readonly #carrier: Carrier;
  readonly #events: SessionEvents;
  readonly #target: DialTarget | undefined;
  readonly #protocol: SessionProtocol;
  readonly #scheduler: Scheduler;
  readonly #lanes: PeerLane[] = [];
  readonly #endListeners: ((end: SessionEnd) => void)[] = [];
  #control: ControlLane | undefined;
  #limits: WireLimits;
  #hello: HelloContent | undefined;
  #end: SessionEnd | undefined;
  #gone = false;
  #laneListener: ((lane: Lane) => void) | undefined;
  #lanesBeforeListener: PeerLane[] = [];

  constructor(components: SessionComponents, options: CarrierSessionOptions) {
    const { carrier, target } = options;
    this.dialled = carrier.dialled;
    this.#components = components;
    this.#carrier = carrier;
    this.#events = options.events;
    this.#target = target;
    this.#limits = components.limits;
    this.#protocol = new SessionProtocol({
      dialled: carrier.dialled,
      local: components.local,
      certificate: carrier.peer,
      certificatesLastMs: carrier.certificatesLastMs,
      ...(target === undefined ? {} : { expectedNodeId: target.nodeId }),
      offer: components.offer,
      timing: components.timing,
      nowMs: options.sinceMs,
    });
    this.#scheduler = new Scheduler({
      clock: components.clock,
      timers: components.timers,
      nextDeadlineMs: () => this.#protocol.nextDeadlineMs(),
      onDeadline: (nowMs) => {
        this.#run(this.#protocol.advance(nowMs));
      },
    });
  }

  get peer(): PeerIdentity {
    const { clusterId, namespace, nodeId, fingerprint } = this.#carrier.peer;
    const incarnation = this.#hello?.incarnation ?? 0;
    const address = this.#carrier.remoteAddress;
    return { clusterId, namespace, nodeId, incarnation, fingerprint, address };
  }

  get rttMs(): number | undefined {
    return this.#protocol.rttMs;
  }

  get stats(): SessionStats {
    let sentBytes = this.#control?.sentBytes ?? 0;
    let receivedBytes = this.#control?.receivedBytes ?? 0;
    let channelCount = 0;
    for (const lane of this.#lanes) {
      sentBytes += lane.sentBytes;
      receivedBytes += lane.receivedBytes;
      channelCount += lane.channelCount;
    }
    return { sentBytes, receivedBytes, laneCount: this.#lanes.length, channelCount };
  }

  /** Starts the handshake. All listeners of the raw connection are set when it returns. */
  start(): void {
    this.#carrier.onClose(({ reason }) => {
      this.#onCarrierClosed(reason);
    });
    this.#carrier.onLane((lane) => {
      this.#guarded(() => {
        this.#onByteLane(lane);
      });
    });
    if (this.dialled && !this.#gone) this.#startControl(this.#carrier.openLane());
    this.#scheduler.arm();
  }

  openLane(): Lane {
    if (!this.dialled) {
      throw new TransportError("ACCEPTOR_OPENS_LANE", "only the dialling side opens lanes");
    }
    if (!this.#protocol.open) throw new TransportError("CLOSED", "the connection is not open");
    if (this.#lanes.length >= maxDataLanes) {
      throw new TransportError("TOO_MANY_LANES", `a connection has at most ${maxDataLanes} lanes`);
    }
    return this.#addLane(this.#carrier.openLane());
  }

  onLane(listener: (lane: Lane) => void): void {
    this.#laneListener = listener;
    const waiting = this.#lanesBeforeListener;
    this.#lanesBeforeListener = [];
    for (const lane of waiting) listener(lane);
  }

  close(code: SessionCloseCode, reason: string): void {
    this.#handle({ type: "close", code, reason });
  }

  /** Closes the raw connection at once, without GOODBYE. */
  cut(reason: string): void {
    this.#carrier.close(reason);
  }

  onClosed(listener: (end: SessionEnd) => void): void {
    if (this.#end !== undefined) listener(this.#end);
    else this.#endListeners.push(listener);
  }

  #handle(input: SessionInput): void {
    this.#run(this.#protocol.handle(input, this.#components.clock.nowMs()));
  }

  #run(effects: readonly SessionEffect[]): void {
    for (const effect of effects) this.#carryOut(effect);
    this.#control?.flush();
    this.#scheduler.arm();
  }

  #carryOut(effect: SessionEffect): void {
    switch (effect.type) {
      case "send-blob":
        this.#control?.sendBlob(effect.blob);
        return;
      case "send-frame":
        // Messages that were sent before GOODBYE must be written before it.
        if (effect.frameType === frameType.goodbye) for (const lane of this.#lanes) lane.flush();
        this.#control?.sendFrame(effect.frameType, effect.body);
        return;
      case "identified":
        this.#askAdmission(effect.hello);
        return;
      case "opened":
        this.#onOpened(effect.agreed);
        return;
      case "replace":
        if (this.#target !== undefined) this.#events.replace(this, this.#target);
        return;
      case "ended":
        this.#onEnded({ code: effect.code, reason: effect.reason, clean: effect.clean });
        return;
      case "disconnect":
        this.#control?.flush();
        this.#carrier.close(effect.reason);
        return;
      default:
        effect satisfies never;
    }
  }

  #askAdmission(hello: HelloContent): void {
    this.#hello = hello;
    const refusal = this.#events.admit(this, hello);
    this.#handle(refusal === undefined ? { type: "admitted" } : { type: "close", ...refusal });
  }

  #onOpened(agreed: AgreedValues): void {
    const { framing, maxFrameBytes } = agreed;
    this.#limits = { ...this.#limits, framing, maxFrameBytes };
    this.#events.opened(this);
  }

  #onEnded(end: SessionEnd): void {
    this.#end = end;
    for (const lane of this.#lanes) lane.stop();
    this.#events.ended(this, end);
    for (const listener of this.#endListeners.splice(0)) {
      this.#guarded(() => {
        listener(end);
      });
    }
  }

  #onCarrierClosed(reason: string): void {
    if (this.#gone) return;
    this.#gone = true;
    this.#handle({ type: "lost", reason: reason === "" ? "the connection ended" : reason });
    this.#scheduler.close();
    this.#events.gone(this);
  }

  #onByteLane(byteLane: ByteLane): void {
    if (this.#end !== undefined) {
      dropBytes(byteLane);
      return;
    }
    if (this.#control === undefined) {
      this.#startControl(byteLane);
      return;
    }
    if (!this.#protocol.open) {
      dropBytes(byteLane);
      this.#onBreach({ code: "MALFORMED", reason: "the peer opened a data lane too early" });
      return;
    }
    if (this.#lanes.length >= maxDataLanes) {
      dropBytes(byteLane);
      const reason = `the peer opened more than ${maxDataLanes} data lanes`;
      this.#onBreach({ code: "LIMIT_EXCEEDED", reason });
      return;
    }
    const lane = this.#addLane(byteLane);
    if (this.#laneListener === undefined) this.#lanesBeforeListener.push(lane);
    else this.#laneListener(lane);
  }

  #startControl(byteLane: ByteLane): void {
    const control = new ControlLane({
      byteLane,
      slabs: this.#components.slabs,
      owner: {
        onHeard: () => {
          this.#onHeard();
        },
        onBlob: (blob) => {
          this.#handle({ type: "blob", blob });
        },
        onFrame: (type, body) => {
          this.#handle({ type: "frame", frameType: type, body });
          return !this.#gone;
        },
        onBreach: (breach) => {
          this.#onBreach(breach);
        },
        onFailure: (error) => {
          this.#onFailure(error);
        },
        onLaneEnd: () => {
          this.#onLaneEnd();
        },
      },
    });
    this.#control = control;
    this.#handle({ type: "start" });
    control.listen();
  }

  #addLane(byteLane: ByteLane): PeerLane {
    const { slabs, turns, timers, receiveBudget, sendBudget } = this.#components;
    const lane = new PeerLane({
      byteLane,
      dialled: this.dialled,
      owner: {
        onHeard: () => {
          this.#onHeard();
        },
        onBreach: (breach) => {
          this.#onBreach(breach);
        },
        onFailure: (error) => {
          this.#onFailure(error);
        },
        onLaneEnd: () => {
          this.#onLaneEnd();
        },
      },
      limits: this.#limits,
      slabs,
      receiveBudget,
      sendBudget,
      timers,
      turns,
    });
    this.#lanes.push(lane);
    return lane;
  }

  #onHeard(): void {
    this.#protocol.heard(this.#components.clock.nowMs());
  }

  #onBreach(breach: WireBreach): void {
    this.close(breach.code, breach.reason);
  }

  #guarded(run: () => void): void {
    try {
      run();
    } catch (error) {
      this.#onFailure(error);
    }
  }

  /**
   * A listener that throws has a bug. It closes this connection with `INTERNAL`, so the process
   * survives and the peer is not blamed.
   */
  #onFailure(error: unknown): void {
    const { logger, local } = this.#components;
    logger.error({ err: error, peer: this.#carrier.peer.nodeId }, "a listener of a session threw");
    this.close("INTERNAL", `this node failed to handle a message; see the log of ${local.nodeId}`);
  }

  /** Streams live as long as their connection, so the end of a stream ends the connection. */
  #onLaneEnd(): void {
    if (this.#end !== undefined) return;
    this.#handle({ type: "lost", reason: "a lane ended before its connection" });
    this.#carrier.close("a lane ended");
  }
}

/** Discards the data of a stream. Without a reader, the stream would buffer all of it. */
function dropBytes(byteLane: ByteLane): void {
  byteLane.onBytes(() => undefined);
}
