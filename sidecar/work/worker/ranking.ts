/**
 * Ranks the demands that a worker could join. The score is sqrt(deficit × latency), reduced by
 * the error rate, and the highest wins. It should favor a large worker deficit and a short round
 * trip. With raw milliseconds it would favor distant queues, so both terms are normalized such that
 * more is better: deficit = missing / wanted in [0, 1], and latency = r0 / (r0 + rtt) in (0, 1].
 */
import type { Random } from "../../../runtime/pure/ports.ts";

/** r0 before scaling: the round-trip time at which the latency term is one half. */
export const referenceRttMs = 0.2;

export interface Rankable {
  readonly desired: number;
  readonly max: number;
  /** The last known number of connected workers. */
  readonly connected: number;
  readonly rttMs: number | undefined;
  /** The share of recent connection attempts that failed, 0 … 1. */
  readonly errorRate: number;
}

/** Group 0 is served first. */
export type RankGroup = 0 | 1;

/** @returns 0 below desiredProviders, 1 below maxProviders, and undefined if the demand is full. */
export function rankGroup(demand: Rankable): RankGroup | undefined {
  if (demand.connected < demand.desired) return 0;
  return demand.connected < demand.max ? 1 : undefined;
}

/**
 * The score of a demand within its group.
 * @param medianRttMs replaces an unknown round-trip time. Undefined if none is known.
 * @returns 0 … 1, where higher is better.
 */
export function scoreOf(
  demand: Rankable,
  rttScale: number,
  medianRttMs: number | undefined,
): number {
  const wanted = rankGroup(demand) === 0 ? demand.desired : demand.max;
  const deficit = wanted === 0 ? 0 : Math.max(0, wanted - demand.connected) / wanted;
  const r0Ms = referenceRttMs * rttScale;
  const rttMs = demand.rttMs ?? medianRttMs ?? r0Ms;
  const latency = r0Ms / (r0Ms + rttMs);
  return Math.sqrt(deficit * latency) * (1 - demand.errorRate);
}

/** @returns undefined for an empty list. */
export function medianOf(values: readonly number[]): number | undefined {
  const sorted = [...values].sort((left, right) => left - right);
  const middle = sorted.length >> 1;
  const upper = sorted[middle];
  if (upper === undefined || sorted.length % 2 === 1) return upper;
  return ((sorted[middle - 1] ?? upper) + upper) / 2;
}

/**
 * Chooses randomly among the best `count`, weighted by score, so that workers with the same list
 * do not all pick the same demand.
 * @param ranked sorted with the best first.
 */
export function chooseByWeight<T>(
  ranked: readonly { readonly candidate: T; readonly score: number }[],
  count: number,
  random: Random,
): T | undefined {
  const best = ranked.slice(0, count);
  let total = 0;
  for (const { score } of best) total += score;
  let point = random.next() * total;
  for (const { candidate, score } of best) {
    point -= score;
    if (point < 0) return candidate;
  }
  return best[0]?.candidate;
}
