import { isDeepStrictEqual } from "node:util";
import type {
  PeerAddress,
  QuiesceConfirmation,
} from "../../proto/gen/spillway/control/v1/control_pb.ts";
import { controlLimits } from "./control-limits.ts";
import type { ConfigPart } from "./config-part.ts";
import {
  BoundedAssignment,
  configSnapshot,
  type NamespaceTrust,
  type PodAssignment,
} from "./pod-assignment.ts";
import { TokenBucket } from "../../runtime/pure/token-bucket.ts";
import { selectAcknowledged, selectQuiesced, selectReport } from "./selected-report.ts";
import type { Session } from "./session.ts";
import type { SidecarState } from "./sidecar-state.ts";
import { SnapshotHistory } from "./snapshot.ts";

/** What is to be quiet, and until when. */
export interface QuiesceOrder {
  readonly sequence: bigint;
  readonly uids: ReadonlySet<string>;
  readonly untilMs: number;
}

/** Where a sidecar's peer listener is. */
export interface Endpoint {
  readonly address: PeerAddress;
  readonly incarnation: bigint;
  /** Machine that it runs on, as its token says; empty when that does not. */
  readonly kubeNode: string;
}

const maxAddresses = 4;

/** A pod that the operator knows: what is wanted of its sidecar, and what that says. */
export class PodRecord {
  readonly certificates = new TokenBucket({
    perSecond: 1_000 / controlLimits.certificateEveryMs,
    burst: controlLimits.certificateBurst,
  });
  /** Each stream begins with everything that the sidecar is to know. */
  readonly attaches = new TokenBucket(controlLimits.attachesOfPod);
  /** Each change of its address is told to all its peers. */
  readonly #moves = new TokenBucket(controlLimits.movesOfPod);
  #assignment: BoundedAssignment;
  #trust: NamespaceTrust;
  #config: SnapshotHistory<ConfigPart> | undefined;
  #state: SidecarState;
  #quiesce: QuiesceOrder | undefined;
  /** Of the latest session. */
  #said: (Omit<Endpoint, "address"> & Pick<Partial<Endpoint>, "address">) | undefined;

  constructor(assignment: PodAssignment, trust: NamespaceTrust, nowMs: number) {
    this.#assignment = new BoundedAssignment(assignment);
    this.#trust = trust;
    this.#state = {
      podUid: assignment.pod.uid,
      attached: false,
      sinceMs: nowMs,
      sidecarVersion: "",
      report: undefined,
      reportedAtMs: 0,
      acknowledged: undefined,
      quiesced: new Map(),
    };
  }

  /** What its sidecar is to hold; made for one that listens: thousands of pods may have none. */
  get config(): SnapshotHistory<ConfigPart> {
    return (this.#config ??= new SnapshotHistory(configSnapshot(this.#assignment, this.#trust)));
  }

  get assignment(): BoundedAssignment {
    return this.#assignment;
  }

  get state(): SidecarState {
    return this.#state;
  }

  /** The latest order, in force or not. */
  get quiesce(): QuiesceOrder | undefined {
    return this.#quiesce;
  }

  /**
   * Where the sidecar can be dialled, as it said last. Kept when its stream ends: that the pod is
   * gone, the API server says.
   */
  get endpoint(): Endpoint | undefined {
    const { ips } = this.#assignment.pod;
    const { address, incarnation = 0n, kubeNode = "" } = this.#said ?? {};
    if (address === undefined) return undefined;
    if (ips.length === 0) return { address, incarnation, kubeNode };
    const addresses = ips.slice(0, maxAddresses);
    return { address: { ...address, addresses }, incarnation, kubeNode };
  }

  /** @returns whether the configuration differs from before. */
  assign(assignment: PodAssignment, trust: NamespaceTrust): boolean {
    this.#assignment = new BoundedAssignment(assignment);
    return this.trust(trust);
  }

  /** @returns whether the configuration differs from before. */
  trust(trust: NamespaceTrust): boolean {
    this.#trust = trust;
    return this.#config?.push(configSnapshot(this.#assignment, trust)) ?? false;
  }

  /**
   * What a sidecar said before it was started anew does not count any more. What it confirmed
   * counts on its stream alone: on each it is told the order again, and answers it.
   */
  attached({ sidecarVersion, incarnation }: Session, nowMs: number): void {
    const isNew = this.#said?.incarnation !== incarnation;
    const forgotten = isNew ? { report: undefined, acknowledged: undefined } : {};
    if (isNew) this.#started(incarnation, nowMs);
    const quiesced = new Map<string, never>();
    this.#change({ attached: true, sinceMs: nowMs, sidecarVersion, quiesced, ...forgotten });
  }

  /** The last report of the start before says how many items were lost with it. */
  #started(incarnation: bigint, nowMs: number): void {
    const { report, incarnation: before } = this.#state;
    this.#change({ incarnation });
    if (report === undefined || before === undefined) return;
    const demands = report.demands.map((it) => ({ ...it, connectedProviders: [] }));
    this.#change({ previous: { incarnation: before, demands, replacedAtMs: nowMs } });
  }

  detached(nowMs: number): void {
    this.#change({ attached: false, sinceMs: nowMs });
  }

  /**
   * Takes over what the session said last, as far as it selects the pod.
   * @returns uids of what it said and what does not.
   */
  listen(session: Session, nowMs: number): readonly string[] {
    const { report, reportedAtMs, acknowledgement, incarnation } = session;
    const { kubeNode } = session.identity;
    const address = this.#addressOf(session, nowMs);
    this.#said = { incarnation, kubeNode, ...(address === undefined ? {} : { address }) };
    const refused: string[] = [];
    if (report !== undefined) {
      const { kept, refusedUids } = selectReport(report, this.#assignment.resources);
      this.#change({ report: kept, reportedAtMs });
      refused.push(...refusedUids);
    }
    if (acknowledgement !== undefined) {
      const { kept, refusedUids } = selectAcknowledged(acknowledgement, this.#assignment.resources);
      this.#change({ acknowledged: kept });
      refused.push(...refusedUids);
    }
    return refused;
  }

  /** One that moves too often stays where it was. */
  #addressOf({ peerAddress, incarnation }: Session, nowMs: number): PeerAddress | undefined {
    const { address } = this.#said?.incarnation === incarnation ? this.#said : {};
    if (address === undefined || isDeepStrictEqual(address, peerAddress)) return peerAddress;
    return this.#moves.take(nowMs).ok ? peerAddress : address;
  }

  /** @returns false for the confirmation of an order that is not in force. */
  confirmed(confirmation: QuiesceConfirmation, nowMs: number): boolean {
    const order = this.#quiesce;
    if (order?.sequence !== confirmation.sequence || order.untilMs <= nowMs) return false;
    this.#change({ quiesced: selectQuiesced(confirmation, order.uids) });
    return true;
  }

  /** A new order: what was confirmed of the one before does not count any more. */
  order(quiesce: QuiesceOrder): void {
    this.#quiesce = quiesce;
    this.#change({ quiesced: new Map() });
  }

  /**
   * Lets an order that is over go: what was confirmed of it is true no longer.
   * @returns whether anything was.
   */
  expire(nowMs: number): boolean {
    if ((this.#quiesce?.untilMs ?? Infinity) > nowMs || this.#state.quiesced.size === 0) {
      return false;
    }
    this.#change({ quiesced: new Map() });
    return true;
  }

  #change(change: Partial<SidecarState>): void {
    this.#state = { ...this.#state, ...change };
  }
}
