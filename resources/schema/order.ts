import type { z } from "zod";
import { durationMs } from "./duration.ts";
import { celRule } from "./rule.ts";

/** Two fields of one object, where `low` must not exceed `high`. */
export interface Order<Low extends string, High extends string, Value extends string | number> {
  readonly low: Low;
  readonly high: High;
  /** The default of `high`. If `low` is greater, `high` defaults to `low` instead. */
  readonly otherwise?: Value;
  /** Whether either may be absent; the rule then holds. @default false */
  readonly isOptional?: boolean;
}

/** The schema keyword that records this constraint. */
export const orderKeyword = "x-order";

type Comparable = string | number | undefined;

/** The value type for each kind of comparison. */
interface Amounts {
  readonly number: number;
  readonly duration: string;
}

/** Converts a duration or a number to a comparable number. */
function amountOf(value: Comparable): number {
  return typeof value === "string" ? durationMs(value) : Number(value);
}

function withField<T extends object, Name extends string, V>(
  record: T,
  name: Name,
  value: V | undefined,
): T & Record<Name, V>;
function withField(record: object, name: string, value: unknown): object {
  return { ...record, [name]: value };
}

/**
 * The rule that `low` does not exceed `high`.
 * @returns `refine` for zod's `superRefine`, `fill` for its `transform`, and `meta` for the
 *   object's metadata.
 */
export function notAbove<Low extends string, High extends string, As extends keyof Amounts>(
  order: Order<Low, High, Amounts[As]>,
  as: As,
) {
  const { low, high, otherwise, isOptional = false } = order;
  const message = { problem: `is above ${high}`, remedy: `Lower ${low} or raise ${high}.` };
  const expression = (field: string): string =>
    as === "duration" ? `duration(self.${field})` : `self.${field}`;
  const rule = [
    ...(isOptional ? [`!has(self.${low})`] : []),
    ...(otherwise === undefined && !isOptional ? [] : [`!has(self.${high})`]),
    `${expression(low)} <= ${expression(high)}`,
  ].join(" || ");
  type Fields = Readonly<Partial<Record<Low | High, Comparable>>>;
  return {
    refine: (it: Fields, context: z.core.$RefinementCtx): void => {
      if (!(amountOf(it[low]) > amountOf(it[high]))) return;
      const params = {
        bound: `at most ${String(it[high])}`,
        remedy: message.remedy,
        value: it[low],
      };
      context.addIssue({ code: "custom", path: [low], message: message.problem, params });
    },
    /** Fills in `high`. The API server cannot default it, because the default depends on `low`. */
    fill: <T extends Partial<Record<Low | High, Amounts[As] | undefined>>>(
      it: T,
    ): T & Record<High, Amounts[As]> => {
      const lowValue: Amounts[As] | undefined = it[low];
      const highValue = it[high] ?? otherwise;
      const needsRaise = it[high] === undefined && amountOf(lowValue) > amountOf(highValue);
      return withField(it, high, needsRaise ? lowValue : highValue);
    },
    meta: {
      [orderKeyword]: { low, high, ...(otherwise === undefined ? {} : { otherwise }) },
      "x-kubernetes-validations": [celRule(rule, message, low)],
    },
  };
}
