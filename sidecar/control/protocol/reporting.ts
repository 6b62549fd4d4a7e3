/**
 * When to report and what. The node is looked at in short steps; most looks say nothing. Told at
 * once is what somebody waits for: a count that leaves or reaches zero, a provider that comes or
 * goes, an address, and a large change in what a crash would lose. All else goes with the next
 * report that is due anyway.
 */
import { create } from "@bufbuild/protobuf";
import {
  type Report,
  ReportSchema,
  type ResourceVersion,
} from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import type { ResourceKind } from "./control-events.ts";
import { controlLimits } from "./control-limits.ts";
import { durationFromMs } from "../../../runtime/pure/duration-message.ts";
import { peerAddressOf } from "./messages.ts";
import type { TierState } from "../../sessions/tier-state.ts";
import type { CapabilityStatus, DemandStatus } from "../../work/work-status.ts";
import type { LatencyStatus, NodeStatus } from "../../node/ports.ts";

/** Bounds of one stream. */
export interface ReportPace {
  /** A report is due at least this often, ms. */
  readonly intervalMs: number;
  /** Reports at most this often, ms. */
  readonly minIntervalMs: number;
}

/** Finds the resource in force that a name stands for; undefined when none is. */
export type ResourceOf = (kind: ResourceKind, name: string) => ResourceVersion | undefined;

/** Times of the looks and the reports of one stream. */
export class Reporting {
  readonly #pace: ReportPace;
  #sampleAtMs: number;
  #lastSentMs = -Infinity;
  #lastUrgent = "";
  #lastAtRisk: readonly number[] = [];
  /** When each capability's application last took items, or could; by name. */
  #deliveringMs: ReadonlyMap<string, number> = new Map();

  /** The first look is due at once. */
  constructor(pace: ReportPace, nowMs: number) {
    this.#pace = pace;
    this.#sampleAtMs = nowMs;
  }

  nextDeadlineMs(): number {
    return this.#sampleAtMs;
  }

  /** Look as soon as possible: something happened that a report should tell. */
  hurry(nowMs: number): void {
    this.#sampleAtMs = Math.min(this.#sampleAtMs, nowMs);
  }

