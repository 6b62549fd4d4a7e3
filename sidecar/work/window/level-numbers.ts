/**
 * Statements name a level (../core/fairness.ts) by a number, in a field that is called `priority`.
 *
 * | the jobs | their number |
 * |---|---|
 * | of priority 0 to 8 | the priority |
 * | of priority 9, and urgent ones | 10 and 11 |
 * | of cost 0 | 12 + the priority |
 *
 * Sidecars of schema 2 scan only the priorities up to 9. So every row of a higher number has 9 in
 * its column `priority`, and the number 9 names all these rows together. Only they are in the index
 * that tells those levels apart, and other rows do not pay for it. `spillway.level_of` is the same
 * rule in SQL.
 */
import { type AddOptions, rankOf, urgentPriority } from "../core/add-options.ts";

/** The highest value of the column `priority`. */
export const topPriority = 9;

const firstCostless = urgentPriority + 2;

/** All numbers, that of the highest rank first. */
export const levelNumbers: readonly number[] = Array.from(
  { length: urgentPriority + 1 },
  (_, at) => urgentPriority - at,
).flatMap((priority) => [levelOf({ priority, cost: 0 }), levelOf({ priority })]);

export function levelOf(options: AddOptions | undefined): number {
  const rank = rankOf(options);
  if (options?.cost === 0) return firstCostless + Math.floor(rank);
  return rank < topPriority ? rank : rank + 1;
}

/** The options that put a job into a level. */
export function optionsOfLevel(level: number): { priority: number; cost?: 0 } {
  if (level >= firstCostless) return { priority: level - firstCostless, cost: 0 };
  return { priority: level > topPriority ? level - 1 : level };
}
