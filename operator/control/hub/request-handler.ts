import {
  type Acknowledgement,
  type AttachRequest,
  type QueueStatuses,
  type QuiesceConfirmation,
  RefusalCode,
  type Report,
} from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import { statusFromMessage } from "../../../sidecar/terms/term-messages.ts";
import type { CertificateIssuer } from "./certificate-issuer.ts";
import {
  clampNumbers,
  checkAcknowledgement,
  checkQueueStatuses,
  checkQuiesceConfirmation,
  checkReport,
} from "./check-message.ts";
import type { HubInput, StreamId } from "./hub-messages.ts";
import { invalidMessage, notSelected, outOfBounds, tooManyMessages } from "../message-refusals.ts";
import { otherPod } from "../stream-refusals.ts";
import { isIdentityOf } from "../identity/pod-identity.ts";
import type { PodRecord } from "./pod-record.ts";
import { usedReport } from "./selected-report.ts";
import type { AttachmentRegistry } from "./attachment-registry.ts";
import type { Attachment } from "./attachment.ts";

export interface RequestHandlerComponents {
  readonly registry: AttachmentRegistry;
  readonly issuer: CertificateIssuer;
  /** Returns undefined while the pod is not assigned. */
  readonly recordOf: (podUid: string) => PodRecord | undefined;
  /** Called after a message from the sidecar has updated the pod's record. */
  readonly onRecordUpdated: (record: PodRecord, nowMs: number) => void;
}

/**
 * Handles the messages that a sidecar sends after Hello. Each is rate-limited, validated, and
 * filtered to the resources that select the pod.
 */
export class RequestHandler {
  readonly #components: RequestHandlerComponents;

  constructor(components: RequestHandlerComponents) {
    this.#components = components;
  }

  handle(stream: StreamId, { kind }: AttachRequest, nowMs: number): void {
    const { registry, issuer, recordOf } = this.#components;
    const attachment = registry.get(stream);
    if (attachment === undefined) return;
    attachment.messageReceived(nowMs);
    const permit = attachment.messages.take(nowMs);
    if (!permit.ok) return registry.end(attachment, tooManyMessages(permit.retryAfterMs), nowMs);
    switch (kind.case) {
      case "hello":
        return registry.end(
          attachment,
          invalidMessage("hello", "it is the first message only"),
          nowMs,
        );
      case "authenticate":
        return this.#authenticate(attachment, kind.value.token, nowMs);
      case "certificateRequest": {
        const record = recordOf(attachment.identity.podUid);
        return issuer.request(attachment, record, { requestDer: kind.value.request, nowMs });
      }
      case "acknowledgement":
        return this.#acknowledged(attachment, kind.value, nowMs);
      case "report":
        return this.#reported(attachment, kind.value, nowMs);
      case "quiesceConfirmation":
        return this.#confirmed(attachment, kind.value, nowMs);
      case "queueStatuses":
        return this.#queuesChanged(attachment, kind.value, nowMs);
      default:
        // An unknown message from a newer sidecar, which cannot rely on us to handle it.
        return undefined;
    }
  }

  /** Handles a successful review of a fresh token. */
  authenticated(input: Extract<HubInput, { type: "authenticated" }>, nowMs: number): void {
    const { registry } = this.#components;
    const attachment = registry.get(input.stream);
    if (attachment === undefined) return;
    const { namespace, podName: name, podUid: uid } = attachment.identity;
    if (!isIdentityOf(input.identity, { namespace, name, uid })) {
      return registry.end(attachment, otherPod(), nowMs);
    }
    attachment.isReviewing = false;
    attachment.tokenExpiresAtMs = nowMs + input.expiresInMs;
    registry.trackDeadline(attachment);
  }

