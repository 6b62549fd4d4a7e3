/**
 * Decides when this node announces itself, and passes received announcements through validation.
 * neighbour-list.ts explains the protocol.
 *
 * A *round* is one packet, or several if the demands do not fit into one. A round is sent at start,
 * again after 50–150 ms for nodes that were about to listen, and then once per period with jitter.
 * An extra round is sent when a new node is heard, the addresses change, or the demands change
 * materially.
 *
 * Extra rounds are rate-limited, so that 1,000 nodes that start together cannot cause a storm. They
 * use a token bucket (5 tokens, 5 a second) and wait 20 ms after the previous round, so a starting
 * node answers many responses with one round. A round that comes too early is delayed.
 */
import { CodedError } from "../../../runtime/pure/coded-error.ts";
import type {
  Announcement,
  DemandSummary,
} from "../../../proto/gen/spillway/discovery/v1/announcement_pb.ts";
import {
  assertNever,
  type Incarnation,
  type NodeId,
  type Random,
} from "../../../runtime/pure/ports.ts";
import { AnnouncementIntake, type ReceivedAnnouncement } from "./announcement-intake.ts";
import { type AnnouncedNode, makeGoodbye, makePackets } from "./announcement-packets.ts";
import { discoveryLimits } from "./discovery-limits.ts";
import type { AnnouncementRefusal } from "./refusal.ts";
import {
  type AnnouncementSource,
  announcementSources,
  demandKey,
  type Sighting,
  isSameQueue,
} from "./sighting.ts";

/** Errors in this node's configuration. Invalid packets are refused and counted instead. */
export type DiscoveryErrorCode = "INVALID_PERIOD";

export class DiscoveryError extends CodedError<DiscoveryErrorCode> {}

export interface AnnouncerOptions extends Omit<AnnouncedNode, "ttlMs"> {
  /** The interval between rounds. @default 5,000 */
  readonly periodMs?: number;
  /** The maximum clock skew between two nodes. @default 60,000 */
  readonly replayWindowMs?: number;
}

export type AnnouncerInput =
  | { readonly type: "start" }
  /** The interfaces in use have changed. Causes a round even if the addresses are the same. */
  | { readonly type: "pathsChanged"; readonly addresses: readonly string[] }
  | { readonly type: "demandsChanged"; readonly demands: readonly DemandSummary[] }
  /** The certificate was renewed. The next round carries the new fingerprint. */
  | { readonly type: "certificateChanged"; readonly fingerprint: Uint8Array }
  /** A packet has arrived from one source. The same packet may arrive from the other too. */
  | ({ readonly type: "received"; readonly source: AnnouncementSource } & ReceivedAnnouncement)
  /** Sends a goodbye, and nothing after it. */
  | { readonly type: "stop" };

export type AnnouncerEffect =
  /** Set the send time, sign the announcement, and send it on every transport. */
  | { readonly type: "send"; readonly announcement: Announcement }
  | {
      readonly type: "heard";
      readonly source: AnnouncementSource;
      readonly sighting: Sighting & { readonly incarnation: Incarnation };
    }
  | {
      readonly type: "left";
      readonly source: AnnouncementSource;
      readonly nodeId: NodeId;
      readonly incarnation: Incarnation;
    }
  | {
      readonly type: "refused";
      readonly source: AnnouncementSource;
      readonly reason: AnnouncementRefusal;
    };

const bucketSize = 5;
const refillMs = 200;
const extraGapMs = 20;
/** The TTL in periods. Four announcements in a row may be lost. */
const ttlPeriods = 5;

export class Announcer {
  readonly #random: Random;
  readonly #periodMs: number;
  /**
   * One for each source. A shared one would hide a working source behind the other's duplicates.
   */
  readonly #intakes: ReadonlyMap<AnnouncementSource, AnnouncementIntake>;
  #node: AnnouncedNode;
  #demands: readonly DemandSummary[] = [];
  #sequence = 0;
  #running = false;
  /** When the periodic round, the repetition after start and a delayed extra round are due. */
  #periodDueMs = Infinity;
  #repeatDueMs = Infinity;
  #extraDueMs = Infinity;
  #tokens = bucketSize;
  #refilledAtMs = 0;
  #roundAtMs = -Infinity;

