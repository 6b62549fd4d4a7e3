import type {
  Acknowledgement,
  AttachResponse,
  Hello,
  Peer,
  PeerAddress,
  Report,
  TermNotice,
} from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import type { PodStatus } from "../../../sidecar/terms/term-authority.ts";
import { controlLimits } from "../control-limits.ts";
import type { ConfigPart } from "../config/config-part.ts";
import { DeltaTracker } from "../config/delta-tracker.ts";
import type { StreamId } from "./hub-messages.ts";
import type { PodIdentity } from "../identity/pod-identity.ts";
import { TokenBucket } from "../../../runtime/pure/token-bucket.ts";

/** A message from the operator to a sidecar. */
export type ResponseKind = AttachResponse["kind"];

export interface AttachmentOptions {
  readonly stream: StreamId;
  /** The identity from the reviewed token. */
  readonly identity: PodIdentity;
  /** Must have passed `checkHello`. */
  readonly hello: Hello;
  /** The monotonic time at which the stream attaches. */
  readonly nowMs: number;
  /** The remaining lifetime of the token. Greater than 0. */
  readonly expiresInMs: number;
  /** The stream times out after this long without a message. */
  readonly idleTimeoutMs: number;
}

/**
 * The state of one attached control stream: what the sidecar has cached, the responses queued for
 * it, and its latest messages.
 */
export class Attachment {
  readonly stream: StreamId;
  readonly identity: PodIdentity;
  readonly sidecarVersion: string;
  readonly incarnation: bigint;
  readonly config: DeltaTracker<ConfigPart>;
  readonly peers: DeltaTracker<Peer>;
  /**
   * The hashes of the descriptor sets that the sidecar has: named in Hello or sent, and not dropped
   * since.
   */
  readonly descriptorSets: Set<string>;
  readonly messages = new TokenBucket({
    perSecond: controlLimits.messagesPerSecond,
    burst: controlLimits.messageBurst,
  });
  /** A FIFO queue, limited by `push`. */
  readonly #responses: ResponseKind[] = [];
  readonly #idleTimeoutMs: number;
  #lastMessageAtMs: number;
  tokenExpiresAtMs: number;
  /** The deadline for the pod to be assigned. Infinity once it is. */
  assignmentDueAtMs: number;
  /** When to ask the sidecar to renew its certificate. Infinity if that is not scheduled. */
  certificateWantedAtMs = Infinity;
  /** A certificate request that waits for the pod to be assigned. */
  certificateRequest: Uint8Array | undefined;
  isIssuing = false;
  isReviewing = false;
  /** The sequence number of the last quiesce order that was sent. */
  quiesceSequence = 0n;
  peerAddress: PeerAddress | undefined;
  /** Not yet filtered by the pod's resources, because those may change later. */
  report: Report | undefined;
  reportedAtMs = 0;
  acknowledgement: Acknowledgement | undefined;
  /** By the uid of the Demand. Not yet filtered either. */
  queues: ReadonlyMap<string, PodStatus> | undefined;
  /** Created on first use, because most pods have no replicated queue. */
  sentNotices: WeakSet<TermNotice> | undefined;

  constructor({ stream, identity, hello, nowMs, expiresInMs, idleTimeoutMs }: AttachmentOptions) {
    this.stream = stream;
    this.identity = identity;
    this.sidecarVersion = hello.sidecarVersion;
    this.incarnation = hello.incarnation;
    this.config = new DeltaTracker(hello.configVersion);
    this.peers = new DeltaTracker(hello.peersVersion);
    this.descriptorSets = new Set(hello.descriptorSets);
    this.peerAddress = hello.peerAddress;
    this.#idleTimeoutMs = idleTimeoutMs;
    this.#lastMessageAtMs = nowMs;
    this.tokenExpiresAtMs = nowMs + expiresInMs;
    this.assignmentDueAtMs = nowMs + controlLimits.assignmentTimeoutMs;
  }

  /** Records that a message has arrived. */
  messageReceived(nowMs: number): void {
    this.#lastMessageAtMs = nowMs;
  }

  /** When the stream times out unless a message arrives. */
  get idleDeadlineMs(): number {
    return this.#lastMessageAtMs + this.#idleTimeoutMs;
  }

  nextDeadlineMs(): number {
    return Math.min(
      this.tokenExpiresAtMs,
      this.idleDeadlineMs,
      this.assignmentDueAtMs,
      this.certificateWantedAtMs,
    );
  }

  /**
   * Queues a response.
   * @returns false if the queue is full, because the sidecar does not read.
   */
  push(response: ResponseKind): boolean {
    if (this.#responses.length >= controlLimits.maxQueuedResponses) return false;
    this.#responses.push(response);
    return true;
  }

  /** Removes and returns the oldest queued response. */
  shift(): ResponseKind | undefined {
    return this.#responses.shift();
  }
}
