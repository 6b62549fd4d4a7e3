import { create } from "@bufbuild/protobuf";
import { durationFromMs } from "@bufbuild/protobuf/wkt";
import {
  type Certificate,
  CertificateSchema,
  type Refusal,
  RefusalCode,
} from "../../proto/gen/spillway/control/v1/control_pb.ts";
import type { Clock } from "../../runtime/pure/ports.ts";
import { type Logger, RuntimeError, Scheduler, type Timers } from "../../runtime/index.ts";
import { answerBytes, answerKind } from "./answer-size.ts";
import type { Authority } from "./authority.ts";
import type { ControlHub } from "./control-hub.ts";
import { controlLimits } from "./control-limits.ts";
import type { HubEffect, HubInput, StreamId } from "./hub-messages.ts";
import type { CertificateResult, ControlPlaneHandles } from "./metrics.ts";
import { codeName, refusal } from "./refusal.ts";
import type { Answer } from "./session.ts";
import type { StreamLine } from "./stream-line.ts";
import type { TokenReviewer } from "./token-reviewer.ts";
import { Semaphore } from "../../runtime/semaphore.ts";

export interface HubDriverComponents {
  readonly hub: ControlHub;
  readonly authority: Authority;
  readonly reviewer: TokenReviewer;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly log: Logger;
  readonly metrics: ControlPlaneHandles;
  /** Called after the state of a pod's sidecar has changed. Must not throw or block. */
  readonly onChange: (podUid: string) => void;
}

export interface OpenStream {
  readonly line: StreamLine;
  /** The sidecar's IP address. */
  readonly address: string;
}

/**
 * Runs the hub in real time and performs its effects: wakes and ends streams, reviews tokens,
 * issues certificates and sets timers. It makes no decisions.
 */
export class HubDriver {
  readonly #components: HubDriverComponents;
  readonly #scheduler: Scheduler;
  readonly #streams = new Map<StreamId, OpenStream>();
  readonly #issuing = new Semaphore({ permits: controlLimits.maxIssuing });

  constructor(components: HubDriverComponents) {
    this.#components = components;
    const { clock, hub, timers } = components;
    this.#scheduler = new Scheduler({
      clock,
      timers,
      nextDeadlineMs: () => hub.nextDeadlineMs(),
      onDeadline: (nowMs) => {
        this.#carryOut(hub.advance(nowMs));
      },
    });
  }

  /** Passes an input to the hub and performs the effects. */
  tell(input: HubInput): void {
    const { clock, hub } = this.#components;
    this.#carryOut(hub.handle(input, clock.nowMs()));
    this.#scheduler.arm();
  }

  open(stream: StreamId, opened: OpenStream): void {
    this.#streams.set(stream, opened);
  }

  /** Takes the next message of a stream from the hub, and counts it in the metrics. */
  take(stream: StreamId): Answer | undefined {
    const { clock, hub, metrics } = this.#components;
    const answer = hub.take(stream, clock.nowMs());
    if (answer === undefined) return undefined;
    const kind = answerKind(answer);
    metrics.messages.inc({ kind });
    metrics.messageBytes.inc({ kind }, answerBytes(answer));
    if (answer.case === "refusal") metrics.refusals.inc({ code: codeName(answer.value) });
    return answer;
  }

  close(stream: StreamId): void {
    this.#streams.delete(stream);
    this.tell({ type: "detached", stream });
  }

  /** Cancels the timer. No deadline fires after this. */
  stop(): void {
    this.#scheduler.close();
  }

  #carryOut(effects: readonly HubEffect[]): void {
    for (const effect of effects) this.#effect(effect);
  }

  #effect(effect: HubEffect): void {
    switch (effect.type) {
      case "wake":
        this.#streams.get(effect.stream)?.line.wake();
        return;
      case "end": {
        const { stream, refusal: ended } = effect;
        const fields = { stream, code: codeName(ended), reason: ended.message };
        this.#components.log.debug(fields, "a sidecar disconnected");
        this.#streams.get(stream)?.line.end(ended);
        return;
      }
      case "review":
        void this.#review(effect.stream, effect.token);
        return;
      case "issue":
        void this.#issue(effect);
        return;
      default:
        this.#components.onChange(effect.podUid);
    }
  }

  async #review(stream: StreamId, token: string): Promise<void> {
    const address = this.#streams.get(stream)?.address ?? "";
    const reviewed = await this.#components.reviewer.review({ token, address });
    this.tell(
      reviewed.ok
        ? { ...reviewed, type: "authenticated", stream }
        : { ...reviewed, type: "notAuthenticated", stream },
    );
  }

  async #issue(effect: Extract<HubEffect, { type: "issue" }>): Promise<void> {
    await this.#issuing.run(async () => {
      const answer = await this.#certificate(effect);
      this.#components.metrics.certificates.inc({ result: resultOf(answer) });
      this.tell({ type: "issued", stream: effect.stream, answer });
    });
  }

  async #certificate({
    subject,
    requestDer,
  }: Extract<HubEffect, { type: "issue" }>): Promise<Certificate | Refusal> {
    try {
      const leaf = await this.#components.authority.issue(subject, requestDer);
      return create(CertificateSchema, {
        certificatePem: leaf.certificatePem,
        validFor: durationFromMs(leaf.validForMs),
        renewAfter: durationFromMs(leaf.renewAfterMs),
      });
    } catch (error) {
      if (error instanceof RuntimeError && error.code === "CERTIFICATE_REQUEST_INVALID") {
        return refusal(
          RefusalCode.CERTIFICATE_REQUEST_INVALID,
          `${error.message}. Create a new one.`,
        );
      }
      this.#components.log.error({ err: error, pod: subject.podUid }, "no certificate was issued");
      const message =
        "The operator cannot issue a certificate now. Its log says why. Try again later.";
      return refusal(RefusalCode.CERTIFICATE_UNAVAILABLE, message, { retryAfterMs: 5_000 });
    }
  }
}

function resultOf(answer: Certificate | Refusal): CertificateResult {
  if (answer.$typeName === "spillway.control.v1.Certificate") return "issued";
  return answer.code === RefusalCode.CERTIFICATE_REQUEST_INVALID ? "refused" : "failed";
}
