/**
 * The operator's side of the control stream protocol, without IO.
 *
 * Each sidecar needs its resources, its peers and a certificate, and the operator needs to know how
 * each sidecar is doing. One bidirectional stream per sidecar carries all of this
 * (`proto/spillway/control/v1/control.proto`). Messages are level-triggered: they describe a state,
 * so a lost stream is repaired by opening a new one. The sidecar's states are described in
 * `sidecar/control/protocol/control-engine.ts`.
 *
 * States of a stream:
 * - authenticating: the server checks the pod's ServiceAccount token with a TokenReview and waits
 *   for Hello. The hub does not know the stream yet. Left by the input `attached`.
 * - attached, pod not assigned: Welcome is sent. Reports and a certificate request are held back.
 *   Left by `assigned`, or by POD_UNKNOWN after 10 s.
 * - attached, pod assigned: messages flow in both directions.
 * - ended: the sidecar disconnected, or the hub sent a refusal because the token expired, the
 *   sidecar was silent for three report intervals, it broke a limit, its pod was deleted, a newer
 *   stream of the pod arrived, or this operator stopped leading.
 *
 * Authentication. The identity of a sidecar comes only from its reviewed token. Before that token
 * expires, the sidecar sends a fresh one on the same stream.
 *
 * Certificates. The sidecar generates a key and sends a signing request. The name and roles in the
 * certificate come from the pod's assignment. The hub asks for a renewal when the roles or the
 * signing CA change.
 *
 * Snapshots and deltas. The configuration and the peers are two versioned sets. Hello names the
 * version of each that the sidecar has cached. The hub sends nothing if the digest is current, a
 * delta if it remembers that digest, and a full snapshot otherwise. Digests depend only on content,
 * so a stream can resume at another operator. A message is built only when the stream can accept
 * one (`take`): a slow sidecar gets one large delta, and no backlog grows in memory.
 *
 * Reports. The sidecar acknowledges each configuration that it has applied. It sends a report at a
 * fixed interval, which also serves as its heartbeat, and sooner after an important change.
 *
 * Quiescing. Before the controller removes replicas, it asks pods to stop taking items for some
 * capabilities. The sidecar confirms which of them are idle. An order has a sequence number and a
 * TTL. A confirmation counts only for the current order and on the current stream.
 *
 * Leadership. Only the leader accepts streams. A follower refuses with NOT_LEADER and the leader's
 * address, if it knows it. An operator that shuts down ends its streams with STOPPING.
 *
 * Invariants:
 * - A pod has at most one stream.
 * - A sidecar receives, and may report on, only the resources of its own pod's assignment.
 * - Version numbers only increase on a stream, starting from those in Hello.
 *
 * Failures:
 * - The operator fails: sidecars keep working with their cached configuration, and reconnect with
 *   jitter. A quiesce order expires by its TTL. The new leader learns peer addresses as sidecars
 *   return, so for `settlePeersMs` it sends no peers to a sidecar whose cached set it does not
 *   know. Otherwise it would remove peers that have not reconnected yet.
 * - A sidecar fails: its last report and its peer address are retained until the pod is deleted.
 *   After a restart it attaches with a new incarnation, and the old report shows how many items
 *   were lost.
 * - The API server fails: open streams continue until their tokens expire. New streams need a token
 *   whose review is cached.
 */
import { create } from "@bufbuild/protobuf";
import { EndedNodesSchema, type Refusal } from "../../proto/gen/spillway/control/v1/control_pb.ts";
import { CertificateDesk } from "./certificate-desk.ts";
import { checkHello } from "./check-message.ts";
import { controlLimits } from "./control-limits.ts";
import { type GenerationLag, generationLag } from "./generation-lag.ts";
import type { HubEffect, HubInput, StreamId } from "./hub-messages.ts";
import { type HubOptions, type ResolvedHubOptions, resolveHubOptions } from "./hub-options.ts";
import { notLeader, stopping } from "./lead-refusals.ts";
import { invalid } from "./message-refusals.ts";
import {
  otherPod,
  podDeleted,
  podUnknown,
  replaced,
  silent,
  tokenExpired,
  tooManyAttaches,
  tooManyStreams,
} from "./stream-refusals.ts";
import { PeerDirectory } from "./peer-directory.ts";
import type { NamespaceTrust, PodAssignment } from "./pod-assignment.ts";
import { isIdentityOf } from "./pod-identity.ts";
import { PodRecord } from "./pod-record.ts";
import { QuiesceDesk } from "./quiesce-desk.ts";
import { nextAnswer, welcome } from "./session-answer.ts";
import { SessionBook } from "./session-book.ts";
import { SessionIntake } from "./session-intake.ts";
import { type Answer, Session } from "./session.ts";
import type { SidecarState } from "./sidecar-state.ts";

