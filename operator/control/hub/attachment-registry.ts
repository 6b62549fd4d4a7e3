import type { Refusal } from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import type { HubEffect, StreamId } from "./hub-messages.ts";
import { tooSlow } from "../message-refusals.ts";
import type { ResponseKind, Attachment } from "./attachment.ts";

/**
 * The attached streams, at most one per pod. It also collects the effects of the input that the hub
 * is handling.
 */
export class AttachmentRegistry {
  readonly #byStream = new Map<StreamId, Attachment>();
  readonly #byPod = new Map<string, Attachment>();
  readonly #onRemoved: (attachment: Attachment, nowMs: number) => void;
  /** A lower bound on the next deadline of any stream. It is exact after `due`, and never late. */
  #nextDeadlineMs = Infinity;
  #effects: HubEffect[] = [];

  /** @param onRemoved Called once for each attachment, after it has been removed. */
  constructor(onRemoved: (attachment: Attachment, nowMs: number) => void) {
    this.#onRemoved = onRemoved;
  }

  get size(): number {
    return this.#byStream.size;
  }

  /** @returns undefined if the stream has ended. Late inputs for it are ignored. */
  get(stream: StreamId): Attachment | undefined {
    return this.#byStream.get(stream);
  }

  /** @returns undefined when the pod's sidecar is not attached. */
  ofPod(podUid: string): Attachment | undefined {
    return this.#byPod.get(podUid);
  }

  /** Returns a copy, so the caller may end streams while it iterates. */
  all(): readonly Attachment[] {
    return [...this.#byStream.values()];
  }

  /** The pod must not have an attachment yet: end the old one first. */
  add(attachment: Attachment): void {
    this.#byStream.set(attachment.stream, attachment);
    this.#byPod.set(attachment.identity.podUid, attachment);
    this.trackDeadline(attachment);
  }

  /** Signals that the stream has a message to send. */
  wake(attachment: Attachment): void {
    this.push({ type: "wake", stream: attachment.stream });
  }

  /** Queues a response, or ends the stream if the sidecar does not read. */
  respond(attachment: Attachment, response: ResponseKind, nowMs: number): void {
    if (attachment.push(response)) this.wake(attachment);
    else this.end(attachment, tooSlow(), nowMs);
  }

  /** Ends a stream with a refusal. Idempotent. */
  end(attachment: Attachment | undefined, refusal: Refusal, nowMs: number): void {
    if (attachment === undefined || !this.#byStream.has(attachment.stream)) return;
    this.push({ type: "end", stream: attachment.stream, refusal });
    this.remove(attachment, nowMs);
  }

  /** Removes a stream that has ended. Idempotent. */
  remove(attachment: Attachment | undefined, nowMs: number): void {
    if (attachment === undefined || !this.#byStream.delete(attachment.stream)) return;
    this.#byPod.delete(attachment.identity.podUid);
    this.#onRemoved(attachment, nowMs);
  }

  push(effect: HubEffect): void {
    this.#effects.push(effect);
  }

  /** Returns the effects collected since the last call. */
  takeEffects(): HubEffect[] {
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  /** Must be called whenever a deadline of the attachment may have moved earlier. */
  trackDeadline(attachment: Attachment): void {
    this.#nextDeadlineMs = Math.min(this.#nextDeadlineMs, attachment.nextDeadlineMs());
  }

  /** When an attachment may be due. Infinity if there is none. */
  nextDeadlineMs(): number {
    return this.#nextDeadlineMs;
  }

  /** The attachments with a deadline that has passed. Walks all of them if one may be due. */
  due(nowMs: number): readonly Attachment[] {
    if (nowMs < this.#nextDeadlineMs) return [];
    this.#nextDeadlineMs = Infinity;
    const due: Attachment[] = [];
    for (const attachment of this.#byStream.values()) {
      if (attachment.nextDeadlineMs() <= nowMs) due.push(attachment);
      else this.trackDeadline(attachment);
    }
    return due;
  }
}
