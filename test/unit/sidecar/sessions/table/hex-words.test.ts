import * as fc from "fast-check";
import { expect, test } from "vitest";
import { formatHex64, parseHex64 } from "../../../../../sidecar/sessions/table/hex-words.ts";

test("64 bits round-trip through 16 hex digits, most significant first", async () => {
  expect(formatHex64({ low: -1, high: 0x12 })).toBe("00000012ffffffff");
  await fc.assert(
    fc.property(fc.integer(), fc.integer(), (low, high) => {
      expect(parseHex64(formatHex64({ low, high }))).toEqual({ low, high });
    }),
  );
});