type Input<T extends HubInput["type"]> = Extract<HubInput, { type: T }>;

/** This operator's role. It is `following` until the first election result. */
type Lead =
  | { readonly type: "leading" }
  | { readonly type: "following"; readonly leaderAddress: string | undefined }
  | { readonly type: "stopping" };

export class ControlHub {
  readonly #options: ResolvedHubOptions;
  readonly #pods = new Map<string, PodRecord>();
  readonly #book: SessionBook;
  readonly #desk: CertificateDesk;
  readonly #intake: SessionIntake;
  readonly #orders: QuiesceDesk;
  readonly #directory = new PeerDirectory();
  /** Cached trust, for the namespaces that have pods. */
  readonly #trust = new Map<string, NamespaceTrust>();
  #lead: Lead = { type: "following", leaderAddress: undefined };
  /** When the batched peer changes are published. Infinity if there are none. */
  #refreshAtMs = Infinity;
  /** When the settling period of a new leader ends. Infinity if none is running. */
  #settledAtMs = Infinity;

  /** @throws {ControlError} `OPTION_INVALID`. */
  constructor(options: HubOptions) {
    this.#options = resolveHubOptions(options);
    this.#book = new SessionBook((session, nowMs) => {
      this.#gone(session, nowMs);
    });
    this.#desk = new CertificateDesk(this.#book);
    this.#orders = new QuiesceDesk(this.#book, this.#options.firstSequence);
    this.#intake = new SessionIntake({
      book: this.#book,
      desk: this.#desk,
      recordOf: (podUid) => this.#pods.get(podUid),
      onSaid: (record, nowMs) => {
        this.#said(record, nowMs);
      },
    });
  }

  /** The number of attached streams. */
  get streamCount(): number {
    return this.#book.size;
  }

  /** The state of a pod's sidecar, or undefined if the pod is not assigned. */
  sidecar(podUid: string): SidecarState | undefined {
    return this.#pods.get(podUid)?.state;
  }

  /** The IP addresses of a pod. Empty if the pod is not assigned. */
  addressesOf(podUid: string): readonly string[] {
    return this.#pods.get(podUid)?.assignment.pod.ips ?? [];
  }

  /** The sidecar states of all assigned pods. */
  *sidecars(): Generator<SidecarState> {
    for (const { state } of this.#pods.values()) yield state;
  }

  /** How far the attached sidecars lag behind their configuration. Walks all their resources. */
  lag(): GenerationLag {
    return generationLag(this.#pods.values());
  }

  /** The refusal that every new stream would get now, or undefined if streams are accepted. */
  refusesAll(): Refusal | undefined {
    if (this.#lead.type === "stopping") return stopping(this.#book.size);
    return this.#lead.type === "following" ? notLeader(this.#lead.leaderAddress) : undefined;
  }

  handle(input: HubInput, nowMs: number): HubEffect[] {
    this.#dispatch(input, nowMs);
    return this.#book.takeEffects();
  }

  /**
   * Builds the next message of a stream and counts it as sent. Call it whenever the stream can
   * accept a message, until it returns undefined.
   */
  take(stream: StreamId, nowMs: number): Answer | undefined {
    const session = this.#book.get(stream);
    if (session === undefined) return undefined;
    const { podUid } = session.identity;
    return nextAnswer(session, {
      record: this.#pods.get(podUid),
      peers: this.#directory.peersOf(podUid),
      isSettled: this.#settledAtMs === Infinity,
      nowMs,
    });
  }

  /** When to call `advance`. Infinity if nothing is scheduled. */
  nextDeadlineMs(): number {
    return Math.min(
      this.#refreshAtMs,
      this.#settledAtMs,
      this.#orders.nextDeadlineMs(),
      this.#book.nextDeadlineMs(),
    );
  }

  /**
   * Handles the deadlines that have passed. Extra calls are harmless. Walks all streams if one of
   * them may be due.
   */
  advance(nowMs: number): HubEffect[] {
    if (this.#refreshAtMs <= nowMs) this.#refreshPeers();
    if (this.#settledAtMs <= nowMs) {
      this.#settledAtMs = Infinity;
      for (const session of this.#book.all()) this.#book.wake(session);
    }
    this.#orders.expire(nowMs);
    for (const session of this.#book.due(nowMs)) this.#due(session, nowMs);
    return this.#book.takeEffects();
  }

  #dispatch(input: HubInput, nowMs: number): void {
    switch (input.type) {
      case "attached":
        return this.#attached(input, nowMs);
      case "message":
        return this.#intake.take(input.stream, input.request, nowMs);
      case "detached":
        return this.#book.forget(this.#book.get(input.stream), nowMs);
      case "authenticated":
        return this.#intake.authenticated(input, nowMs);
      case "notAuthenticated":
        return this.#intake.notAuthenticated(input, nowMs);
      case "issued":
        return this.#desk.issued(input, nowMs);
      case "assigned":
        return this.#assigned(input.assignment, nowMs);
      case "released":
        return this.#released(input.podUid, nowMs);
      case "quiesce":
        return this.#orders.order(this.#pods.get(input.podUid), input, nowMs);
      case "nodesEnded":
        return this.#nodesEnded(input, nowMs);
      case "trustChanged":
        return this.#trustChanged();
      case "signerChanged":
        return this.#desk.wantAll(nowMs);
      default:
        return this.#leadChanged(input, nowMs);
    }
  }

  #attached(input: Input<"attached">, nowMs: number): void {
    const { stream, identity, hello, expiresInMs } = input;
    const refused = this.#refuses(input, nowMs);
    if (refused !== undefined) {
      this.#book.push({ type: "end", stream, refusal: refused });
      return;
    }
    this.#book.end(this.#book.ofPod(identity.podUid), replaced(), nowMs);
    const silentMs = this.#silentMs();
    const session = new Session({ stream, identity, hello, nowMs, expiresInMs, silentMs });
    session.push(welcome(session, this.#options, expiresInMs));
    const record = this.#pods.get(identity.podUid);
    if (record !== undefined) this.#known(session, record, nowMs);
    this.#book.add(session);
    this.#book.wake(session);
  }

  #refuses({ identity, hello }: Input<"attached">, nowMs: number): Refusal | undefined {
    const refusesAll = this.refusesAll();
    if (refusesAll !== undefined) return refusesAll;
    const problem = checkHello(hello);
    if (problem !== undefined) return invalid("hello", problem);
    const record = this.#pods.get(identity.podUid);
    const pod = record?.assignment.pod;
    if (pod !== undefined && !isIdentityOf(identity, pod)) return otherPod();
    const turn = record?.attaches.take(nowMs);
    if (turn?.ok === false) return tooManyAttaches(turn.retryAfterMs);
    const { maxStreams } = this.#options;
    const isNew = this.#book.ofPod(identity.podUid) === undefined;
    return isNew && this.#book.size >= maxStreams ? tooManyStreams(maxStreams) : undefined;
  }

  /**
   * Joins a stream with its pod's record, whichever came first, and processes what the sidecar has
   * sent so far.
   */
  #known(session: Session, record: PodRecord, nowMs: number): void {
    session.assignmentDueAtMs = Infinity;
    this.#setRoutes(record);
    record.attached(session, nowMs);
    record.listen(session, nowMs);
    this.#said(record, nowMs);
    this.#desk.issue(session, record, nowMs);
  }

  #assigned(assignment: PodAssignment, nowMs: number): void {
    const { pod } = assignment;
    const trust = this.#trustOf(pod.namespace);
    const known = this.#pods.get(pod.uid);
    const rolesBefore = known?.assignment.pod.roles;
    const record = known ?? new PodRecord(assignment, trust, nowMs);
    known?.assign(assignment, trust);
    this.#pods.set(pod.uid, record);
    this.#hostChanged(record, nowMs);
    const session = this.#book.ofPod(pod.uid);
    if (session === undefined) return;
    if (!isIdentityOf(session.identity, pod)) return this.#book.end(session, otherPod(), nowMs);
    if (known === undefined) this.#known(session, record, nowMs);
    else {
      this.#setRoutes(record);
      record.listen(session, nowMs);
    }
    if (rolesBefore !== undefined && rolesBefore.join(" ") !== pod.roles.join(" ")) {
      this.#desk.want(session, nowMs);
    }
    this.#book.wake(session);
  }

  /** Called only for attached pods: thousands of others may have hundreds of routes each. */
  #setRoutes({ assignment: { pod, demands, capabilities, tiers } }: PodRecord): void {
    const routes = [...demands, ...capabilities, ...tiers].flatMap(({ route }) => route ?? []);
    this.#directory.setRoutes(pod, new Set(routes));
  }

  #released(podUid: string, nowMs: number): void {
    this.#orders.forget(this.#pods.get(podUid));
    this.#pods.delete(podUid);
    this.#directory.delete(podUid);
    this.#peersChanged(nowMs);
    this.#book.end(this.#book.ofPod(podUid), podDeleted(), nowMs);
  }

  #nodesEnded({ podUid, nodeIds, terminated }: Input<"nodesEnded">, nowMs: number): void {
    const session = this.#book.ofPod(podUid);
    if (session === undefined) return;
    const value = create(EndedNodesSchema, {
      nodeIds: [...nodeIds],
      terminatedNodeIds: [...terminated],
    });
    this.#book.answer(session, { case: "endedNodes", value }, nowMs);
  }

  #trustChanged(): void {
    this.#trust.clear();
    for (const record of this.#pods.values()) {
      const { uid, namespace } = record.assignment.pod;
      const session = this.#book.ofPod(uid);
      const changed = record.trust(this.#trustOf(namespace));
      if (changed && session !== undefined) this.#book.wake(session);
    }
  }

  #trustOf(namespace: string): NamespaceTrust {
    const trust = this.#trust.get(namespace) ?? this.#options.trustOf(namespace);
    this.#trust.set(namespace, trust);
    return trust;
  }

  #leadChanged(input: Input<"leading" | "following" | "stopping">, nowMs: number): void {
    const wasLeading = this.#lead.type === "leading";
    this.#lead = input;
    const refused = this.refusesAll();
    if (refused === undefined) {
      if (!wasLeading) this.#settledAtMs = nowMs + this.#options.settlePeersMs;
      return;
    }
    for (const session of this.#book.all()) this.#book.end(session, refused, nowMs);
  }

  #due(session: Session, nowMs: number): void {
    if (session.tokenEndsAtMs <= nowMs) this.#book.end(session, tokenExpired(), nowMs);
    else if (session.silentAtMs <= nowMs) {
      this.#book.end(session, silent(this.#silentMs()), nowMs);
    } else if (session.assignmentDueAtMs <= nowMs) this.#book.end(session, podUnknown(), nowMs);
    else {
      this.#desk.want(session, nowMs);
      this.#book.bound(session);
    }
  }

  #gone({ identity }: Session, nowMs: number): void {
    const record = this.#pods.get(identity.podUid);
    if (record === undefined) return;
    record.detached(nowMs);
    this.#book.push({ type: "changed", podUid: identity.podUid });
  }

  #said(record: PodRecord, nowMs: number): void {
    this.#hostChanged(record, nowMs);
    this.#book.push({ type: "changed", podUid: record.assignment.pod.uid });
  }

  #hostChanged({ assignment, endpoint, state }: PodRecord, nowMs: number): void {
    const { pod } = assignment;
    // An unresolved Demand has a queue only on sidecars that have acknowledged it.
    const demands = assignment.demands.filter(
      ({ uid, descriptorSet }) => descriptorSet !== undefined || state.acknowledged?.has(uid),
    );
    const tiers = assignment.tiers.flatMap(({ route, ...tier }) =>
      route === undefined || tier.uid !== assignment.keepsTier ? [] : [{ ...tier, route }],
    );
    const serves = [...demands, ...tiers];
    const isHost = endpoint !== undefined && serves.length > 0;
    const host = isHost ? { nodeId: pod.uid, ...endpoint, serves } : undefined;
    this.#directory.setHost(pod.uid, host);
    this.#peersChanged(nowMs);
  }

  #peersChanged(nowMs: number): void {
    if (!this.#directory.isStale || this.#refreshAtMs !== Infinity) return;
    this.#refreshAtMs = nowMs + controlLimits.gatherPeersMs;
  }

  #refreshPeers(): void {
    this.#refreshAtMs = Infinity;
    for (const podUid of this.#directory.refresh()) {
      const session = this.#book.ofPod(podUid);
      if (session !== undefined) this.#book.wake(session);
    }
  }

  #silentMs(): number {
    return controlLimits.silentIntervals * this.#options.reportIntervalMs;
  }
}
