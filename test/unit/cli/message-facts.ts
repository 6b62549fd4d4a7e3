import { expect } from "vitest";

/** Matches a line that has these facts in this order, as whole words: "3" is not found in "13". */
export function facts(...parts: readonly string[]): RegExp {
  const patterns = parts.map((part) => {
    const literal = part.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
    return `${/^\w/.test(part) ? "\\b" : ""}${literal}${/\w$/.test(part) ? "\\b" : ""}`;
  });
  return new RegExp(patterns.join(".*"));
}

/** The same as `facts`, for use inside `toEqual` and `toMatchObject`. */
export function withFacts(...parts: readonly string[]): unknown {
  return expect.stringMatching(facts(...parts));
}
