import type { Refusal } from "../../proto/gen/spillway/control/v1/control_pb.ts";
import type { HubEffect, StreamId } from "./hub-messages.ts";
import { tooSlow } from "./message-refusals.ts";
import type { Answer, Session } from "./session.ts";

/**
 * The attached streams, at most one per pod. It also collects the effects of the input that the hub
 * is handling.
 */
export class SessionBook {
  readonly #sessions = new Map<StreamId, Session>();
  readonly #ofPod = new Map<string, Session>();
  readonly #onGone: (session: Session, nowMs: number) => void;
  /** A lower bound on the next deadline of any stream. It is exact after `due`, and never late. */
  #nextDeadlineMs = Infinity;
  #effects: HubEffect[] = [];

  /** @param onRemoved Called once for each attachment, after it has been removed. */
  constructor(onGone: (session: Session, nowMs: number) => void) {
    this.#onGone = onGone;
  }

  get size(): number {
    return this.#sessions.size;
  }

  /** @returns undefined if the stream has ended. Late inputs for it are ignored. */
  get(stream: StreamId): Session | undefined {
    return this.#sessions.get(stream);
  }

  /** @returns undefined when the pod's sidecar is not attached. */
  ofPod(podUid: string): Session | undefined {
    return this.#ofPod.get(podUid);
  }

  /** Returns a copy, so the caller may end streams while it iterates. */
  all(): readonly Session[] {
    return [...this.#sessions.values()];
  }

  /** The pod must not have an attachment yet: end the old one first. */
  add(session: Session): void {
    this.#sessions.set(session.stream, session);
    this.#ofPod.set(session.identity.podUid, session);
    this.bound(session);
  }

  /** Signals that the stream has a message to send. */
  wake(session: Session): void {
    this.push({ type: "wake", stream: session.stream });
  }

  /** Queues a response, or ends the stream if the sidecar does not read. */
  answer(session: Session, answer: Answer, nowMs: number): void {
    if (session.push(answer)) this.wake(session);
    else this.end(session, tooSlow(), nowMs);
  }

  /** Ends a stream with a refusal. Idempotent. */
  end(session: Session | undefined, refusal: Refusal, nowMs: number): void {
    if (session === undefined || !this.#sessions.has(session.stream)) return;
    this.push({ type: "end", stream: session.stream, refusal });
    this.forget(session, nowMs);
  }

  /** Removes a stream that has ended. Idempotent. */
  forget(session: Session | undefined, nowMs: number): void {
    if (session === undefined || !this.#sessions.delete(session.stream)) return;
    this.#ofPod.delete(session.identity.podUid);
    this.#onGone(session, nowMs);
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
  bound(session: Session): void {
    this.#nextDeadlineMs = Math.min(this.#nextDeadlineMs, session.nextDeadlineMs());
  }

  /** When an attachment may be due. Infinity if there is none. */
  nextDeadlineMs(): number {
    return this.#nextDeadlineMs;
  }

  /** The attachments with a deadline that has passed. Walks all of them if one may be due. */
  due(nowMs: number): readonly Session[] {
    if (nowMs < this.#nextDeadlineMs) return [];
    this.#nextDeadlineMs = Infinity;
    const due: Session[] = [];
    for (const session of this.#sessions.values()) {
      if (session.nextDeadlineMs() <= nowMs) due.push(session);
      else this.bound(session);
    }
    return due;
  }
}
