import { expect, test } from "vitest";
import {
  checkWireLimits,
  wireLimits,
} from "../../../../../../sidecar/peers/transport/frames/wire-limits.ts";

test.each([
  ["a segment that no frame holds", { maxFrameBytes: 65_536 }],
  ["a window that two segments do not fit into", { segmentBytes: 131_072 }],
  ["a wide window below the usual one", { wideWindowBytes: 1_000 }],
  ["a message smaller than a segment", { maxMessageBytes: 1_000 }],
  ["a limit of 0", { maxChannels: 0 }],
])("%s is refused", (_what, change) => {
  expect(() => checkWireLimits({ ...wireLimits, ...change })).toThrow(RangeError);
});
