/** Matches the outcomes and responses of a queue's tick to the inputs that caused them. */
import type { Lease, SettledStatus } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { BulkSlice } from "../../../sidecar/work/queue/demand-events.ts";
import type { QueuePodEffect, QueuePodInput } from "../../../sidecar/work/replication/index.ts";
import type { DemandTurn } from "./observed.ts";

/** An outcome effect and its place among the effects. */
export interface CausedOutcome {
  readonly sequence: number;
  readonly at: number;
}

/** Where an input stands in its turn, and the outcomes it caused. */
export interface Cause {
  readonly input: number;
  readonly caused: readonly CausedOutcome[];
}

/** A lease as it is named on a link. */
export interface SaidLease {
  readonly link: number;
  readonly sequence: number;
  readonly delivery: number;
}

/** A lease that a Settled names, and the place of it among the effects. */
export interface SaidWord extends SaidLease {
  readonly status: SettledStatus;
  readonly at: number;
}

/** Names a lease on a link. */
export function saidLease(link: number, lease: Lease): SaidLease {
  return { link, sequence: Number(lease.sequence), delivery: lease.delivery };
}

/** The dead jobs that a call has redriven or discarded. */
export interface DeadTaken {
  readonly action: string;
  readonly sequences: readonly number[];
}

/** The reply of a bulk call has only counts, so the watched queue notes its jobs here. */
export const takenBySlice = new WeakMap<BulkSlice, DeadTaken>();

/** The dead jobs of the call that this effect replies to. Undefined for any other call. */
export function deadTaken(effect: QueuePodEffect): DeadTaken | undefined {
  if (effect.type !== "reply") return undefined;
  const { reply } = effect;
  if (reply.kind === "redriven") return { action: "redrive", sequences: [reply.sequence] };
  return reply.kind === "slice" ? takenBySlice.get(reply.slice) : undefined;
}

/** Jobs whose next run an input began. */
export function redrivenBy(input: QueuePodInput, { effects }: DemandTurn): readonly number[] {
  if (input.type !== "redrive" && input.type !== "bulk") return [];
  const answer = effects.find((effect) => effect.type === "reply" && effect.call === input.call);
  const taken = answer && deadTaken(answer);
  return taken?.action === "redrive" ? taken.sequences : [];
}

/**
 * Outcomes by cause: place 0 what was due, place n the n-th input. What no cause recorded comes to
 * the last one.
 */
export function outcomesByCause(turn: DemandTurn): readonly (readonly CausedOutcome[])[] {
  const causes: CausedOutcome[][] = turn.recorded.map(() => []);
  for (const [at, effect] of turn.effects.entries()) {
    if (effect.type !== "outcome") continue;
    const { sequence } = effect;
    const cause = turn.recorded.findIndex((last) => effect.number <= last);
    causes.at(cause)?.push({ sequence, at });
  }
  return causes;
}

/**
 * Gives each word that is owed the one that was said: words on one lease of one link in their
 * order.
 */
export function matchWords<Owed extends SaidLease>(
  owed: readonly Owed[],
  effects: readonly QueuePodEffect[],
  lost: ReadonlySet<number>,
): {
  readonly words: readonly (Owed & {
    readonly lost: boolean;
    readonly said: SaidWord | undefined;
  })[];
  readonly idleWords: readonly SaidWord[];
} {
  const left = saidWords(effects);
  const words = owed.map((word) => {
    const index = left.findIndex((said) => nameOf(said) === nameOf(word));
    const [said] = index < 0 ? [] : left.splice(index, 1);
    return { ...word, lost: lost.has(word.link), said };
  });
  return { words, idleWords: left };
}

function saidWords(effects: readonly QueuePodEffect[]): SaidWord[] {
  const said: SaidWord[] = [];
  for (const [at, effect] of effects.entries()) {
    if (effect.type !== "send" || effect.message.kind.case !== "settled") continue;
    const { leases, status } = effect.message.kind.value;
    for (const lease of leases) said.push({ ...saidLease(effect.channelId, lease), status, at });
  }
  return said;
}

function nameOf({ link, sequence, delivery }: SaidLease): string {
  return `${String(link)} ${String(sequence)} ${String(delivery)}`;
}
