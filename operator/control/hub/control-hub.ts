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
 * Quiescing. Before the controller removes replicas, it asks pods to stop taking jobs for some
 * capabilities. The sidecar confirms which of them are idle. An order has a sequence number and a
 * TTL. A confirmation counts only for the current order and on the current stream.
 *
 * Terms. A sidecar reports its state in its replicated queues whenever that changes. The controller
 * decides and stores each term (`operator/controller/terms/term-loop.ts`). The hub then sends it to
 * the pods of the Demand, and marks the primary in the peers of all workers. Only the members of
 * the term also get the list of pods.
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
 *   return. So a sidecar keeps its cached peers until each pod that may be among them has attached
 *   or ended (awaited-peers.ts), and at least for `settlePeersMs`. Changes of known peers cannot
 *   wait, because a rollout may replace a majority of a tier's relief pods in that time.
 * - A sidecar fails: its last report and its peer address are retained until the pod is deleted.
 *   After a restart it attaches with a new incarnation, and the old report shows how many jobs
 *   were lost.
 * - The API server fails: open streams continue until their tokens expire. New streams need a token
 *   whose review is cached.
 */
import { isDeepStrictEqual } from "node:util";
import { type Refusal, RefusalCode } from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import { isSameMember } from "../../../sidecar/terms/queue-term.ts";
import { briefNotice } from "../../../sidecar/terms/term-authority.ts";
import { noticeToMessage } from "../../../sidecar/terms/term-messages.ts";
import { AwaitedPeers, mayBePeer } from "./awaited-peers.ts";
import { CertificateIssuer } from "./certificate-issuer.ts";
import { checkHello } from "./check-message.ts";
import { controlLimits } from "../control-limits.ts";
import type { HubEffect, HubInput, StreamId } from "./hub-messages.ts";
import { type HubOptions, type ResolvedHubOptions, resolveHubOptions } from "./hub-options.ts";
import { invalidMessage } from "../message-refusals.ts";
import {
  otherPod,
  podDeleted,
  podUnknown,
  replaced,
  idleTimeout,
  tokenExpired,
  tooManyAttaches,
  tooManyStreams,
} from "../stream-refusals.ts";
import { PeerDirectory } from "../config/peer-directory.ts";
import type { NamespaceTrust, PodAssignment } from "../config/pod-assignment.ts";
import { isIdentityOf } from "../identity/pod-identity.ts";
import { PodRecord } from "./pod-record.ts";
import { QuiesceTracker } from "./quiesce-tracker.ts";
import { nextResponse, type Notices, welcome } from "./next-response.ts";
import { AttachmentRegistry } from "./attachment-registry.ts";
import { RequestHandler } from "./request-handler.ts";
import { type ResponseKind, Attachment } from "./attachment.ts";
import type { SidecarState } from "./sidecar-state.ts";
import { refusal } from "../refusal.ts";

type Input<T extends HubInput["type"]> = Extract<HubInput, { type: T }>;

/** This operator's role. It is `following` until the first election result. */
type Role =
  | { readonly type: "leading" }
  | { readonly type: "following"; readonly leaderAddress: string | undefined }
  | { readonly type: "stopping" };

export class ControlHub {
  readonly #options: ResolvedHubOptions;
  readonly #pods = new Map<string, PodRecord>();
  readonly #registry: AttachmentRegistry;
  readonly #issuer: CertificateIssuer;
  readonly #requests: RequestHandler;
  readonly #quiesceOrders: QuiesceTracker;
  readonly #directory = new PeerDirectory();
  readonly #awaited = new AwaitedPeers();
  /** The terms of replicated queues, by the uid of the Demand. */
  readonly #notices = new Map<string, Notices>();
  /** Cached trust, for the namespaces that have pods. */
  readonly #trust = new Map<string, NamespaceTrust>();
  #role: Role = { type: "following", leaderAddress: undefined };
  /** When the batched peer changes are published. Infinity if there are none. */
  #refreshAtMs = Infinity;
  /** When the settling period of a new leader ends. Infinity if none is running. */
  #settledAtMs = Infinity;