  /**
   * Handles a failed review of a fresh token. If the token could not be reviewed at all, the stream
   * continues until its current token expires, and the sidecar may send the fresh one again.
   */
  notAuthenticated(input: Extract<HubInput, { type: "notAuthenticated" }>, nowMs: number): void {
    const { registry } = this.#components;
    const { stream, refusal } = input;
    const attachment = registry.get(stream);
    if (attachment === undefined) return;
    if (refusal.code === RefusalCode.TOKEN_REFUSED) return registry.end(attachment, refusal, nowMs);
    attachment.isReviewing = false;
    registry.respond(attachment, { case: "refusal", value: refusal }, nowMs);
  }

  #authenticate(attachment: Attachment, token: string, nowMs: number): void {
    const { registry } = this.#components;
    if (attachment.isReviewing) {
      return registry.end(
        attachment,
        invalidMessage("authenticate", "the previous one has no response yet"),
        nowMs,
      );
    }
    attachment.isReviewing = true;
    registry.push({ type: "review", stream: attachment.stream, token });
  }

  #acknowledged(attachment: Attachment, acknowledgement: Acknowledgement, nowMs: number): void {
    const problem = checkAcknowledgement(acknowledgement);
    if (problem !== undefined)
      return this.#endAsInvalid(attachment, "acknowledgement", { problem, nowMs });
    attachment.acknowledgement = acknowledgement;
    this.#updateRecord(attachment, nowMs);
  }

  #reported(attachment: Attachment, report: Report, nowMs: number): void {
    const problem = checkReport(report);
    if (problem !== undefined) return this.#endAsInvalid(attachment, "report", { problem, nowMs });
    const outOfRange = clampNumbers(report);
    attachment.report = usedReport(report);
    attachment.reportedAtMs = nowMs;
    attachment.peerAddress = report.peerAddress;
    this.#updateRecord(attachment, nowMs);
    if (outOfRange === undefined) return;
    const value = outOfBounds(outOfRange);
    this.#components.registry.respond(attachment, { case: "refusal", value }, nowMs);
  }

  #queuesChanged(attachment: Attachment, statuses: QueueStatuses, nowMs: number): void {
    const { onRecordUpdated, recordOf } = this.#components;
    const problem = checkQueueStatuses(statuses);
    if (problem !== undefined)
      return this.#endAsInvalid(attachment, "queue_statuses", { problem, nowMs });
    attachment.queues = new Map(statuses.queues.map((it) => [it.demandUid, statusFromMessage(it)]));
    const record = recordOf(attachment.identity.podUid);
    if (record === undefined) return;
    // The next report is refused for a Demand that does not select the pod.
    record.updateFrom(attachment, nowMs);
    onRecordUpdated(record, nowMs);
  }

  #confirmed(attachment: Attachment, confirmation: QuiesceConfirmation, nowMs: number): void {
    const { onRecordUpdated, recordOf } = this.#components;
    const problem = checkQuiesceConfirmation(confirmation);
    if (problem !== undefined)
      return this.#endAsInvalid(attachment, "quiesce_confirmation", { problem, nowMs });
    const record = recordOf(attachment.identity.podUid);
    if (record?.confirmQuiesce(confirmation, nowMs) === true) onRecordUpdated(record, nowMs);
  }

  #updateRecord(attachment: Attachment, nowMs: number): void {
    const { registry, onRecordUpdated, recordOf } = this.#components;
    const record = recordOf(attachment.identity.podUid);
    // The message stays in the attachment until the pod is assigned.
    if (record === undefined) return;
    const { unreadUids = [] } = record.assignment;
    const refusedUids = record
      .updateFrom(attachment, nowMs)
      .filter((uid) => !unreadUids.includes(uid));
    onRecordUpdated(record, nowMs);
    if (refusedUids.length === 0) return;
    registry.respond(attachment, { case: "refusal", value: notSelected(refusedUids) }, nowMs);
  }

  #endAsInvalid(
    attachment: Attachment,
    kind: string,
    { problem, nowMs }: { readonly problem: string; readonly nowMs: number },
  ): void {
    this.#components.registry.end(attachment, invalidMessage(kind, problem), nowMs);
  }
}
