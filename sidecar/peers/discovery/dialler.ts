/**
 * Decides which nodes to dial, at which endpoint and when. Nodes that a service wants are dialled
 * until a connection is open. Connections that are no longer wanted are reported as idle.
 *
 * States of a node:
 * - `inactive`: not wanted, or no endpoint is known. Goes to `waiting` when it is wanted and has
 *   one.
 * - `waiting`: goes to `dialling` when its time has come and fewer than 16 dials are in flight.
 * - `dialling`: goes to `connected` on success. After a failure, or 10 s without an answer, the
 *   next endpoint is tried at once. When all have failed, it goes to `waiting` with a longer
 *   backoff.
 * - `connected`: goes to `waiting` or `inactive` when the connection closes.
 *
 * The backoff has full jitter: it is random in [0, min(10 s, 100 ms × 2^failures)] (AWS
 * Architecture Blog, "Exponential Backoff And Jitter").
 */
import {
  assertNever,
  type Incarnation,
  type NodeId,
  type Random,
} from "../../../runtime/pure/ports.ts";
import { type Endpoint, endpointKey } from "./sighting.ts";
import { backoffCeilingMs } from "../../../runtime/pure/backoff.ts";

export type DiallerInput =
  /** All nodes that are wanted now. It replaces the previous set. */
  | { readonly type: "wanted"; readonly nodeIds: ReadonlySet<NodeId> }
  /** A neighbour appeared or changed. */
  | {
      readonly type: "neighbour";
      readonly nodeId: NodeId;
      readonly incarnation?: Incarnation;
      readonly endpoints: readonly Endpoint[];
    }
  | { readonly type: "neighbourGone"; readonly nodeId: NodeId }
  /** A connection has opened. `dialled` is true if this node dialled it. */
  | { readonly type: "connectionOpened"; readonly nodeId: NodeId; readonly dialled: boolean }
  /**
   * A `dial` has failed. `refused` means that the peer answered and would answer the same again
   * (wrong identity, failed negotiation), so a quick retry is pointless.
   */
  | { readonly type: "dialFailed"; readonly nodeId: NodeId; readonly refused: boolean }
  | { readonly type: "connectionClosed"; readonly nodeId: NodeId };

export type DiallerEffect =
  | {
      readonly type: "dial";
      readonly nodeId: NodeId;
      readonly host: string;
      readonly port: number;
    }
  /**
   * A connection that this node dialled has not been wanted for 30 s. Repeated every 30 s. The peer
   * may still be using the connection, so the caller decides whether to close it.
   */
  | { readonly type: "idle"; readonly nodeId: NodeId };

export interface DiallerOptions {
  /** @default 16 */
  readonly maxConcurrentDials?: number;
  /** @default 100 */
  readonly backoffInitialMs?: number;
  /** @default 10,000 */
  readonly backoffMaxMs?: number;
  /** A connection that has lasted this long resets the backoff. @default 10,000 */
  readonly stableAfterMs?: number;
  /** Longer than the transport's own timeout of 5 s. @default 10,000 */
  readonly dialTimeoutMs?: number;
  /** @default 30,000 */
  readonly idleAfterMs?: number;
}

type State =
  | { readonly type: "inactive" }
  | { readonly type: "waiting"; readonly untilMs: number }
  | { readonly type: "dialling"; readonly endpointIndex: number; readonly untilMs: number }
  | {
      readonly type: "connected";
      readonly sinceMs: number;
      readonly dialled: boolean;
      /** Infinity while the node is wanted, or if the peer dialled. */
      readonly idleAtMs: number;
    };

interface Peer {
  readonly nodeId: NodeId;
  incarnation: Incarnation | undefined;
  endpoints: readonly Endpoint[];
  failures: number;
  /** The dial in flight uses outdated endpoints. If it fails, retry without a longer backoff. */
  isStale: boolean;
  lastDialMs: number;
  state: State;
}

/** Dials wanted nodes, at most `maxConcurrentDials` at a time. */
export class Dialler {
  readonly #ownNodeId: NodeId;
  readonly #options: Required<DiallerOptions>;
  readonly #random: Random;
  readonly #peers = new Map<NodeId, Peer>();
  #wanted: ReadonlySet<NodeId> = new Set();
  #dialling = 0;