  /** @throws {ControlError} `OPTION_INVALID`. */
  constructor(options: HubOptions) {
    this.#options = resolveHubOptions(options);
    this.#registry = new AttachmentRegistry((attachment, nowMs) => {
      this.#onDetached(attachment, nowMs);
    });
    this.#issuer = new CertificateIssuer(this.#registry);
    this.#quiesceOrders = new QuiesceTracker(this.#registry, this.#options.firstSequence);
    this.#requests = new RequestHandler({
      registry: this.#registry,
      issuer: this.#issuer,
      recordOf: (podUid) => this.#pods.get(podUid),
      onRecordUpdated: (record, nowMs) => {
        this.#onRecordUpdated(record, nowMs);
      },
    });
  }

  /** The number of attached streams. */
  get streamCount(): number {
    return this.#registry.size;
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
  refusalForAll(): Refusal | undefined {
    if (this.#role.type === "stopping") return stopping(this.#registry.size);
    return this.#role.type === "following" ? notLeader(this.#role.leaderAddress) : undefined;
  }

  handle(input: HubInput, nowMs: number): HubEffect[] {
    this.#dispatch(input, nowMs);
    return this.#registry.takeEffects();
  }

  /**
   * Builds the next message of a stream and counts it as sent. Call it whenever the stream can
   * accept a message, until it returns undefined.
   */
  take(stream: StreamId, nowMs: number): ResponseKind | undefined {
    const attachment = this.#registry.get(stream);
    if (attachment === undefined) return undefined;
    const { podUid, namespace } = attachment.identity;
    return nextResponse(attachment, {
      record: this.#pods.get(podUid),
      peers: this.#directory.peersOf(podUid),
      notices: this.#notices,
      isSettled: this.#settledAtMs === Infinity && !this.#awaited.has(namespace),
      nowMs,
    });
  }

  /** When to call `advance`. Infinity if nothing is scheduled. */
  nextDeadlineMs(): number {
    return Math.min(
      this.#refreshAtMs,
      this.#settledAtMs,
      this.#quiesceOrders.nextDeadlineMs(),
      this.#registry.nextDeadlineMs(),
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
      for (const attachment of this.#registry.all()) this.#registry.wake(attachment);
    }
    this.#quiesceOrders.expire(nowMs);
    for (const attachment of this.#registry.due(nowMs)) this.#onDeadline(attachment, nowMs);
    return this.#registry.takeEffects();
  }

  #dispatch(input: HubInput, nowMs: number): void {
    switch (input.type) {
      case "attached":
        return this.#attached(input, nowMs);
      case "message":
        return this.#requests.handle(input.stream, input.request, nowMs);
      case "detached":
        return this.#registry.remove(this.#registry.get(input.stream), nowMs);
      case "authenticated":
        return this.#requests.authenticated(input, nowMs);
      case "notAuthenticated":
        return this.#requests.notAuthenticated(input, nowMs);
      case "issued":
        return this.#issuer.issued(input, nowMs);
      case "assigned":
        return this.#assigned(input.assignment, nowMs);
      case "released":
        return this.#released(input.podUid, nowMs);
      case "quiesce":
        return this.#quiesceOrders.order(this.#pods.get(input.podUid), input, nowMs);
      case "term":
        return this.#termChanged(input, nowMs);
      case "trustChanged":
        return this.#trustChanged();
      case "signerChanged":
        return this.#issuer.requestRenewalFromAll(nowMs);
      default:
        return this.#roleChanged(input, nowMs);
    }
  }

  #attached(input: Input<"attached">, nowMs: number): void {
    const { stream, identity, hello, expiresInMs } = input;
    const refused = this.#refusalFor(input, nowMs);
    if (refused !== undefined) {
      this.#registry.push({ type: "end", stream, refusal: refused });
      return;
    }
    this.#registry.end(this.#registry.ofPod(identity.podUid), replaced(), nowMs);
    const idleTimeoutMs = this.#idleTimeoutMs();
    const attachment = new Attachment({
      stream,
      identity,
      hello,
      nowMs,
      expiresInMs,
      idleTimeoutMs,
    });
    attachment.push(welcome(attachment, this.#options, expiresInMs));
    const record = this.#pods.get(identity.podUid);
    if (record !== undefined) this.#bindToPod(attachment, record, nowMs);
    this.#registry.add(attachment);
    this.#registry.wake(attachment);
  }

  #refusalFor({ identity, hello }: Input<"attached">, nowMs: number): Refusal | undefined {
    const refusalForAll = this.refusalForAll();
    if (refusalForAll !== undefined) return refusalForAll;
    const problem = checkHello(hello);
    if (problem !== undefined) return invalidMessage("hello", problem);
    const record = this.#pods.get(identity.podUid);
    const pod = record?.assignment.pod;
    if (pod !== undefined && !isIdentityOf(identity, pod)) return otherPod();
    const permit = record?.attaches.take(nowMs);
    if (permit?.ok === false) return tooManyAttaches(permit.retryAfterMs);
    const { maxStreams } = this.#options;
    const isNew = this.#registry.ofPod(identity.podUid) === undefined;
    return isNew && this.#registry.size >= maxStreams ? tooManyStreams(maxStreams) : undefined;
  }

  /**
   * Joins a stream with its pod's record, whichever came first, and processes what the sidecar has
   * sent so far.
   */
  #bindToPod(attachment: Attachment, record: PodRecord, nowMs: number): void {
    attachment.assignmentDueAtMs = Infinity;
    this.#setRoutes(record);
    record.attached(attachment, nowMs);
    record.updateFrom(attachment, nowMs);
    this.#onRecordUpdated(record, nowMs);
    this.#issuer.issue(attachment, record, nowMs);
  }

  #assigned(assignment: PodAssignment, nowMs: number): void {
    const { pod } = assignment;
    const trust = this.#trustOf(pod.namespace);
    const existing = this.#pods.get(pod.uid);
    const rolesBefore = existing?.assignment.pod.roles;
    const record = existing ?? new PodRecord(assignment, trust, nowMs);
    existing?.assign(assignment, trust);
    this.#pods.set(pod.uid, record);
    this.#updateDirectory(record, nowMs);
    const attachment = this.#registry.ofPod(pod.uid);
    if (attachment === undefined) return;
    if (!isIdentityOf(attachment.identity, pod))
      return this.#registry.end(attachment, otherPod(), nowMs);
    if (existing === undefined) this.#bindToPod(attachment, record, nowMs);
    else {
      this.#setRoutes(record);
      record.updateFrom(attachment, nowMs);
    }
    if (rolesBefore !== undefined && rolesBefore.join(" ") !== pod.roles.join(" ")) {
      this.#issuer.requestRenewal(attachment, nowMs);
    }
    this.#registry.wake(attachment);
  }

  /** Called only for attached pods: thousands of others may have hundreds of routes each. */
  #setRoutes({ assignment: { pod, demands, capabilities, tiers } }: PodRecord): void {
    const routes = [...demands, ...capabilities, ...tiers].flatMap(({ route }) => route ?? []);
    this.#directory.setRoutes(pod, new Set(routes));
  }

  #released(podUid: string, nowMs: number): void {
    const record = this.#pods.get(podUid);
    this.#quiesceOrders.forget(record);
    if (record !== undefined) this.#setAwaited(record.assignment.pod, false);
    this.#pods.delete(podUid);
    this.#directory.delete(podUid);
    this.#peersChanged(nowMs);
    this.#registry.end(this.#registry.ofPod(podUid), podDeleted(), nowMs);
  }

  #termChanged({ demandUid, notice, podUids }: Input<"term">, nowMs: number): void {
    const before = this.#notices.get(demandUid)?.brief;
    const brief = notice && noticeToMessage(demandUid, briefNotice(notice));
    const isSame = before !== undefined && isDeepStrictEqual(before, brief);
    if (notice === undefined || brief === undefined) this.#notices.delete(demandUid);
    else {
      const full = noticeToMessage(demandUid, notice);
      this.#notices.set(demandUid, { full, brief: isSame ? before : brief });
    }
    for (const nodeId of [before?.term?.primary?.nodeId, notice?.term.primary.nodeId]) {
      const record = this.#pods.get(nodeId ?? "");
      if (record !== undefined) this.#updateDirectory(record, nowMs);
    }
    for (const podUid of isSame ? before.pods.map(({ nodeId }) => nodeId) : podUids) {
      const attachment = this.#registry.ofPod(podUid);
      if (attachment !== undefined) this.#registry.wake(attachment);
    }
  }

  #trustChanged(): void {
    this.#trust.clear();
    for (const record of this.#pods.values()) {
      const { uid, namespace } = record.assignment.pod;
      const attachment = this.#registry.ofPod(uid);
      const changed = record.trust(this.#trustOf(namespace));
      if (changed && attachment !== undefined) this.#registry.wake(attachment);
    }
  }

  #trustOf(namespace: string): NamespaceTrust {
    const trust = this.#trust.get(namespace) ?? this.#options.trustOf(namespace);
    this.#trust.set(namespace, trust);
    return trust;
  }

  #roleChanged(input: Input<"leading" | "following" | "stopping">, nowMs: number): void {
    const wasLeading = this.#role.type === "leading";
    this.#role = input;
    const refused = this.refusalForAll();
    if (refused === undefined) {
      if (!wasLeading) this.#settledAtMs = nowMs + this.#options.settlePeersMs;
      return;
    }
    for (const attachment of this.#registry.all()) this.#registry.end(attachment, refused, nowMs);
  }

  #onDeadline(attachment: Attachment, nowMs: number): void {
    if (attachment.tokenExpiresAtMs <= nowMs) this.#registry.end(attachment, tokenExpired(), nowMs);
    else if (attachment.idleDeadlineMs <= nowMs) {
      this.#registry.end(attachment, idleTimeout(this.#idleTimeoutMs()), nowMs);
    } else if (attachment.assignmentDueAtMs <= nowMs)
      this.#registry.end(attachment, podUnknown(), nowMs);
    else {
      this.#issuer.requestRenewal(attachment, nowMs);
      this.#registry.trackDeadline(attachment);
    }
  }

  #onDetached({ identity }: Attachment, nowMs: number): void {
    const record = this.#pods.get(identity.podUid);
    if (record === undefined) return;
    record.detached(nowMs);
    this.#registry.push({ type: "changed", podUid: identity.podUid });
  }

  #onRecordUpdated(record: PodRecord, nowMs: number): void {
    this.#updateDirectory(record, nowMs);
    this.#registry.push({ type: "changed", podUid: record.assignment.pod.uid });
  }

  #updateDirectory({ assignment, endpoint, state }: PodRecord, nowMs: number): void {
    const { pod } = assignment;
    // An unresolved Demand has a queue only on sidecars that have acknowledged it.
    const demands = assignment.demands.filter(
      ({ uid, descriptorSet }) => descriptorSet !== undefined || state.acknowledged?.has(uid),
    );
    const tiers = assignment.tiers.flatMap(({ route, ...tier }) =>
      route === undefined || tier.uid !== assignment.servedTierUid ? [] : [{ ...tier, route }],
    );
    const queues = demands.map((demand) => {
      const term = demand.isInDatabase
        ? state.queues?.get(demand.uid)?.report.term
        : this.#notices.get(demand.uid)?.full.term;
      const self = { nodeId: pod.uid, incarnation: Number(endpoint?.incarnation) };
      return term && isSameMember(term.primary, self) ? { ...demand, primaryOf: term } : demand;
    });
    const serves = [...queues, ...tiers];
    const isServing = endpoint !== undefined && serves.length > 0;
    const server = isServing ? { nodeId: pod.uid, ...endpoint, serves } : undefined;
    this.#directory.setServer(pod.uid, server);
    this.#peersChanged(nowMs);
    this.#setAwaited(pod, endpoint === undefined && mayBePeer(assignment));
  }

  #setAwaited(pod: PodAssignment["pod"], isAwaited: boolean): void {
    if (!this.#awaited.set(pod, isAwaited)) return;
    for (const podUid of this.#directory.podsIn(pod.namespace)) {
      const attachment = this.#registry.ofPod(podUid);
      if (attachment !== undefined) this.#registry.wake(attachment);
    }
  }

  #peersChanged(nowMs: number): void {
    if (!this.#directory.isStale || this.#refreshAtMs !== Infinity) return;
    this.#refreshAtMs = nowMs + controlLimits.peersBatchMs;
  }

  #refreshPeers(): void {
    this.#refreshAtMs = Infinity;
    for (const podUid of this.#directory.refresh()) {
      const attachment = this.#registry.ofPod(podUid);
      if (attachment !== undefined) this.#registry.wake(attachment);
    }
  }

  #idleTimeoutMs(): number {
    return controlLimits.idleTimeoutIntervals * this.#options.reportIntervalMs;
  }
}

