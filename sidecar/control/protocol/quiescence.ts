import { create } from "@bufbuild/protobuf";
import {
  type Quiesce,
  type QuiesceConfirmation,
  QuiesceConfirmationSchema,
  type QuiescedCapability,
} from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import { durationToMs } from "../../../runtime/pure/duration-message.ts";
import type { CapabilitySnapshot, NodeStatus } from "../../node/ports.ts";

/** Returns the name of the applied capability with this uid, if there is one. */
export type NameOf = (uid: string) => string | undefined;

/**
 * Tracks the current quiesce order and what has been confirmed. The operator only removes replicas
 * whose sidecars have confirmed that they have no job running or on its way.
 */
export class Quiescence {
  #sequence = 0n;
  #uids: readonly string[] = [];
  #untilMs = Infinity;
  #lastConfirmed = "";

  /** When the order expires. */
  nextDeadlineMs(): number {
    return this.#untilMs;
  }

  /** Whether the current order names any capability. */
  get isActive(): boolean {
    return this.#uids.length > 0;
  }

  /** Replaces the current order. */
  apply(quiesce: Quiesce, nowMs: number): void {
    this.#sequence = quiesce.sequence;
    this.#uids = quiesce.capabilityUids;
    const ttlMs = durationToMs(quiesce.ttl) ?? 0;
    this.#untilMs = this.#uids.length === 0 ? Infinity : nowMs + ttlMs;
    this.#lastConfirmed = "";
  }

  /** @returns whether the order has just expired, so that all capabilities resume. */
  expire(nowMs: number): boolean {
    if (nowMs < this.#untilMs) return false;
    this.#uids = [];
    this.#untilMs = Infinity;
    return true;
  }

  /** The names of the capabilities that must not take new jobs. */
  names(nameOf: NameOf): ReadonlySet<string> {
    return new Set(this.#uids.map(nameOf).filter((name) => name !== undefined));
  }

  /**
   * Builds a confirmation from a sample of the node's status.
   * @returns undefined if there is no order, or if the same confirmation was already sent.
   */
  confirm(status: NodeStatus, nameOf: NameOf): QuiesceConfirmation | undefined {
    if (!this.isActive) return undefined;
    const byName = new Map(status.capabilities.map((each) => [each.name, each]));
    const capabilities = this.#uids.map((uid) => confirmed(uid, byName.get(nameOf(uid) ?? "")));
    const key = JSON.stringify([String(this.#sequence), capabilities.map(({ idle }) => idle)]);
    if (key === this.#lastConfirmed) return undefined;
    this.#lastConfirmed = key;
    return create(QuiesceConfirmationSchema, { sequence: this.#sequence, capabilities });
  }

  /** The next stream needs the confirmation again. */
  streamLost(): void {
    this.#lastConfirmed = "";
  }
}

/** A capability that is not applied does no work, so it counts as idle. */
function confirmed(
  uid: string,
  status: CapabilitySnapshot | undefined,
): Omit<QuiescedCapability, "$typeName" | "$unknown"> {
  const { credit = 0, running = 0, unsettled = 0 } = status ?? {};
  return { uid, credit, running, idle: credit === 0 && running === 0 && unsettled === 0 };
}
