/** The ticks of a chart's vertical axis: round values, all in one unit. */
import { formatDuration, formatNumber, formatRate } from "./format.ts";

export interface Tick {
  readonly value: number;
  readonly label: string;
}

/** The formatting of a chart's values and axis. */
export interface Quantity {
  readonly format: (value: number) => string;
  /** From 0 to the first tick at or above `highest`. */
  readonly ticks: (highest: number) => Tick[];
}

/** A unit's label, its size, and the round multiples of it that a tick may be apart. */
type Unit = readonly [label: string, size: number, steps: readonly number[]];

const maxIntervals = 4;
const decimal = Array.from(
  { length: 30 },
  (_, at) => ([1, 2, 5][at % 3] ?? 1) * 10 ** Math.floor(at / 3),
);
const sexagesimal = [1, 2, 5, 10, 15, 30];

/** @param units from the smallest to the largest. */
function quantity(format: Quantity["format"], units: readonly Unit[]): Quantity {
  const choices = units.flatMap(([label, size, steps]) =>
    steps.map((step) => ({ label, size, step })),
  );
  const ticks = (highest: number): Tick[] => {
    const fitting = choices.find(({ size, step }) => highest <= size * step * maxIntervals);
    if (fitting === undefined)
      return [0, highest].map((value) => ({ value, label: format(value) }));
    const { label, size, step } = fitting;
    return Array.from({ length: Math.max(1, Math.ceil(highest / size / step)) + 1 }, (_, at) => ({
      value: at * step * size,
      label: formatNumber(at * step) + label,
    }));
  };
  return { format, ticks };
}

export const counts = quantity(formatNumber, [["", 1, decimal]]);

/** Its values are per second. */
export const rates = quantity(formatRate, [
  ["/min", 1 / 60, [1, 2, 5, 10, 20]],
  ["/s", 1, decimal],
]);

/** Its values are in ms. */
export const durations = quantity(formatDuration, [
  [" ms", 1, [1, 2, 5, 10, 20, 50, 100, 200]],
  [" s", 1_000, [0.5, ...sexagesimal]],
  [" min", 60_000, sexagesimal],
  [" h", 3_600_000, [1, 2, 3, 6, 12]],
  [" d", 86_400_000, decimal],
]);
