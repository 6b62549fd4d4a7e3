/**
 * A small operator for tests of the sidecar's end of the control stream. It accepts any token of
 * the form "NAMESPACE/NODEID[/…]", issues certificates, and sends the configuration that a test
 * sets. It makes each sidecar the primary of its Demands, without a backup. It records the messages
 * that it receives.
 */
import { createSecureServer, type Http2SecureServer } from "node:http2";
import type { AddressInfo, Socket } from "node:net";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { DurationSchema } from "@bufbuild/protobuf/wkt";
import { Code, ConnectError } from "@connectrpc/connect";
import { connectNodeAdapter } from "@connectrpc/connect-node";
import {
  type AttachRequest,
  type AttachResponse,
  AttachResponseSchema,
  ConfigDeltaSchema,
  ControlService,
  type Peer,
  PeersDeltaSchema,
  type QueueStatuses,
  RefusalCode,
  RefusalSchema,
  type Report,
} from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import type {
  DescriptorSet,
  Resource,
} from "../../../proto/gen/spillway/control/v1/node_config_pb.ts";
import { issueForRequest, issueServer } from "../../../runtime/identity/certificate-for-request.ts";
import { createCa, type IssuedCertificate } from "../../../runtime/identity/certificate.ts";
import { Outbox } from "../../../sidecar/control/outbox.ts";
import { noticeToMessage } from "../../../sidecar/terms/term-messages.ts";

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;

/** The configuration that is sent to a sidecar. */
export interface SidecarConfig {
  readonly resources?: readonly Resource[];
  readonly descriptorSets?: readonly DescriptorSet[];
}

/** How it behaves. */
export interface FakeOperatorOptions {
  /** Life of certificates. @default 1 day */
  readonly validForMs?: number;
  /** When sidecars are to renew. @default 8 h */
  readonly renewAfterMs?: number;
  /** @default 1,000 */
  readonly reportIntervalMs?: number;
  /** The token lifetime that is reported to sidecars. @default 1 h */
  readonly tokenExpiresInMs?: number;
  /** The initial CA, for example that of another fake operator. */
  readonly ca?: IssuedCertificate;
  /** @default 0: a free one */
  readonly port?: number;
}

/** One attached sidecar, or one that was. */
export class AttachedStream {
  readonly nodeId: string;
  readonly namespace: string;
  readonly token: string;
  readonly received: AttachRequest["kind"][] = [];
  readonly out = new Outbox<AttachResponse>(1_000);
  ended = false;
  /** Ends the stream with a refusal. */
  refuse: (refusal: MessageInitShape<typeof RefusalSchema>) => void = () => undefined;

  constructor(token: string) {
    const [namespace = "", nodeId = ""] = token.split("/");
    this.token = token;
    this.namespace = namespace;
    this.nodeId = nodeId;
  }

  send(kind: NonNullable<MessageInitShape<typeof AttachResponseSchema>["kind"]>): void {
    this.out.push(create(AttachResponseSchema, { kind }));
  }

  /** Messages of one kind, oldest first. */
  all<K extends AttachRequest["kind"]["case"]>(kind: K) {
    return this.received.flatMap((each) =>
      each.case === kind
        ? [each.value as Extract<AttachRequest["kind"], { case: K }>["value"]]
        : [],
    );
  }

  /** The last report. */
  get report(): Report | undefined {
    return this.all("report").at(-1);
  }
}

/** The operator. */
export class FakeOperator {
  readonly clusterId = "test";
  /** The bound port. It keeps its value after `stop`. */
  port = 0;
  readonly streams: AttachedStream[] = [];
  /** Certificates issued so far. */
  issued = 0;
  /** The version of the configuration that was last sent to each node. */
  readonly sentVersions = new Map<string, bigint>();
  /** If set, every new stream is refused with this. */
  refusal: MessageInitShape<typeof RefusalSchema> | undefined;
  /** Roles in the certificate of a node. */
  rolesOf: (nodeId: string) => readonly string[] = () => [];
  /** The trust bundle that is sent to sidecars. */
  trustBundlePem: string;
  #ca: IssuedCertificate;
  readonly #options: Required<Omit<FakeOperatorOptions, "ca" | "port">>;
  readonly #server: Http2SecureServer;
  /** The TCP sockets, so that `stop` also closes connections that are still in their handshake. */
  readonly #sockets = new Set<Socket>();
  readonly #config = new Map<string, SidecarConfig>();
  readonly #peers = new Map<string, readonly Peer[]>();
  /** Higher than every version of earlier fakes, as with the real operator. */
  #version = BigInt(Date.now()) * 1_000n;

