/** Runs the ControlHub without sockets. The test acts as its sidecars. */
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { ControlHub } from "../../../../operator/control/hub/control-hub.ts";
import type {
  HubEffect,
  HubInput,
  StreamId,
} from "../../../../operator/control/hub/hub-messages.ts";
import type { HubOptions } from "../../../../operator/control/hub/hub-options.ts";
import type { PodAssignment } from "../../../../operator/control/config/pod-assignment.ts";
import type { ResponseKind } from "../../../../operator/control/hub/attachment.ts";
import {
  AttachRequestSchema,
  HelloSchema,
  type Refusal,
} from "../../../../proto/gen/spillway/control/v1/control_pb.ts";
import { testPod, type TestPod } from "./control-rig.ts";

const hourMs = 3_600_000;

/** A hub on a fake clock. The rig records its effects. */
export class HubRig {
  readonly hub: ControlHub;
  nowMs = 1_000;
  bundlePem = "bundle 1";
  readonly refusals = new Map<StreamId, Refusal>();
  readonly effects: HubEffect[] = [];
  #lastStream = 0;

  constructor(options: Partial<HubOptions> = {}) {
    this.hub = new ControlHub({
      clusterId: "c1",
      trustOf: (namespace) => ({
        bundlePem: this.bundlePem,
        announcementKey: Buffer.from(namespace.padEnd(32)),
      }),
      firstSequence: 100n,
      ...options,
    });
  }

  /** A hub that leads. */
  static leading(options: Partial<HubOptions> = {}): HubRig {
    const rig = new HubRig(options);
    rig.handle({ type: "leading" });
    return rig;
  }

  handle(input: HubInput): HubEffect[] {
    return this.#record(this.hub.handle(input, this.nowMs));
  }

  /** Lets time pass, deadline by deadline. */
  elapse(ms: number): void {
    const endMs = this.nowMs + ms;
    for (let at = this.hub.nextDeadlineMs(); at <= endMs; at = this.hub.nextDeadlineMs()) {
      this.nowMs = Math.max(at, this.nowMs);
      this.#record(this.hub.advance(this.nowMs));
    }
    this.nowMs = endMs;
  }

  /** @returns the stream. If it was refused, `refusals` has the reason. */
  attach(
    pod: TestPod,
    hello: MessageInitShape<typeof HelloSchema> = {},
    expiresInMs = hourMs,
  ): StreamId {
    this.#lastStream += 1;
    this.handle({
      type: "attached",
      stream: this.#lastStream,
      identity: {
        namespace: pod.namespace,
        podName: pod.name,
        podUid: pod.uid,
        kubeNode: "kube-1",
      },
      expiresInMs,
      hello: create(HelloSchema, hello),
    });
    return this.#lastStream;
  }

  send(stream: StreamId, kind: MessageInitShape<typeof AttachRequestSchema>["kind"]): HubEffect[] {
    const request = create(AttachRequestSchema, kind === undefined ? {} : { kind });
    return this.handle({ type: "message", stream, request });
  }

  /** Takes all messages that are waiting to be sent on a stream. */
  takeAll(stream: StreamId): ResponseKind[] {
    const all: ResponseKind[] = [];
    for (let next = this.#take(stream); next !== undefined; next = this.#take(stream)) {
      all.push(next);
    }
    return all;
  }

  assign(
    pod: TestPod,
    overrides: Partial<PodAssignment> & {
      ips?: string[];
      roles?: string[];
      hasEnded?: boolean;
    } = {},
  ) {
    const { ips = [], roles = [], hasEnded, ...selecting } = overrides;
    const nothing = { demands: [], capabilities: [], tiers: [], unreadUids: [] };
    const assignment = { pod: { ...pod, ips, roles, hasEnded }, ...nothing, ...selecting };
    this.handle({ type: "assigned", assignment });
    return pod;
  }

  /** Assigns and attaches a pod, and takes all of its initial messages. */
  attached(overrides: Partial<PodAssignment> = {}, pod = testPod()) {
    this.assign(pod, overrides);
    const stream = this.attach(pod);
    this.takeAll(stream);
    return { pod, stream };
  }

  #take(stream: StreamId): ResponseKind | undefined {
    return this.hub.take(stream, this.nowMs);
  }

  #record(effects: HubEffect[]): HubEffect[] {
    this.effects.push(...effects);
    for (const effect of effects) {
      if (effect.type === "end") this.refusals.set(effect.stream, effect.refusal);
    }
    return effects;
  }
}

type Kind = NonNullable<ResponseKind["case"]>;
type ResponseValue<K extends Kind> = Extract<ResponseKind, { case: K }>["value"];

/** @returns the only response of one kind. @throws unless there is exactly one. */
export function only<K extends Kind>(
  responses: readonly ResponseKind[],
  kind: K,
): ResponseValue<K> {
  const found: unknown[] = responses.filter((it) => it.case === kind).map((it) => it.value);
  if (found.length !== 1) throw new Error(`${found.length} of ${kind}`);
  return found[0] as ResponseValue<K>;
}

/** The kinds of the responses, in order. */
export const kinds = (responses: readonly ResponseKind[]) => responses.map((it) => it.case);
