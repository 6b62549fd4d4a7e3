import { expect, test } from "vitest";
import { formatDuration, formatRate } from "../../../../../cli/console/page/format.ts";

test("a rate has the shortest unit in which something happens at least once", () => {
  const rates = [1_200, 1, 0.026, 1 / 60, 0.005, 0].map(formatRate);
  expect(rates).toEqual(["1,200/s", "1/s", "1.6/min", "1/min", "18/h", "0/min"]);
});

test("minutes, hours and days have no decimals", () => {
  const texts = [0.4, 1_500, 252_000, 1_530_000, 3_900_000, 86_400_000].map(formatDuration);
  expect(texts).toEqual(["0.4 ms", "1.5 s", "4 min 12 s", "25 min", "1 h 5 min", "1 d"]);
});
