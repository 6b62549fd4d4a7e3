import { create } from "@bufbuild/protobuf";
import { durationFromMs } from "@bufbuild/protobuf/wkt";
import {
  type Certificate,
  CertificateSchema,
  type Refusal,
  RefusalCode,
} from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import type { Clock } from "../../../runtime/pure/ports.ts";
import { type Logger, RuntimeError, Scheduler, type Timers } from "../../../runtime/index.ts";
import { responseBytes, responseLabel } from "./response-size.ts";
import type { CertificateAuthority } from "../identity/certificate-authority.ts";
import type { ControlHub } from "./control-hub.ts";
import { controlLimits } from "../control-limits.ts";
import type { HubEffect, HubInput, StreamId } from "./hub-messages.ts";
import type { CertificateResult, ControlPlaneHandles } from "../metrics.ts";
import { codeName, refusal } from "../refusal.ts";
import type { ResponseKind } from "./attachment.ts";
import type { StreamWriter } from "../server/stream-writer.ts";
import type { TokenReviewer } from "../identity/token-reviewer.ts";
import { Semaphore } from "../../../runtime/semaphore.ts";

export interface HubDriverComponents {
  readonly hub: ControlHub;
  readonly ca: CertificateAuthority;
  readonly reviewer: TokenReviewer;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly log: Logger;
  readonly metrics: ControlPlaneHandles;
  /** Called after the state of a pod's sidecar has changed. Must not throw or block. */
  readonly onChange: (podUid: string) => void;
}

export interface OpenStream {
  readonly writer: StreamWriter;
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
        this.#performAll(hub.advance(nowMs));
      },
    });
  }

  /** Passes an input to the hub and performs the effects. */
  handle(input: HubInput): void {
    const { clock, hub } = this.#components;
    this.#performAll(hub.handle(input, clock.nowMs()));
    this.#scheduler.arm();
  }

  open(stream: StreamId, opened: OpenStream): void {
    this.#streams.set(stream, opened);
  }

  /** Takes the next message of a stream from the hub, and counts it in the metrics. */
  take(stream: StreamId): ResponseKind | undefined {
    const { clock, hub, metrics } = this.#components;
    const response = hub.take(stream, clock.nowMs());
    if (response === undefined) return undefined;
    const kind = responseLabel(response);
    metrics.messages.inc({ kind });
    metrics.messageBytes.inc({ kind }, responseBytes(response));
    if (response.case === "refusal") metrics.refusals.inc({ code: codeName(response.value) });
    return response;
  }

  close(stream: StreamId): void {
    this.#streams.delete(stream);
    this.handle({ type: "detached", stream });
  }

  /** Cancels the timer. No deadline fires after this. */
  stop(): void {
    this.#scheduler.close();
  }

  #performAll(effects: readonly HubEffect[]): void {
    for (const effect of effects) this.#perform(effect);
  }

  #perform(effect: HubEffect): void {
    switch (effect.type) {
      case "wake":
        this.#streams.get(effect.stream)?.writer.wake();
        return;
      case "end": {
        const { stream, refusal: ended } = effect;
        const fields = { stream, code: codeName(ended), reason: ended.message };
        this.#components.log.debug(fields, "a sidecar disconnected");
        this.#streams.get(stream)?.writer.end(ended);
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
    this.handle(
      reviewed.ok
        ? { ...reviewed, type: "authenticated", stream }
        : { ...reviewed, type: "notAuthenticated", stream },
    );
  }

  async #issue(effect: Extract<HubEffect, { type: "issue" }>): Promise<void> {
    await this.#issuing.run(async () => {
      const response = await this.#certificate(effect);
      this.#components.metrics.certificates.inc({ result: resultOf(response) });
      this.handle({ type: "issued", stream: effect.stream, response });
    });
  }

  async #certificate({
    subject,
    requestDer,
  }: Extract<HubEffect, { type: "issue" }>): Promise<Certificate | Refusal> {
    try {
      const leaf = await this.#components.ca.issue(subject, requestDer);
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

function resultOf(response: Certificate | Refusal): CertificateResult {
  if (response.$typeName === "spillway.control.v1.Certificate") return "issued";
  return response.code === RefusalCode.CERTIFICATE_REQUEST_INVALID ? "refused" : "failed";
}