  /** @returns whether the node is to be looked at now; then not again for a while. */
  takeSample(nowMs: number): boolean {
    if (nowMs < this.#sampleAtMs) return false;
    this.#sampleAtMs = nowMs + Math.max(this.#pace.minIntervalMs, controlLimits.sampleMs);
    return true;
  }

  /**
   * Makes a report of a look, if one is due.
   * @returns undefined when nothing is to be told yet.
   */
  report(seen: NodeStatus, resourceOf: ResourceOf, quiesced: ReadonlySet<string>, nowMs: number) {
    const status = this.#withoutPauses(seen, nowMs);
    const sinceMs = nowMs - this.#lastSentMs;
    const urgent = urgentOf(status, resourceOf, quiesced);
    const isDue = sinceMs >= this.#pace.intervalMs - controlLimits.sampleMs;
    const atRisk = atRiskOf(status);
    const hasNews =
      urgent !== this.#lastUrgent ||
      atRisk.some((count, at) => isFarFrom(this.#lastAtRisk[at] ?? 0, count));
    if (!isDue && (!hasNews || sinceMs < this.#pace.minIntervalMs)) return undefined;
    this.#lastAtRisk = atRisk;
    this.#lastSentMs = nowMs;
    this.#lastUrgent = urgent;
    return reportOf(status, resourceOf, quiesced);
  }

  /** An application that pulls again within `pullPauseMs` never stopped taking items. */
  #withoutPauses(status: NodeStatus, nowMs: number): NodeStatus {
    const before = this.#deliveringMs;
    const capabilities = status.capabilities.map((it) => {
      // A stream may begin between two items of a busy application. 0: it never held one. An item
      // that is only sent to find out whether the route exists does not count as work.
      const idleMs = it.idleMs === 0 || it.hasObstacle ? Infinity : it.idleMs;
      const pauseMs = Math.min(idleMs, nowMs - (before.get(it.name) ?? -Infinity));
      return pauseMs < controlLimits.pullPauseMs ? { ...it, notDelivering: "" } : it;
    });
    this.#deliveringMs = new Map(
      status.capabilities.flatMap(({ name, notDelivering }) => {
        const atMs = notDelivering === "" ? nowMs : before.get(name);
        return atMs === undefined ? [] : [[name, atMs]];
      }),
    );
    return { ...status, capabilities };
  }
}

/** A report of everything that has a resource in force; what has none is left out. */
export function reportOf(
  status: NodeStatus,
  resourceOf: ResourceOf,
  quiesced: ReadonlySet<string>,
): Report {
  return create(ReportSchema, {
    demands: status.demands.flatMap((demand) => {
      const resource = resourceOf("Demand", demand.name);
      return resource === undefined ? [] : [{ resource, ...demandReport(demand) }];
    }),
    capabilities: status.capabilities.flatMap((capability) => {
      const resource = resourceOf("Capability", capability.name);
      const isQuiesced = quiesced.has(capability.name);
      return resource === undefined
        ? []
        : [{ resource, ...capabilityReport(capability), quiesced: isQuiesced }];
    }),
    tiers: status.tiers.flatMap((tier) => {
      const resource = resourceOf("SessionTier", tier.name);
      return resource === undefined ? [] : [{ resource, ...tierReport(tier) }];
    }),
    multicast: { ...status.multicast },
    ...(status.peerAddress === undefined ? {} : { peerAddress: peerAddressOf(status.peerAddress) }),
    openSessions: status.openSessions,
    roundTrip: latencyReport(status.roundTrip),
    draining: status.draining,
    lostNodes: status.lostNodes?.slice(0, controlLimits.lostNodes) ?? [],
    missingNodes: status.missingNodes?.slice(0, controlLimits.lostNodes) ?? [],
    certificateNotAfterMs: BigInt(Math.round(status.certificateNotAfterMs)),
  });
}

function demandReport(demand: DemandStatus) {
  const { counts, oldestReadyMs, connectedProviders } = demand;
  return {
    counts: {
      ready: BigInt(counts.ready),
      leased: BigInt(counts.leased),
      delayed: BigInt(counts.delayed),
      done: BigInt(counts.done),
      dead: BigInt(counts.dead),
      cancelled: BigInt(counts.cancelled),
      expired: BigInt(counts.expired),
    },
    ...(counts.ready === 0 ? {} : { oldestReady: durationFromMs(oldestReadyMs) }),
    blockedItems: BigInt(demand.blockedItems),
    queuedBytes: BigInt(demand.queuedBytes),
    fillPermille: demand.fillPermille,
    unsavedItems: BigInt(demand.unsavedItems ?? 0),
    isOnDisk: demand.isOnDisk ?? false,
    takenOver: demand.takenOver?.slice(-controlLimits.takenOver) ?? [],
    connectedProviders: connectedProviders.slice(0, 1_000),
    ...(demand.copy && { copy: { ...demand.copy, items: BigInt(demand.copy.items) } }),
  };
}

function capabilityReport(capability: CapabilityStatus) {
  const { running, slots, credit, joinedNodes, idleMs, notDelivering } = capability;
  return {
    running,
    slots,
    credit,
    joinedNodes: joinedNodes.slice(0, 1_000),
    ...(idleMs === 0 ? {} : { idle: durationFromMs(idleMs) }),
    notDelivering: notDelivering.slice(0, 1_024),
  };
}

function tierReport({ entries, capacity, hits, misses, evictions, wholeEpoch = 0 }: TierState) {
  return {
    entries: BigInt(entries),
    capacity: BigInt(capacity),
    hits: BigInt(hits),
    misses: BigInt(misses),
    evictions: BigInt(evictions),
    wholeEpoch: BigInt(wholeEpoch),
  };
}

function latencyReport({ count, p50Us, p99Us }: LatencyStatus) {
  return { count: BigInt(count), p50Us: BigInt(p50Us), p99Us: BigInt(p99Us) };
}

/** The numbers that the operator quotes when this sidecar is lost: items, and stored sessions. */
function atRiskOf({ demands, tiers }: NodeStatus): number[] {
  return [
    ...demands.map(({ unsavedItems = 0 }) => unsavedItems),
    ...tiers.map(({ entries, wholeEpoch }) => (wholeEpoch === undefined ? 0 : entries)),
  ];
}

/** Whether "about `reported`" would no longer be a fair description of `count`. */
function isFarFrom(reported: number, count: number): boolean {
  return Math.abs(count - reported) > Math.max(20, reported / 5);
}

/** What is told at once, as one text: equal texts, nothing to tell. */
function urgentOf(
  status: NodeStatus,
  resourceOf: ResourceOf,
  quiesced: ReadonlySet<string>,
): string {
  const objectOf = (kind: ResourceKind, name: string): string => {
    const resource = resourceOf(kind, name);
    return resource === undefined ? "" : `${resource.uid} ${String(resource.generation)}`;
  };
  return JSON.stringify([
    status.demands.map(({ name, counts, blockedItems, connectedProviders, copy, takenOver }) => [
      objectOf("Demand", name),
      [copy?.nodeId, copy?.isWhole, takenOver?.at(-1)],
      Object.values(counts).map((count) => count > 0),
      counts.ready + counts.leased > blockedItems,
      connectedProviders.toSorted(),
    ]),
    status.capabilities.map(({ name, running, slots, credit, joinedNodes, notDelivering }) => [
      objectOf("Capability", name),
      [running > 0, credit > 0, slots, notDelivering === ""],
      joinedNodes.toSorted(),
      quiesced.has(name),
    ]),
    status.tiers.map(({ name, entries, capacity, evictions, wholeEpoch }) => [
      objectOf("SessionTier", name),
      wholeEpoch,
      [entries > 0, capacity > 0, entries < capacity, evictions > 0],
    ]),
    [status.multicast.finding, status.draining, status.certificateNotAfterMs],
    status.peerAddress ?? "",
    status.lostNodes ?? [],
  ]);
}