  constructor(ownNodeId: NodeId, random: Random, options: DiallerOptions = {}) {
    this.#ownNodeId = ownNodeId;
    this.#random = random;
    this.#options = {
      maxConcurrentDials: 16,
      backoffInitialMs: 100,
      backoffMaxMs: 10_000,
      stableAfterMs: 10_000,
      dialTimeoutMs: 10_000,
      idleAfterMs: 30_000,
      ...options,
    };
  }

  /** Handles one input. The effects include the dials that have become due. */
  handle(input: DiallerInput, nowMs: number): DiallerEffect[] {
    switch (input.type) {
      case "wanted":
        this.#setWanted(input.nodeIds, nowMs);
        break;
      case "neighbour":
        this.#updateNeighbour(input, nowMs);
        break;
      case "neighbourGone":
        this.#removeNeighbour(input.nodeId);
        break;
      case "connectionOpened":
        this.#opened(input.nodeId, input.dialled, nowMs);
        break;
      case "dialFailed": {
        const again = this.#failed(input.nodeId, input.refused, nowMs);
        return [...again, ...this.advance(nowMs)];
      }
      case "connectionClosed":
        this.#closed(input.nodeId, nowMs);
        break;
      default:
        return assertNever(input);
    }
    return this.advance(nowMs);
  }

  /** When `advance` is due, or Infinity. O(known peers). */
  nextDeadlineMs(): number {
    const isFull = this.#dialling >= this.#options.maxConcurrentDials;
    let next = Infinity;
    for (const { state } of this.#peers.values()) {
      if (state.type === "dialling") next = Math.min(next, state.untilMs);
      else if (state.type === "connected") next = Math.min(next, state.idleAtMs);
      // At the limit of dials, one must end first, and that arrives as an input.
      else if (state.type === "waiting" && !isFull) next = Math.min(next, state.untilMs);
    }
    return next;
  }

  /** Starts the dials that are due, the most overdue first. Extra calls are harmless. */
  advance(nowMs: number): DiallerEffect[] {
    const effects: DiallerEffect[] = [];
    const due: { peer: Peer; untilMs: number }[] = [];
    for (const peer of this.#peers.values()) {
      const { state } = peer;
      if (state.type === "dialling" && state.untilMs <= nowMs) {
        effects.push(...this.#failed(peer.nodeId, false, nowMs));
      } else if (state.type === "connected" && state.idleAtMs <= nowMs) {
        peer.state = { ...state, idleAtMs: nowMs + this.#options.idleAfterMs };
        effects.push({ type: "idle", nodeId: peer.nodeId });
      }
      if (peer.state.type === "waiting" && peer.state.untilMs <= nowMs) {
        due.push({ peer, untilMs: peer.state.untilMs });
      }
    }
    for (const { peer } of due.toSorted((a, b) => a.untilMs - b.untilMs)) {
      if (this.#dialling >= this.#options.maxConcurrentDials) break;
      effects.push(...this.#dial(peer, 0, nowMs));
    }
    return effects;
  }

  #setWanted(nodeIds: ReadonlySet<NodeId>, nowMs: number): void {
    this.#wanted = new Set(nodeIds);
    for (const peer of this.#peers.values()) {
      const { state } = peer;
      const isWanted = this.#wanted.has(peer.nodeId);
      if (state.type === "connected") {
        const idleAtMs = this.#idleAtMs(state, isWanted, nowMs);
        if (idleAtMs !== state.idleAtMs) peer.state = { ...state, idleAtMs };
      } else if (state.type === "waiting" && !isWanted) peer.state = { type: "inactive" };
      else if (state.type === "inactive") this.#scheduleIfWanted(peer, nowMs);
    }
  }

  #idleAtMs(state: { dialled: boolean; idleAtMs: number }, isWanted: boolean, nowMs: number) {
    if (isWanted || !state.dialled) return Infinity;
    return state.idleAtMs === Infinity ? nowMs + this.#options.idleAfterMs : state.idleAtMs;
  }

  #updateNeighbour(input: Extract<DiallerInput, { type: "neighbour" }>, nowMs: number): void {
    if (input.nodeId === this.#ownNodeId) return;
    const peer = this.#peerFor(input.nodeId);
    const known = new Set(peer.endpoints.map(endpointKey));
    const hasChanged =
      (input.incarnation !== undefined && input.incarnation !== peer.incarnation) ||
      input.endpoints.some((endpoint) => !known.has(endpointKey(endpoint)));
    peer.endpoints = input.endpoints;
    peer.incarnation = input.incarnation ?? peer.incarnation;
    if (hasChanged) {
      peer.failures = 0;
      // Updates may be frequent, so they never shorten the wait below the initial backoff.
      const atMs = Math.max(nowMs, peer.lastDialMs + this.#options.backoffInitialMs);
      if (peer.state.type === "waiting" && peer.state.untilMs > atMs) {
        peer.state = { type: "waiting", untilMs: atMs };
      }
      peer.isStale = peer.state.type === "dialling";
    }
    if (peer.endpoints.length === 0 && peer.state.type === "waiting") {
      peer.state = { type: "inactive" };
    }
    if (peer.state.type === "inactive") this.#scheduleIfWanted(peer, nowMs);
  }

  #removeNeighbour(nodeId: NodeId): void {
    const peer = this.#peers.get(nodeId);
    if (peer === undefined) return;
    peer.endpoints = [];
    if (peer.state.type === "waiting") peer.state = { type: "inactive" };
    if (peer.state.type === "inactive") this.#peers.delete(nodeId);
  }

  #opened(nodeId: NodeId, dialled: boolean, nowMs: number): void {
    if (nodeId === this.#ownNodeId) return;
    const peer = this.#peerFor(nodeId);
    this.#leaveDialling(peer);
    const fresh = { type: "connected", sinceMs: nowMs, dialled, idleAtMs: Infinity } as const;
    peer.state = { ...fresh, idleAtMs: this.#idleAtMs(fresh, this.#wanted.has(nodeId), nowMs) };
  }

  #failed(nodeId: NodeId, refused: boolean, nowMs: number): DiallerEffect[] {
    const peer = this.#peers.get(nodeId);
    // The peer may have connected to us in the meantime. The failure is then irrelevant.
    if (peer === undefined || peer.state.type !== "dialling") return [];
    const next = peer.state.endpointIndex + 1;
    this.#leaveDialling(peer);
    if (!this.#wanted.has(nodeId)) {
      this.#scheduleIfWanted(peer, nowMs);
      return [];
    }
    if (peer.isStale) {
      peer.isStale = false;
      this.#wait(peer, Math.max(nowMs, peer.lastDialMs + this.#options.backoffInitialMs));
      return [];
    }
    if (next < peer.endpoints.length) return this.#dial(peer, next, nowMs);
    peer.failures += 1;
    const { backoffMaxMs } = this.#options;
    const delayMs = refused
      ? (backoffMaxMs * (1 + this.#random.next())) / 2
      : this.#backoffMs(peer.failures);
    this.#wait(peer, nowMs + delayMs);
    return [];
  }

  #closed(nodeId: NodeId, nowMs: number): void {
    const peer = this.#peers.get(nodeId);
    if (peer === undefined || peer.state.type !== "connected") return;
    const isStable = nowMs - peer.state.sinceMs >= this.#options.stableAfterMs;
    peer.failures = isStable ? 0 : peer.failures + 1;
    peer.state = { type: "inactive" };
    this.#scheduleIfWanted(peer, nowMs, this.#backoffMs(peer.failures));
  }

  #dial(peer: Peer, endpointIndex: number, nowMs: number): DiallerEffect[] {
    const endpoint = peer.endpoints[endpointIndex];
    if (endpoint === undefined) {
      peer.state = { type: "inactive" };
      return [];
    }
    const untilMs = nowMs + this.#options.dialTimeoutMs;
    peer.state = { type: "dialling", endpointIndex, untilMs };
    peer.isStale = false;
    peer.lastDialMs = nowMs;
    this.#dialling += 1;
    return [{ type: "dial", nodeId: peer.nodeId, host: endpoint.host, port: endpoint.port }];
  }

  #leaveDialling(peer: Peer): void {
    if (peer.state.type !== "dialling") return;
    this.#dialling -= 1;
    peer.state = { type: "inactive" };
  }

  /**
   * For an inactive peer: forgets it if it has no endpoint, or schedules a dial if it is wanted.
   */
  #scheduleIfWanted(peer: Peer, nowMs: number, delayMs = 0): void {
    if (peer.endpoints.length === 0) this.#peers.delete(peer.nodeId);
    else if (this.#wanted.has(peer.nodeId)) this.#wait(peer, nowMs + delayMs);
  }

  #wait(peer: Peer, untilMs: number): void {
    if (peer.endpoints.length === 0) this.#peers.delete(peer.nodeId);
    else peer.state = { type: "waiting", untilMs };
  }

  #backoffMs(failures: number): number {
    const { backoffInitialMs: initialMs, backoffMaxMs: maxMs } = this.#options;
    return this.#random.next() * backoffCeilingMs({ initialMs, maxMs }, failures + 1);
  }

  #peerFor(nodeId: NodeId): Peer {
    const known = this.#peers.get(nodeId);
    if (known !== undefined) return known;
    const peer: Peer = {
      nodeId,
      incarnation: undefined,
      endpoints: [],
      failures: 0,
      isStale: false,
      lastDialMs: -Infinity,
      state: { type: "inactive" },
    };
    this.#peers.set(nodeId, peer);
    return peer;
  }
}
