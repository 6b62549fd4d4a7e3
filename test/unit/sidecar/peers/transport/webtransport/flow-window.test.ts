import { describe, expect, it } from "vitest";
import { FlowWindow } from "../../../../../../sidecar/peers/transport/webtransport/flow-window.ts";

describe("FlowWindow", () => {
  it("ignores a send limit that is not higher than the current one", () => {
    const window = new FlowWindow(100, 64);
    expect(window.raiseSendLimit(100)).toBe(false);
    expect(window.raiseSendLimit(1)).toBe(false);
    expect(window.sendableBytes).toBe(100);
  });

  it("grants a full window again once more than half is consumed", () => {
    const window = new FlowWindow(0, 64);
    expect(window.addConsumed(32)).toBeUndefined();
    expect(window.addConsumed(1)).toBe(33 + 64);
    expect(window.addConsumed(31)).toBeUndefined();
  });
});
