/** Runs a ControlEngine on a fake clock. The test acts as the operator. */
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import {
  AcknowledgedResourceSchema,
  Applied,
  type AttachRequest,
  AttachResponseSchema,
  ConfigDeltaSchema,
  RefusalSchema,
  ResourceVersionSchema,
} from "../../../../proto/gen/spillway/control/v1/control_pb.ts";
import {
  type ControlEffect,
  type ControlInput,
  ControlEngine,
  type ControlEngineOptions,
  type ResourceKind,
} from "../../../../sidecar/control/protocol/index.ts";
import type { TierState } from "../../../../sidecar/sessions/service/tier-state.ts";
import type { NodeStatus } from "../../../../sidecar/node/ports.ts";
import { nodeStatus } from "./node-status.ts";

type EffectOf<T extends ControlEffect["type"]> = Extract<ControlEffect, { readonly type: T }>;
type OperatorMessage = NonNullable<MessageInitShape<typeof AttachResponseSchema>["kind"]>;

/** An engine whose clock advances only in `elapse`. */
export class ControlEngineRig {
  readonly engine: ControlEngine;
  nowMs = 1_000;
  /** The status that each sample returns. */
  status: NodeStatus = nodeStatus({ demands: [], capabilities: [] });
  /** Every effect since the start. */
  readonly effects: ControlEffect[] = [];

  constructor(options: Partial<ControlEngineOptions> = {}, random = 0.5) {
    this.engine = new ControlEngine(
      {
        sidecarVersion: "1.0.0",
        incarnation: 3,
        stored: {},
        storedIdentity: undefined,
        ...options,
      },
      { next: () => random },
    );
  }

  /** Handles an input. Like the real client, it responds to each `sample` effect at once. */
  handle(input: ControlInput): void {
    this.#record(this.engine.handle(input, this.nowMs));
  }

  /** Lets time pass, stopping at each deadline. */
  elapse(ms: number): void {
    const untilMs = this.nowMs + ms;
    for (;;) {
      const deadlineMs = this.engine.nextDeadlineMs();
      if (deadlineMs > untilMs) break;
      this.nowMs = Math.max(this.nowMs, deadlineMs);
      this.#record(this.engine.advance(this.nowMs));
    }
    this.nowMs = untilMs;
  }

  /** Delivers a message from the operator. */
  receive(kind: OperatorMessage): void {
    this.handle({ type: "received", message: create(AttachResponseSchema, { kind }) });
  }

  welcome(
    overrides: {
      readonly nodeId?: string;
      readonly tokenSeconds?: number;
      readonly kubeNode?: string;
    } = {},
  ): void {
    const { nodeId = "uid-1", tokenSeconds = 3_600, kubeNode = "" } = overrides;
    this.receive({
      case: "welcome",
      value: {
        clusterId: "test",
        namespace: "shop",
        nodeId,
        kubeNode,
        reportInterval: { seconds: 10n },
        minReportInterval: { nanos: 200_000_000 },
        tokenExpiresIn: { seconds: BigInt(tokenSeconds) },
      },
    });
  }

  /** Delivers a complete configuration with this version number. */
  config(number: number, overrides: MessageInitShape<typeof ConfigDeltaSchema> = {}): void {
    const init = { version: version(number), trustBundle: { pem: "CA" }, ...overrides };
    const value = create(ConfigDeltaSchema, init as MessageInitShape<typeof ConfigDeltaSchema>);
    this.receive({ case: "configDelta", value });
  }

  /** Delivers a certificate, and reports that it is in use. */
  issueCertificate(renewSeconds = 28_800): void {
    const renewAfter = { seconds: BigInt(renewSeconds) };
    this.receive({ case: "certificate", value: { certificatePem: "LEAF", renewAfter } });
    this.certificateUsed();
  }

  /** The last `useCertificate` was carried out. */
  certificateUsed(refused?: string): void {
    const { renewAfterMs } = this.last("useCertificate");
    this.handle({ type: "certificateUsed", refused, renewAfterMs });
  }

  /** Reports that the last `configure` has applied all resources, except for their tables. */
  configured(tiers: readonly TierState[] = []): void {
    const { config } = this.last("configure");
    const appliedResources = config.resources.map(({ kind, name, uid, generation }) => ({
      kind: kind as ResourceKind,
      resource: create(ResourceVersionSchema, { uid, generation }),
      name,
    }));
    const acknowledged = appliedResources.map(({ resource }) =>
      create(AcknowledgedResourceSchema, { resource, applied: Applied.ACTIVE }),
    );
    const outcome = { version: config.version, acknowledged, appliedResources, tiers };
    this.handle({ type: "configured", outcome });
  }

  /** Attaches the engine, and gives it a certificate and a configuration. */
  running(overrides: MessageInitShape<typeof ConfigDeltaSchema> = {}): this {
    this.handle({ type: "start" });
    this.welcome();
    this.config(1, overrides);
    this.issueCertificate();
    this.configured();
    return this;
  }

  closeStream(refusal?: MessageInitShape<typeof RefusalSchema>): void {
    this.handle({
      type: "ended",
      reason: "it broke",
      ...(refusal === undefined ? {} : { refusal: create(RefusalSchema, refusal) }),
    });
  }

  all<T extends ControlEffect["type"]>(type: T): EffectOf<T>[] {
    return this.effects.filter((effect): effect is EffectOf<T> => effect.type === type);
  }

  last<T extends ControlEffect["type"]>(type: T): EffectOf<T> {
    const found = this.all(type).at(-1);
    if (found === undefined) throw new Error(`no ${type} yet`);
    return found;
  }

  /** Messages of one kind that were sent. */
  sent<K extends AttachRequest["kind"]["case"]>(kind: K) {
    return this.all("send").flatMap(({ message }) =>
      message.kind.case === kind
        ? [message.kind.value as Extract<AttachRequest["kind"], { case: K }>["value"]]
        : [],
    );
  }

  #record(effects: readonly ControlEffect[]): void {
    this.effects.push(...effects);
    for (const effect of effects) {
      if (effect.type === "sample") this.handle({ type: "sampled", status: this.status });
    }
  }
}

/** A version of this number. */
export function version(number: number) {
  return {
    $typeName: "spillway.control.v1.Version" as const,
    number: BigInt(number),
    digest: new Uint8Array([number]),
  };
}
