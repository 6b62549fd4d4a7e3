/** The primary's stream of changes to one pod. replica.ts is the other end. */
import type { Records } from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type { Changes, Version } from "../../../proto/gen/spillway/queues/v1/replication_pb.ts";
import type { Member, QueueVersion } from "../../../runtime/pure/queue-term.ts";
import { Backup, type DemandQueue } from "../engine/index.ts";

/** A tick without changes is confirmed by an empty message, while fewer than this are in flight. */
const maxInFlightMessages = 2;

export type StreamPhase =
  /** The queue's records are being sent, and nothing waits for this pod. */
  | { readonly name: "filling" }
  /** Effects wait for this pod, which still lacks the changes up to `tick`. */
  | { readonly name: "catchingUp"; readonly tick: number }
  /** The replica has every committed change. The primary may still give it up. */
  | { readonly name: "complete" }
  /** The authority may have agreed, so the pod confirms everything until the term changes. */
  | { readonly name: "proposed"; readonly inTerm: number }
  /** The term names the pod. */
  | { readonly name: "named" };

/** Makes a stream send something even if the backup has everything. */
export interface Heartbeat {
  /** It is the last one until something happens. */
  readonly isQuiescent: boolean;
}

export class BackupStream {
  readonly peer: Member;
  readonly number: number;
  phase: StreamPhase = { name: "filling" };
  /** The replica is the queue as it was after this tick. */
  confirmedTick = -1;
  readonly #backup: Backup;
  readonly #base: Version | undefined;
  /** Retained, because a new connection must carry them again. `Backup` bounds their size. */
  readonly #inFlight: Changes[] = [];
  #lastIndex = 0;
  #lastTick: number;
  #sentTick = -1;
  #silentSinceMs = Infinity;
  #hasQuiesced = false;

  /** @param start.base the version of the pod's own replica, if the queue has not changed since. */
  constructor(
    peer: Member,
    number: number,
    start: { readonly queue: DemandQueue; readonly tick: number; readonly base?: QueueVersion },
  ) {
    const { queue, tick, base } = start;
    this.peer = peer;
    this.number = number;
    this.#lastTick = tick;
    this.#base = base && versionMessage(base);
    const sequences = base === undefined ? queue.sequences() : [];
    this.#backup = new Backup({ nodeId: peer.nodeId, number }, sequences);
  }

  /** Whether the pod may take over, so that only a new term lets the primary do without it. */
  get isNeeded(): boolean {
    return this.phase.name === "proposed" || this.phase.name === "named";
  }

  /** Since when a confirmation is due and none has come. Infinity if none is due. */
  get silentSinceMs(): number {
    return this.#silentSinceMs;
  }

  /** Whether the backup has confirmed that it expects no heartbeats. */
  get isQuiescent(): boolean {
    return this.#hasQuiesced && this.#inFlight.length === 0;
  }

  get inFlight(): readonly Changes[] {
    return this.#inFlight;
  }

  changed(sequences: Iterable<number>, tick: number): void {
    this.#lastTick = tick;
    this.#backup.changed(sequences);
  }

  propose(inTerm: number): void {
    if (this.isNeeded) return;
    this.phase = { name: "proposed", inTerm };
    // The next message tells the pod.
    this.#sentTick = -1;
  }

  /** @returns the next messages, as far as the limits on data in flight allow. */
  flush(
    queue: DemandQueue,
    version: QueueVersion,
    { nowMs, heartbeat }: { readonly nowMs: number; readonly heartbeat: Heartbeat | undefined },
  ): Changes[] {
    const first = this.#inFlight.length;
    this.#backup.flush(queue, (records) => this.#add(records, queue, version), nowMs);
    const isDue = this.#sentTick < version.tick || (heartbeat && this.#inFlight.length === 0);
    if (isDue && this.#backup.unsentItems === 0 && this.#inFlight.length < maxInFlightMessages) {
      const empty = { $typeName: "spillway.queues.v1.Records", copy: this.number } as const;
      this.#add({ ...empty, records: [], isCaughtUp: true }, queue, version, heartbeat);
    }
    if (first === 0 && this.#inFlight.length > 0) this.#silentSinceMs = nowMs;
    return this.#inFlight.slice(first);
  }

  /** Records that all messages up to this index have arrived. */
  confirm(index: number, nowMs: number): void {
    const count = index - (this.#lastIndex - this.#inFlight.length);
    if (!(count > 0)) return;
    for (const { index: call, records, version } of this.#inFlight.splice(0, count)) {
      this.#backup.acknowledge(call);
      if (records?.isCaughtUp === true && version !== undefined) this.confirmedTick = version.tick;
    }
    this.#silentSinceMs = this.#inFlight.length === 0 ? Infinity : nowMs;
    // Only now, so that a pod that never responds holds nothing up.
    if (this.phase.name === "filling" && this.#backup.isFilled) {
      this.phase = { name: "catchingUp", tick: this.#lastTick };
    }
    if (this.phase.name === "catchingUp" && this.confirmedTick >= this.phase.tick) {
      this.phase = { name: "complete" };
    }
  }

  /** @returns the index of the new message. */
  #add(records: Records, queue: DemandQueue, version: QueueVersion, heartbeat?: Heartbeat): number {
    this.#hasQuiesced = heartbeat?.isQuiescent === true;
    if (records.isCaughtUp) this.#sentTick = version.tick;
    this.#lastIndex += 1;
    this.#inFlight.push({
      $typeName: "spillway.queues.v1.Changes",
      records,
      index: this.#lastIndex,
      version: versionMessage(version),
      base: this.#lastIndex === 1 ? this.#base : undefined,
      proposedIn: this.phase.name === "proposed" ? this.phase.inTerm : 0,
      isQuiescent: this.#hasQuiesced,
      ...queue.numbers,
    });
    return this.#lastIndex;
  }
}

function versionMessage({ primarySince, tick }: QueueVersion): Version {
  return { $typeName: "spillway.queues.v1.Version", primarySince, tick };
}