  private constructor(
    options: FakeOperatorOptions,
    ca: IssuedCertificate,
    server: IssuedCertificate,
  ) {
    this.#options = {
      validForMs: dayMs,
      renewAfterMs: 8 * hourMs,
      reportIntervalMs: 1_000,
      tokenExpiresInMs: hourMs,
      ...options,
    };
    this.#ca = ca;
    this.trustBundlePem = ca.certificatePem;
    this.#server = createSecureServer(
      { cert: server.certificatePem, key: server.privateKeyPem, minVersion: "TLSv1.3" },
      connectNodeAdapter({
        routes: (router) => {
          router.service(ControlService, {
            attach: (requests, context) => this.#attach(requests, context.requestHeader),
          });
        },
      }),
    );
    this.#server.on("connection", (socket: Socket) => {
      this.#sockets.add(socket);
      socket.on("close", () => this.#sockets.delete(socket));
    });
    this.#server.on("session", (session) => {
      session.on("error", () => undefined);
    });
  }

  static async start(options: FakeOperatorOptions = {}): Promise<FakeOperator> {
    const validity = { nowMs: Date.now(), validForMs: dayMs };
    const ca = options.ca ?? (await createCa({ clusterId: "test", ...validity }));
    const server = await issueServer(ca, {
      dnsNames: ["control.spillway.dev"],
      ...validity,
    });
    const operator = new FakeOperator(options, ca, server);
    await new Promise<void>((resolve) => {
      operator.#server.listen(options.port ?? 0, "127.0.0.1", resolve);
    });
    operator.port = (operator.#server.address() as AddressInfo).port;
    return operator;
  }

  get ca(): IssuedCertificate {
    return this.#ca;
  }

  get address(): string {
    return `127.0.0.1:${String(this.port)}`;
  }

  /** The last stream of a node that is open. */
  stream(nodeId: string): AttachedStream | undefined {
    return this.streams.findLast((each) => each.nodeId === nodeId && !each.ended);
  }

  /** Sets and sends the configuration of one node, or of all nodes with "*". */
  setConfig(nodeId: string, config: SidecarConfig): void {
    this.#config.set(nodeId, config);
    for (const stream of this.streams) {
      if (!stream.ended && (nodeId === "*" || stream.nodeId === nodeId)) this.#sendConfig(stream);
    }
  }

  /** Sets and sends the peers of a node. */
  setPeers(nodeId: string, peers: readonly Peer[]): void {
    this.#peers.set(nodeId, peers);
    const stream = this.stream(nodeId);
    if (stream !== undefined) this.#sendPeers(stream);
  }

  /** Signs with a new CA from now on. Both CAs are trusted until `dropOldCa`. */
  async rotateCa(): Promise<void> {
    const validity = { nowMs: Date.now(), validForMs: dayMs };
    this.#ca = await createCa({ clusterId: "test", ...validity });
    this.trustBundlePem += this.#ca.certificatePem;
    for (const stream of this.streams) {
      if (stream.ended) continue;
      this.#sendConfig(stream);
      stream.send({ case: "certificateWanted", value: {} });
    }
  }

  /** Removes all but the current CA from the trust bundle. */
  dropOldCa(): void {
    this.trustBundlePem = this.#ca.certificatePem;
    for (const stream of this.streams) if (!stream.ended) this.#sendConfig(stream);
  }

  /** Closes all connections without notifying the sidecars. */
  async stop(): Promise<void> {
    for (const stream of this.streams) stream.out.close();
    for (const socket of this.#sockets) socket.destroy();
    await new Promise<void>((resolve) => {
      this.#server.close(() => {
        resolve();
      });
    });
  }

  async *#attach(
    requests: AsyncIterable<AttachRequest>,
    headers: Headers,
  ): AsyncGenerator<AttachResponse> {
    if (this.refusal !== undefined) throw refusalError(this.refusal);
    const stream = new AttachedStream((headers.get("authorization") ?? "").replace("Bearer ", ""));
    this.streams.push(stream);
    let refused: ConnectError | undefined;
    stream.refuse = (refusal) => {
      refused = refusalError(refusal);
      stream.out.close();
    };
    void this.#read(stream, requests);
    try {
      yield* stream.out;
      if (refused !== undefined) throw refused;
    } finally {
      stream.ended = true;
    }
  }

  async #read(stream: AttachedStream, requests: AsyncIterable<AttachRequest>): Promise<void> {
    try {
      for await (const { kind } of requests) {
        stream.received.push(kind);
        if (kind.case === "hello") this.#welcome(stream);
        if (kind.case === "queueStatuses") grantFirstTerms(stream, kind.value);
        if (kind.case === "certificateRequest")
          await this.#issueCertificate(stream, kind.value.request);
      }
    } catch {
      // The sidecar has disconnected.
    }
    stream.ended = true;
    stream.out.close();
  }

  #welcome(stream: AttachedStream): void {
    const { namespace, nodeId } = stream;
    const ms = this.#options.reportIntervalMs;
    stream.send({
      case: "welcome",
      value: {
        clusterId: this.clusterId,
        namespace,
        nodeId,
        podName: nodeId,
        reportInterval: durationOf(ms),
        minReportInterval: durationOf(Math.min(50, ms)),
        tokenExpiresIn: durationOf(this.#options.tokenExpiresInMs),
      },
    });
    if (this.#configOf(nodeId) !== undefined) this.#sendConfig(stream);
    if (this.#peers.has(nodeId)) this.#sendPeers(stream);
  }

  #configOf(nodeId: string): SidecarConfig | undefined {
    return this.#config.get(nodeId) ?? this.#config.get("*");
  }

  #sendConfig(stream: AttachedStream): void {
    const config = this.#configOf(stream.nodeId);
    if (config === undefined) return;
    for (const value of config.descriptorSets ?? []) stream.send({ case: "descriptorSet", value });
    const value = create(ConfigDeltaSchema, {
      version: this.#nextVersion(),
      resources: (config.resources ?? []).slice(),
      trustBundle: { pem: this.trustBundlePem },
      announcementKey: new Uint8Array(32).fill(7),
    });
    this.sentVersions.set(stream.nodeId, this.#version);
    stream.send({ case: "configDelta", value });
  }

  #sendPeers(stream: AttachedStream): void {
    const peers = (this.#peers.get(stream.nodeId) ?? []).slice();
    const value = create(PeersDeltaSchema, { version: this.#nextVersion(), peers });
    stream.send({ case: "peersDelta", value });
  }

  #nextVersion() {
    this.#version += 1n;
    return { number: this.#version, digest: new TextEncoder().encode(String(this.#version)) };
  }

  async #issueCertificate(stream: AttachedStream, request: Uint8Array): Promise<void> {
    const { validForMs, renewAfterMs } = this.#options;
    const { namespace, nodeId } = stream;
    const certificatePem = await issueForRequest(this.#ca, request, {
      name: { clusterId: this.clusterId, namespace, nodeId },
      roles: this.rolesOf(nodeId),
      nowMs: Date.now(),
      validForMs,
    });
    this.issued += 1;
    const value = {
      certificatePem,
      validFor: durationOf(validForMs),
      renewAfter: durationOf(renewAfterMs),
    };
    stream.send({ case: "certificate", value });
  }
}

