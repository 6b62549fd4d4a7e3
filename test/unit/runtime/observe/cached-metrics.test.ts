import { expect, test } from "vitest";
import { CachedMetrics } from "../../../../runtime/observe/cached-metrics.ts";

test("metrics are collected at most once a second, however many requests arrive", async () => {
  let nowMs = 0;
  const expose = () => Promise.resolve(`at ${nowMs}`);
  const source = { contentType: "text/plain", expose };
  const text = new CachedMetrics([source, source], { nowMs: () => nowMs });
  const askAt = (ms: number): Promise<string> => {
    nowMs = ms;
    return text.expose();
  };
  for (const ms of [0, 1, 999]) expect(await askAt(ms)).toBe("at 0\nat 0");
  expect(await askAt(1_000)).toBe("at 1000\nat 1000");
});
