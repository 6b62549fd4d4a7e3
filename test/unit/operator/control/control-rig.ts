/** Fakes for tests of the control stream: token reviews, a Secret, pods and resources. */
import { randomUUID } from "node:crypto";
import { createClient, type Client } from "@connectrpc/connect";
import { createConnectTransport, Http2SessionManager } from "@connectrpc/connect-node";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import {
  type DesiredCapability,
  type DesiredDemand,
  desiredCapability,
  desiredDemand,
  type DesiredTier,
  desiredTier,
  noDescriptors,
  type SecretStore,
  type StoredSecret,
  tokenAudience,
  type TokenReviews,
  type TokenReviewStatus,
} from "../../../../operator/control/index.ts";
import { check, schemas } from "../../../../resources/index.ts";
import {
  type AttachRequest,
  AttachRequestSchema,
  type AttachResponse,
  ControlService,
  type HelloSchema,
  type PeersDelta,
  type Refusal,
  RefusalSchema,
} from "../../../../proto/gen/spillway/control/v1/control_pb.ts";
import { ConnectError } from "@connectrpc/connect";
import {
  capabilityManifest,
  demandManifest,
  type Json,
  tierManifest,
} from "../../../support/manifests.ts";

/** A Secret in memory, with the API server's optimistic concurrency. */
export class MemorySecret implements SecretStore {
  stored: StoredSecret | undefined;
  #version = 0;
  /** Runs before a write checks the version. Tests use it to simulate a concurrent writer. */
  beforeWrite: () => Promise<void> = async () => {};

  async read(): Promise<StoredSecret | undefined> {
    return this.stored;
  }

  async write(
    data: Readonly<Record<string, string>>,
    expectedVersion: string | undefined,
  ): Promise<StoredSecret | undefined> {
    await this.beforeWrite();
    if (this.stored?.version !== expectedVersion) return undefined;
    this.#version += 1;
    this.stored = { data, version: this.#version.toString() };
    return this.stored;
  }
}

/** A pod as a token names it. */
export interface TestPod {
  readonly uid: string;
  readonly name: string;
  readonly namespace: string;
}

/** A pod with a fresh uid. */
export function testPod(name = "web-0", namespace = "shop"): TestPod {
  return { uid: randomUUID(), name, namespace };
}

/** A service account token that expires at the given time. Its signature is not valid. */
export function tokenOf(pod: TestPod, expiresAtMs: number): string {
  const part = (value: object): string => Buffer.from(JSON.stringify(value)).toString("base64url");
  const claims = {
    aud: [tokenAudience],
    sub: `system:serviceaccount:${pod.namespace}:default`,
    "kubernetes.io": { namespace: pod.namespace, pod: { name: pod.name, uid: pod.uid } },
    pod,
  };
  return `${part({ alg: "none" })}.${part({ ...claims, exp: Math.floor(expiresAtMs / 1_000) })}.x`;
}

/** The API server's review of a pod's token. */
export function reviewedAs(
  pod: TestPod,
  overrides: Partial<TokenReviewStatus> = {},
): TokenReviewStatus {
  return {
    authenticated: true,
    audiences: [tokenAudience],
    username: `system:serviceaccount:${pod.namespace}:default`,
    extra: {
      "authentication.kubernetes.io/pod-name": [pod.name],
      "authentication.kubernetes.io/pod-uid": [pod.uid],
      "authentication.kubernetes.io/node-name": ["kube-1"],
    },
    ...overrides,
  };
}

/** Accepts every token from `tokenOf` without checking its signature, and counts the reviews. */
export class FakeTokenReviews implements TokenReviews {
  reviewCount = 0;