/** @param leaderAddress `IP:PORT`, or undefined if the leader is not known. */
function notLeader(leaderAddress: string | undefined): Refusal {
  if (leaderAddress === undefined) {
    const message = "This operator is not the leader, and it does not know the leader. Try again.";
    return refusal(RefusalCode.NOT_LEADER, message, { retryAfterMs: 500 });
  }
  const message = `This operator is not the leader. Connect to ${leaderAddress}.`;
  return refusal(RefusalCode.NOT_LEADER, message, { leaderAddress });
}

/**
 * The operator is shutting down. A few sidecars may reconnect at once; many must spread out.
 * @param streams The number of streams that end.
 */
function stopping(streams: number): Refusal {
  const message = "This operator is shutting down. Connect to the new leader.";
  const isFew = streams <= controlLimits.maxImmediateReconnects;
  return refusal(RefusalCode.STOPPING, message, isFew ? {} : { retryAfterMs: 1_000 });
}

/** How far the attached sidecars lag behind their configuration. */
export interface GenerationLag {
  /** Resources whose current generation is not acknowledged, counted once per sidecar. */
  readonly resources: number;
  /** The largest number of generations by which any sidecar lags on any resource. */
  readonly generations: number;
}

/** Walks all records and their resources. */
function generationLag(records: Iterable<PodRecord>): GenerationLag {
  let resources = 0;
  let generations = 0;
  for (const { assignment, state } of records) {
    if (!state.attached) continue;
    for (const { uid, part } of assignment.resources.values()) {
      // A retained resource has no generation to wait for.
      if (part.value.type !== "resource") continue;
      const wanted = part.value.resource.generation;
      const acknowledged = state.acknowledged?.get(uid)?.resource?.generation ?? 0n;
      if (acknowledged >= wanted) continue;
      resources += 1;
      // A resource that was never acknowledged lags by one, however often it was edited.
      generations = Math.max(generations, acknowledged === 0n ? 1 : Number(wanted - acknowledged));
    }
  }
  return { resources, generations };
}