  /** @throws {DiscoveryError} `INVALID_PERIOD` if the period is not between 10 ms and 2 min. */
  constructor(options: AnnouncerOptions, random: Random) {
    const { periodMs = 5_000, replayWindowMs = 60_000, ...node } = options;
    const ttlMs = ttlPeriods * periodMs;
    if (!(periodMs >= 10) || ttlMs > discoveryLimits.ttlMs) {
      const range = `10 to ${discoveryLimits.ttlMs / ttlPeriods}`;
      throw new DiscoveryError("INVALID_PERIOD", `period of ${periodMs} ms: must be ${range}`);
    }
    this.#periodMs = periodMs;
    this.#random = random;
    this.#node = { ...node, ttlMs: Math.round(ttlMs) };
    const { nodeId, incarnation } = node;
    const own = { nodeId, incarnation, replayWindowMs };
    this.#intakes = new Map(
      announcementSources.map((source) => [source, new AnnouncementIntake(own)]),
    );
  }

  handle(input: AnnouncerInput, nowMs: number): AnnouncerEffect[] {
    switch (input.type) {
      case "start":
        return this.#start(nowMs);
      case "pathsChanged":
        this.#node = { ...this.#node, addresses: input.addresses };
        return this.#announceSoon(nowMs);
      case "demandsChanged": {
        const material = isMaterialChange(this.#demands, input.demands);
        this.#demands = input.demands;
        return material ? this.#announceSoon(nowMs) : [];
      }
      case "certificateChanged":
        this.#node = { ...this.#node, fingerprint: input.fingerprint };
        return [];
      case "received":
        return this.#receive(input, nowMs);
      case "stop":
        return this.#stop();
      default:
        return assertNever(input);
    }
  }

  /** When the next round is due. Infinity before start and after stop. */
  nextDeadlineMs(): number {
    return Math.min(this.#periodDueMs, this.#repeatDueMs, this.#extraDueMs);
  }

  /** Sends the round that is due. Extra calls are harmless. */
  advance(nowMs: number): AnnouncerEffect[] {
    return nowMs < this.nextDeadlineMs() ? [] : this.#round(nowMs);
  }

  #start(nowMs: number): AnnouncerEffect[] {
    if (this.#running) return [];
    this.#running = true;
    this.#refilledAtMs = nowMs;
    this.#repeatDueMs = nowMs + 50 + 100 * this.#random.next();
    return this.#round(nowMs);
  }

  #stop(): AnnouncerEffect[] {
    if (!this.#running) return [];
    this.#running = false;
    this.#periodDueMs = this.#repeatDueMs = this.#extraDueMs = Infinity;
    this.#sequence += 1;
    return [{ type: "send", announcement: makeGoodbye(this.#node, this.#sequence) }];
  }

  #receive(input: Extract<AnnouncerInput, { type: "received" }>, nowMs: number): AnnouncerEffect[] {
    const { source } = input;
    const result = this.#intakes.get(source)?.receive(input, nowMs) ?? { type: "own" };
    switch (result.type) {
      case "refused":
        return [{ ...result, source }];
      case "own":
        return [];
      case "goodbye":
        return [{ type: "left", source, nodeId: result.nodeId, incarnation: result.incarnation }];
      case "heard": {
        const heard = { type: "heard", source, sighting: result.sighting } as const;
        return result.isNew ? [heard, ...this.#announceSoon(nowMs)] : [heard];
      }
      default:
        return assertNever(result);
    }
  }

  /** Sends an extra round now, or schedules it for when the rate limits allow it. */
  #announceSoon(nowMs: number): AnnouncerEffect[] {
    if (!this.#running || this.#extraDueMs !== Infinity) return [];
    this.#tokens = Math.min(bucketSize, this.#tokens + (nowMs - this.#refilledAtMs) / refillMs);
    this.#refilledAtMs = nowMs;
    this.#tokens -= 1;
    const tokenAtMs = nowMs + Math.max(0, -this.#tokens) * refillMs;
    const dueMs = Math.max(tokenAtMs, this.#roundAtMs + extraGapMs);
    if (dueMs <= nowMs) return this.#round(nowMs);
    this.#extraDueMs = dueMs;
    return [];
  }

  #round(nowMs: number): AnnouncerEffect[] {
    // ±20 %, so that nodes that started together drift apart.
    this.#periodDueMs = nowMs + this.#periodMs * (0.8 + 0.4 * this.#random.next());
    this.#extraDueMs = Infinity;
    this.#roundAtMs = nowMs;
    if (nowMs >= this.#repeatDueMs) this.#repeatDueMs = Infinity;
    for (const intake of this.#intakes.values()) intake.sweep(nowMs);
    const packets = makePackets(this.#node, this.#demands, this.#sequence + 1);
    this.#sequence += packets.length;
    return packets.map((announcement) => ({ type: "send", announcement }));
  }
}

/**
 * Whether a change affects how workers choose demands: a demand came or went, its limits changed,
 * or it moved to another group (below desired, below max, full). Other changes of counts wait for
 * the next period.
 */
function isMaterialChange(
  before: readonly DemandSummary[],
  after: readonly DemandSummary[],
): boolean {
  if (before.length !== after.length) return true;
  const old = new Map(before.map((demand) => [demandKey(demand), demand]));
  return after.some((demand) => {
    const other = old.get(demandKey(demand));
    return (
      other === undefined ||
      other.desiredProviders !== demand.desiredProviders ||
      other.maxProviders !== demand.maxProviders ||
      !isSameQueue(other, demand) ||
      group(other) !== group(demand)
    );
  });
}

function group(demand: DemandSummary): "below desired" | "below max" | "full" {
  if (demand.connectedWorkers < demand.desiredProviders) return "below desired";
  return demand.connectedWorkers < demand.maxProviders ? "below max" : "full";
}