  async review(token: string): Promise<TokenReviewStatus> {
    this.reviewCount += 1;
    const body = token.split(".")[1] ?? "";
    try {
      const claims = JSON.parse(Buffer.from(body, "base64url").toString()) as { pod: TestPod };
      return reviewedAs(claims.pod);
    } catch {
      return { authenticated: false, audiences: [], username: "", extra: {} };
    }
  }
}

/** The fields of a resource that a test can override. */
export interface ResourceOverrides {
  readonly uid?: string;
  readonly generation?: number;
  readonly namespace?: string;
  readonly name?: string;
  readonly spec?: Json;
  readonly descriptorSet?: { readonly hash: string; readonly content: Uint8Array };
}

const descriptorSet = {
  hash: "2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824",
  content: new TextEncoder().encode("hello"),
};

/** A Demand as pods get it. */
export function testDemand(overrides: ResourceOverrides = {}): DesiredDemand {
  const manifest = demandManifest((it) => Object.assign(it.spec, overrides.spec));
  const checked = check(schemas.Demand, manifest);
  if (!checked.ok) throw new Error(JSON.stringify(checked.refusals));
  return desiredDemand({ ...resourceOf(overrides, "thumbnails"), spec: checked.value.spec });
}

/** A Capability as pods get it. */
export function testCapability(overrides: ResourceOverrides = {}): DesiredCapability {
  const manifest = capabilityManifest((it) => Object.assign(it.spec, overrides.spec));
  const checked = check(schemas.Capability, manifest);
  if (!checked.ok) throw new Error(JSON.stringify(checked.refusals));
  return desiredCapability({ ...resourceOf(overrides, "thumbnailer"), spec: checked.value.spec });
}

/** A SessionTier as pods get it. */
export function testTier(overrides: ResourceOverrides = {}): DesiredTier {
  const manifest = tierManifest((it) => Object.assign(it.spec, overrides.spec));
  const checked = check(schemas.SessionTier, manifest);
  if (!checked.ok) throw new Error(JSON.stringify(checked.refusals));
  const resource = { ...resourceOf(overrides, "carts"), descriptorSet: noDescriptors };
  return desiredTier({ ...resource, spec: checked.value.spec });
}

function resourceOf(overrides: ResourceOverrides, name: string) {
  return {
    uid: overrides.uid ?? randomUUID(),
    generation: overrides.generation ?? 1,
    namespace: overrides.namespace ?? "shop",
    name: overrides.name ?? name,
    descriptorSet: overrides.descriptorSet ?? descriptorSet,
  };
}

type ReceivedKind = NonNullable<AttachResponse["kind"]["case"]>;
type Received<K extends ReceivedKind> = Extract<AttachResponse["kind"], { case: K }>["value"];

/** A minimal sidecar's end of one control stream. */
export class TestSidecar {
  readonly #client: Client<typeof ControlService>;
  readonly #connection: Http2SessionManager;
  readonly #outgoing: AttachRequest["kind"][] = [];
  readonly #abort = new AbortController();
  readonly #counts = new Map<AttachResponse["kind"]["case"], number>();
  readonly #recordsMessages: boolean;
  #resume = (): void => {};
  #closed = false;
  /** All received messages, in order. */
  readonly received: AttachResponse["kind"][] = [];
  /** The node ids of the peers that the operator has sent. */
  readonly peers = new Set<string>();
  /** The refusal that closed the stream. Undefined while it is open, and after a normal close. */
  refusal: Refusal | undefined;
  error: unknown;
  ended = false;

  /** @param options.recordsMessages whether `received` is filled. Default true. */
  constructor(options: {
    readonly port: number;
    readonly caPem: string;
    readonly recordsMessages?: boolean;
    readonly localAddress?: string;
  }) {
    this.#recordsMessages = options.recordsMessages ?? true;
    const baseUrl = `https://127.0.0.1:${options.port.toString()}`;
    const { caPem: ca, localAddress } = options;
    const socketOptions = { ca, servername: "control.spillway.dev", localAddress };
    this.#connection = new Http2SessionManager(baseUrl, {}, socketOptions);
    this.#client = createClient(
      ControlService,
      createConnectTransport({ baseUrl, httpVersion: "2", sessionManager: this.#connection }),
    );
  }

  /** Opens the stream. Incoming messages are recorded in `received`. */
  attach(token: string | undefined, hello: MessageInitShape<typeof HelloSchema> = {}): this {
    this.sendKind({ case: "hello", value: hello });
    const headers: Record<string, string> =
      token === undefined ? {} : { authorization: `Bearer ${token}` };
    void this.#receive(headers);
    return this;
  }

  /** Sends one message. */
  sendKind(kind: MessageInitShape<typeof AttachRequestSchema>["kind"]): void {
    this.#outgoing.push(create(AttachRequestSchema, kind === undefined ? {} : { kind }).kind);
    this.#resume();
  }

  /** How many of one kind came. Cheap. */
  count(kind: AttachResponse["kind"]["case"]): number {
    return this.#counts.get(kind) ?? 0;
  }

  /** Everything of one kind that came. */
  all<K extends ReceivedKind>(kind: K): Received<K>[] {
    const found: unknown[] = this.received.filter((it) => it.case === kind).map((it) => it.value);
    return found as Received<K>[];
  }

  /** Stops sending, which closes the stream normally. */
  halfClose(): void {
    this.#closed = true;
    this.#resume();
  }

  /** Breaks the stream. */
  abort(): void {
    this.#abort.abort();
  }

  /** Closes the connection, as the end of a sidecar's process does. */
  disconnect(): void {
    this.#connection.abort();
  }

  async #receive(headers: Record<string, string>): Promise<void> {
    try {
      const options = { headers, signal: this.#abort.signal };
      for await (const { kind } of this.#client.attach(this.#requests(), options)) {
        if (this.#recordsMessages) this.received.push(kind);
        this.#counts.set(kind.case, this.count(kind.case) + 1);
        if (kind.case === "peersDelta") this.#peersChanged(kind.value);
      }
    } catch (error) {
      this.error = error;
      if (error instanceof ConnectError) [this.refusal] = error.findDetails(RefusalSchema);
    } finally {
      this.ended = true;
      this.#closed = true;
      this.#resume();
    }
  }

  #peersChanged({ base, peers, removed }: PeersDelta): void {
    if (base === undefined) this.peers.clear();
    for (const nodeId of removed) this.peers.delete(nodeId);
    for (const { nodeId } of peers) this.peers.add(nodeId);
  }

  async *#requests(): AsyncGenerator<AttachRequest> {
    for (;;) {
      const kind = this.#outgoing.shift();
      if (kind !== undefined) yield create(AttachRequestSchema, { kind });
      else if (this.#closed) return;
      else await new Promise<void>((resolve) => (this.#resume = resolve));
    }
  }
}