/** Each start of a sidecar begins a new queue, whose id is its incarnation. */
function grantFirstTerms(stream: AttachedStream, { queues }: QueueStatuses): void {
  const incarnation = Number(stream.all("hello")[0]?.incarnation);
  const primary = { nodeId: stream.nodeId, incarnation };
  const term = { number: 1, queueId: incarnation, primary, primarySince: 1, backup: undefined };
  const pod = { ...primary, state: "running", isEligible: true, startedAtMs: 0, host: "" } as const;
  for (const { demandUid } of queues.filter((it) => it.term === undefined)) {
    stream.send({ case: "termNotice", value: noticeToMessage(demandUid, { term, pods: [pod] }) });
  }
}

/** NOT_LEADER, naming where the leader is. */
export function notLeader(leaderAddress: string): MessageInitShape<typeof RefusalSchema> {
  return { code: RefusalCode.NOT_LEADER, message: "another operator leads", leaderAddress };
}

function refusalError(refusal: MessageInitShape<typeof RefusalSchema>): ConnectError {
  const error = new ConnectError("refused", Code.FailedPrecondition);
  error.details.push({ desc: RefusalSchema, value: refusal });
  return error;
}

function durationOf(ms: number) {
  return create(DurationSchema, {
    seconds: BigInt(Math.floor(ms / 1_000)),
    nanos: (ms % 1_000) * 1_000_000,
  });
}
