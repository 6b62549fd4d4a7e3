import { create } from "@bufbuild/protobuf";
import {
  CertificateWantedSchema,
  type Refusal,
  RefusalCode,
} from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import { controlLimits } from "../control-limits.ts";
import type { HubInput } from "./hub-messages.ts";
import type { PodRecord } from "./pod-record.ts";
import type { AttachmentRegistry } from "./attachment-registry.ts";
import type { Attachment } from "./attachment.ts";
import { refusal } from "../refusal.ts";

/**
 * Handles the certificate requests of sidecars. A request waits until the pod is assigned, because
 * the name and roles in the certificate come from the assignment. Each stream may have one request
 * in flight, and each pod is rate-limited.
 */
export class CertificateIssuer {
  readonly #registry: AttachmentRegistry;

  constructor(registry: AttachmentRegistry) {
    this.#registry = registry;
  }

  /** @param record Undefined while the pod is not assigned. */
  request(
    attachment: Attachment,
    record: PodRecord | undefined,
    request: { readonly requestDer: Uint8Array; readonly nowMs: number },
  ): void {
    if (attachment.isIssuing) {
      const response = { case: "refusal" as const, value: certificatePending() };
      this.#registry.respond(attachment, response, request.nowMs);
      return;
    }
    attachment.certificateRequest = request.requestDer;
    if (record !== undefined) this.issue(attachment, record, request.nowMs);
  }

  /** Issues the pending request, if there is one. The pod must be assigned. */
  issue(attachment: Attachment, { assignment, certificates }: PodRecord, nowMs: number): void {
    const requestDer = attachment.certificateRequest;
    attachment.certificateRequest = undefined;
    if (requestDer === undefined) return;
    const permit = certificates.take(nowMs);
    if (!permit.ok) {
      const value = tooManyCertificates(permit.retryAfterMs);
      this.#registry.respond(attachment, { case: "refusal", value }, nowMs);
      return;
    }
    attachment.isIssuing = true;
    const { namespace, uid: podUid, roles } = assignment.pod;
    const subject = { namespace, podUid, roles };
    this.#registry.push({ type: "issue", stream: attachment.stream, subject, requestDer });
  }

  /** Sends the certificate, or the refusal, to the sidecar. */
  issued({ stream, response }: Extract<HubInput, { type: "issued" }>, nowMs: number): void {
    const attachment = this.#registry.get(stream);
    if (attachment === undefined) return;
    attachment.isIssuing = false;
    this.#registry.respond(
      attachment,
      response.$typeName === "spillway.control.v1.Certificate"
        ? { case: "certificate", value: response }
        : { case: "refusal", value: response },
      nowMs,
    );
  }

  /** Asks the sidecar to renew its certificate. */
  requestRenewal(attachment: Attachment, nowMs: number): void {
    attachment.certificateWantedAtMs = Infinity;
    const value = create(CertificateWantedSchema);
    this.#registry.respond(attachment, { case: "certificateWanted", value }, nowMs);
  }

  /**
   * Schedules a renewal for every sidecar, staggered so that the requests do not arrive at once.
   */
  requestRenewalFromAll(nowMs: number): void {
    let atMs = nowMs;
    for (const attachment of this.#registry.all()) {
      attachment.certificateWantedAtMs = atMs;
      this.#registry.trackDeadline(attachment);
      atMs += 1_000 / controlLimits.renewalsPerSecond;
    }
  }
}

function certificatePending(): Refusal {
  const message = "The previous certificate request has no answer yet. Wait for it.";
  return refusal(RefusalCode.CERTIFICATE_LIMIT, message, { retryAfterMs: 1_000 });
}

function tooManyCertificates(retryAfterMs: number): Refusal {
  const { certificateBurst, certificateEveryMs } = controlLimits;
  const message =
    `The sidecar asks for certificates too often. Allowed are ${certificateBurst.toString()} ` +
    `at once and one every ${certificateEveryMs.toString()} ms. Try again later.`;
  return refusal(RefusalCode.CERTIFICATE_LIMIT, message, { retryAfterMs });
}
